/** A terminal of a user who is not root, in which `spillway up` can start PostgreSQL. */
import { spawn } from "node:child_process";
import { chownSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { top } from "../../tidy/tree.ts";
import type { Terminal } from "../../support/page-reader.ts";
import { unprivileged } from "../../support/postgres-server.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

export interface UnprivilegedTerminal extends Terminal {
  /** XDG_RUNTIME_DIR. */
  readonly runtimeFolder: string;
  /** XDG_STATE_HOME. */
  readonly stateHome: string;
}

/**
 * The terminal is in a folder in which `spillway`, its command and `pg` are installed. Under root
 * it belongs to `nobody`, who may be unable to reach the checkout, and so gets it mounted.
 */
export function unprivilegedTerminal(): UnprivilegedTerminal {
  const { uid, gid = 0 } = unprivileged();
  const checkout = uid === undefined ? top : "/mnt";
  const home = temporaryFolder();
  const folder = join(home, "shop");
  const runtimeFolder = join(home, "run");
  const stateHome = join(home, "state");
  for (const path of [home, folder, runtimeFolder, stateHome]) {
    mkdirSync(path, { recursive: true });
    if (uid !== undefined) chownSync(path, uid, gid);
  }
  install(folder, checkout);
  const env = {
    HOME: home,
    PATH: `${folder}/node_modules/.bin:${process.env["PATH"]}`,
    XDG_RUNTIME_DIR: runtimeFolder,
    XDG_STATE_HOME: stateHome,
  };
  const become = `setpriv --reuid ${uid} --regid ${gid} --clear-groups`;
  const script = `mount --rbind "$0" ${checkout} && exec ${become} sh -ec "$1"`;
  const options = { cwd: folder, env, detached: true };
  const start = (commands: string) =>
    uid === undefined
      ? spawn("sh", ["-ec", commands], options)
      : spawn("unshare", ["--mount", "sh", "-c", script, top, commands], options);
  return { folder, runtimeFolder, stateHome, start };
}

function install(folder: string, checkout: string): void {
  const modules = join(folder, "node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  symlinkSync(checkout, join(modules, "spillway"));
  for (const name of ["pg", ".bin/node"]) {
    symlinkSync(join(checkout, "node_modules", name), join(modules, name));
  }
  const command = `#!/bin/sh\nexec node "${checkout}/dist/cli/main.js" "$@"\n`;
  writeFileSync(join(modules, ".bin/spillway"), command, { mode: 0o755 });
}
