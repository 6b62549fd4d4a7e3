/** The commands with which the quick start's script installs the example, word by word. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { top } from "../tidy/tree.ts";
import { shellEnvironment } from "./pod-cluster.ts";
import { runProgram } from "./run-program.ts";

const script = "examples/kind/up.sh";

/** The commands follow this line, up to an empty one. */
const head = "# These commands work on any cluster that has the three images.\n";

/** @returns the lines, in order. @throws {Error} when the script has no such part. */
export function quickStartCommands(): string[] {
  const block = readFileSync(join(top, script), "utf8").split(head)[1]?.split("\n\n")[0];
  if (block === undefined) throw new Error(`${script} has no line "${head.trim()}"`);
  return block.split("\n");
}

/** Runs one of them in the project's folder, as a shell does. @returns what it printed. */
export function runCommand(command: string): string {
  return runProgram("sh", ["-ec", `cd ${top} && ${command}`], {
    timeoutMs: 180_000,
    env: shellEnvironment(),
  });
}
