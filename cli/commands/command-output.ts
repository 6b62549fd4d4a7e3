/** Prints the result of a command on standard output. */
import { formatExactJson } from "../../sidecar/contract/exact-json.ts";
import { type ExitCode, exitCode } from "../exit-code.ts";
import { printable } from "../printable.ts";

export interface JsonFlag {
  readonly json?: true;
}

export function printResult(text: string, good: boolean): ExitCode {
  process.stdout.write(printable(text));
  return good ? exitCode.done : exitCode.bad;
}

export function formatJson(value: unknown): string {
  return `${formatExactJson(value, 2)}\n`;
}
