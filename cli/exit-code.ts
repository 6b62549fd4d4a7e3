import { InvalidArgumentError } from "commander";
import { ClusterError } from "./cluster/index.ts";
import { InspectError, maxWaitSeconds } from "./inspect/index.ts";
import { LocalError } from "./up/index.ts";
import { ShmError } from "../sidecar/sessions/shm/index.ts";
import { InputError } from "./input-error.ts";
import { printable } from "./printable.ts";

/** Scripts rely on these codes. `exitCodeHelp` says what each means for each command. */
export const exitCode = { done: 0, bad: 1, refused: 2 } as const;

export type ExitCode = (typeof exitCode)[keyof typeof exitCode];

export const exitCodeHelp = `
Exit codes:
  0  Done. For status and check: no problems. For up, run and console: stopped by Ctrl-C.
  1  status, check: there are problems. send: the job was refused or failed.
     explain: the job is no longer known.
     jobs, cancel, redrive, discard, pause, resume: a pod did not answer,
     or the job with the given id was not changed.
     up, run: something could not be stopped properly. ring: a member is not in sync,
     or the change was refused or is not complete.
  2  Nothing was done: the input is wrong, nothing runs there, the cluster does not
     answer, or you have no permission.`;

/** A refusal is printed as its message. A bug is printed with its stack. */
export function formatFailure(error: unknown): string {
  if (isRefusal(error)) return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

/** Whether the error is an expected refusal: nothing was done, and the message explains why. */
export function isRefusal(error: unknown): error is Error {
  return (
    error instanceof LocalError ||
    error instanceof InspectError ||
    error instanceof ClusterError ||
    error instanceof InputError ||
    error instanceof ShmError
  );
}

/** Runs a command and prints what it throws. A refusal results in exit code 2, and a bug in 1. */
export async function reportingErrors(act: () => Promise<ExitCode>): Promise<ExitCode> {
  try {
    return await act();
  } catch (error) {
    process.stderr.write(`spillway: ${printable(formatFailure(error))}\n`);
    return isRefusal(error) ? exitCode.refused : exitCode.bad;
  }
}

/**
 * Parses an integer from 0 to `max`.
 * @throws {InvalidArgumentError}
 */
export function parseCount(text: string, max: number): number {
  const count = Number(text);
  if (text.trim() === "" || !Number.isInteger(count) || count < 0 || count > max) {
    throw new InvalidArgumentError(`Write a whole number from 0 to ${String(max)}.`);
  }
  return count;
}

/**
 * Parses `--wait SECONDS`.
 * @throws {InvalidArgumentError}
 */
export function parseWaitSeconds(text: string): number {
  const seconds = Number(text);
  if (!(seconds >= 0 && seconds <= maxWaitSeconds)) {
    throw new InvalidArgumentError(`Write seconds from 0 to ${maxWaitSeconds}.`);
  }
  return seconds;
}
