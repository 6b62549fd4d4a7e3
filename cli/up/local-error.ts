import { CodedError } from "../../runtime/pure/coded-error.ts";

export type LocalErrorCode =
  /** The folder or one of its files cannot be read. */
  | "FOLDER_UNREADABLE"
  /** A manifest is invalid. */
  | "MANIFEST_INVALID"
  /** A .proto file does not compile. */
  | "PROTO_INVALID"
  /** apps.yaml is invalid. */
  | "APPS_INVALID"
  /** The file of `spillway run` is invalid. */
  | "NODE_FILE_INVALID"
  /** Something else listens on a program's port. */
  | "PORT_IN_USE"
  /** A program's command is not on PATH, or is not executable. */
  | "COMMAND_NOT_FOUND"
  /** Another `spillway up` runs this folder. */
  | "ALREADY_RUNNING"
  /** The state folder belongs to another user, or other users can access it. */
  | "STATE_FOLDER_UNSAFE"
  /** A socket's path is longer than the system allows. */
  | "SOCKET_PATH_TOO_LONG"
  /** What an earlier run has saved is damaged, or does not fit this one. */
  | "SAVED_STATE_UNUSABLE"
  /** A sidecar exited before it was ready. */
  | "SIDECAR_FAILED"
  /** The PostgreSQL that `up` needs is not installed, or has not started. */
  | "DATABASE_FAILED"
  /** No `spillway up` runs this folder. */
  | "NOT_RUNNING"
  /** Ctrl-C interrupted the start. */
  | "STOPPED";

export interface Problem {
  /** Relative to the working directory. Absent if no file is at fault. */
  readonly file?: string;
  /** Counts from 1. */
  readonly line?: number;
  /** Counts from 1. */
  readonly column?: number;
  /** The problem: a clause with the field, the value and the limit, without a full stop. */
  readonly text: string;
  /** The remedy, as a sentence. */
  readonly remedy: string;
}

/** Further problems are only counted. */
const maxListedProblems = 10;

/** An expected failure of `up`. Its message has one line for each problem. */
export class LocalError extends CodedError<LocalErrorCode> {
  /** At least one, in the order of the files. */
  readonly problems: readonly Problem[];

  constructor(code: LocalErrorCode, problems: readonly Problem[], options?: ErrorOptions) {
    super(code, formatProblems(problems), options);
    this.problems = problems;
  }
}

/** @throws {LocalError} `STOPPED` if Ctrl-C has aborted the start. */
export function throwIfStopped(signal: AbortSignal): void {
  if (!signal.aborted) return;
  throw new LocalError("STOPPED", [{ text: "stopped before everything had started", remedy: "" }]);
}

/** Formats a problem as `FILE:LINE:COLUMN: what is wrong. What to do.` */
export function formatProblem({ file, line, column, text, remedy }: Problem): string {
  const position = [file, line, column].filter((part) => part !== undefined).join(":");
  return `${position === "" ? "" : `${position}: `}${text}. ${remedy}`.trimEnd();
}

function formatProblems(problems: readonly Problem[]): string {
  if (problems.length === 0) throw new Error("a LocalError without a problem");
  const listed = problems.slice(0, maxListedProblems).map(formatProblem);
  const others = problems.length - listed.length;
  return [...listed, ...(others === 0 ? [] : [`(${others} more after these)`])].join("\n");
}
