/** The commands of the quick start in docs/operations/install.md, word by word. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { top } from "../tidy/tree.ts";
import { shellEnvironment } from "./pod-cluster.ts";
import { runProgram } from "./run-program.ts";

/** How it is named in the page. */
const head = "The next steps work on any cluster that has these three images:";

/** What the last command is: it goes on until it is ended. */
export const forwardCommand = "kubectl port-forward -n thumbnails service/web 8080:80";

/** @returns the lines, in order. @throws {Error} when the page has no such part. */
export function quickStartCommands(): string[] {
  const text = readFileSync(join(top, "docs/operations/install.md"), "utf8");
  const block = text.split(head)[1]?.split("```sh\n")[1]?.split("```")[0];
  if (block === undefined)
    throw new Error(`docs/operations/install.md has no part that begins with "${head}"`);
  return block.trim().split("\n");
}

/** Runs one of them in the project's folder, as a shell does. @returns what it printed. */
export function runCommand(command: string): string {
  return runProgram("sh", ["-ec", `cd ${top} && ${command}`], {
    timeoutMs: 180_000,
    env: shellEnvironment(),
  });
}
