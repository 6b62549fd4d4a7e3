#!/usr/bin/env node
/**
 * The entry point of `spillway`, and the only reader of process.env in `cli`. The rest is imported
 * after the check of Node's version, because an older Node could not even load it.
 */
import { nodeVersionProblem } from "../runtime/process/node-version.ts";

const problem = nodeVersionProblem(process.versions.node);
if (problem !== undefined) {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}
const { runCommandLine } = await import("./commands/command-line.ts");
const code = await runCommandLine({
  env: process.env,
  argv: process.argv,
  cwd: process.cwd(),
  isTerminal: process.stdout.isTTY,
});
// Exit explicitly, because killed programs may have left handles open. Flush a pipe first.
process.stdout.write("", () => process.exit(code));
