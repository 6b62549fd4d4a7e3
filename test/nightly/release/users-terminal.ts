/** A terminal of the user `nobody`, to whom the checkout looks empty. Only root can open one. */
import { execFileSync, spawn } from "node:child_process";
import { chownSync, copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { top } from "../../tidy/tree.ts";
import { eventually } from "../../support/eventually.ts";
import type { Terminal } from "../../support/page-reader.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { processesOf } from "../../support/up-process.ts";

const nobody = 65_534;

/** Makes a home with the Node and Python of the tests. The caches of npm and pip stay there. */
export function makeUsersHome(home: string): void {
  mkdirSync(join(home, "bin"), { recursive: true });
  copyFileSync(process.execPath, join(home, "bin/node"));
  // Each terminal mounts Python here, because it may be installed where only root can read it.
  mkdirSync(join(home, "python"));
  chownSync(home, nobody, nobody);
}

/** How this machine reaches its registries. */
function networkEnvironment(): NodeJS.ProcessEnv {
  const names = /^(PIP_(INDEX_URL|CERT)|NODE_EXTRA_CA_CERTS|SSL_CERT_FILE|(https?|no)_proxy)$/i;
  const registry = execFileSync("npm", ["config", "get", "registry"], { encoding: "utf8" });
  return {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => names.test(name))),
    npm_config_registry: registry.trim(),
    npm_config_prefer_offline: "true",
    npm_config_audit: "false",
  };
}

/**
 * The terminal is in an empty folder. A Node or a Python environment that the user installs there
 * comes first in the PATH. No program may outlive the test.
 */
export function usersTerminal(home: string, variables: NodeJS.ProcessEnv): Terminal {
  const folder = temporaryFolder();
  const runtimeFolder = temporaryFolder();
  for (const path of [folder, runtimeFolder]) chownSync(path, nobody, nobody);
  onTestFinished(async () => {
    await eventually(() => processesOf(runtimeFolder).length === 0, { what: "the end of all" });
  });
  const own = [`node_modules/node-linux-${process.arch}/bin`, ".venv/bin"];
  const PATH = [
    ...own.map((it) => join(folder, it)),
    `${home}/bin`,
    `${home}/python/bin`,
    "/usr/local/bin:/usr/bin:/bin",
  ];
  const env = {
    ...networkEnvironment(),
    ...variables,
    HOME: home,
    PATH: PATH.join(":"),
    XDG_RUNTIME_DIR: runtimeFolder,
  };
  const become = `setpriv --reuid ${nobody} --regid ${nobody} --clear-groups`;
  const mounts = 'mount --bind "$2" "$HOME/python" && mount -t tmpfs none "$0"';
  const shell = ["--mount", "sh", "-c", `${mounts} && exec ${become} sh -ec "$1"`];
  const python = execFileSync("python3", ["-c", "import sys; print(sys.base_prefix, end='')"]);
  const options = { cwd: folder, env, detached: true };
  return {
    folder,
    start: (commands) => spawn("unshare", [...shell, top, commands, String(python)], options),
  };
}
