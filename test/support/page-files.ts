/** Runs the files of a page in a user's folder, without a sidecar. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { blocksOf } from "../tidy/page-rules.ts";

/** Writes each block but those of the shell, under the name that ends the paragraph before it. */
export function writePageFiles(page: string, folder: string): void {
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  for (const { line, text } of blocksOf(page).filter(({ language }) => language !== "sh")) {
    const name = /`([\w.]+)`:$/.exec(page.split("\n")[line - 3] ?? "")?.[1];
    if (name === undefined) throw new Error(`the block in line ${line} has no name`);
    writeFileSync(join(folder, name), text);
  }
}

/** @returns what the command prints. It rejects if the command fails, or does not end by itself. */
export async function runIn(folder: string, command: string, own: NodeJS.ProcessEnv = {}) {
  const kept = Object.entries(process.env).filter(([name]) => !/^(VITEST|npm_)/.test(name));
  const env = { ...Object.fromEntries(kept), NO_COLOR: "1", ...own };
  const options = { cwd: folder, env, timeout: 120_000 };
  const { stdout, stderr } = await promisify(execFile)("sh", ["-ec", command], options);
  return stdout + stderr;
}
