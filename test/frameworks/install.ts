/** Installs an application with its dependencies, once for each version of its files. */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { homedir } from "node:os";
import { basename, join } from "node:path";
import { runAside } from "../pods/run-program.ts";
import { paths, top } from "../tidy/tree.ts";

/** Makes `.venv` from `requirements.txt`, which names every package. */
export const pipInstall =
  "python3 -m venv .venv && .venv/bin/pip install --quiet --no-deps -r requirements.txt";

/**
 * Copies a folder of the repository into the user's cache, and runs a shell command in the copy.
 * @param source the folder's path from the top of the repository.
 * @returns the path of the copy.
 */
export async function install(source: string, command: string): Promise<string> {
  const files = paths.filter((path) => path.startsWith(`${source}/`));
  const hash = createHash("sha256").update(command);
  for (const path of files) hash.update(path).update(fs.readFileSync(join(top, path)));
  const name = `${basename(source)}-${hash.digest("hex").slice(0, 12)}`;
  const folder = join(homedir(), ".cache/spillway/frameworks", name);
  const mark = join(folder, "installed");
  if (fs.existsSync(mark)) return folder;
  fs.rmSync(folder, { recursive: true, force: true });
  for (const path of files) fs.cpSync(join(top, path), join(folder, path.slice(source.length)));
  const script = `cd "$0" && ${command}`;
  await runAside("nice", ["sh", "-ec", script, folder], { timeoutMs: 840_000 });
  fs.writeFileSync(mark, "");
  return folder;
}

/** Installs an application of apps/. @returns the folder in which it runs. */
export function installApp(framework: { readonly app: string; readonly install?: string }) {
  return install(`test/frameworks/apps/${framework.app}`, framework.install ?? ":");
}
