/**
 * The pipe that `spillway up` holds open to each sidecar. End of file means that the parent has
 * died, however that happened. The sidecar then terminates its program and itself.
 *
 * Each line is JSON and replaces the previous one: `{"program": {"pid": 4711, "startTime": "…"}}`,
 * or `{"program": null}` if no program is running.
 */
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { processStartTime } from "./process-start-time.ts";

/** A program that runs beside the sidecar. */
export interface ProgramProcess {
  /** Also the id of its process group. */
  readonly pid: number;
  /** From `processStartTime`. A pid alone may have been reused. */
  readonly startTime: string;
}

/**
 * Reads the pipe until end of file.
 * @param onEnd called once, with the program that was reported last.
 */
export function watchParent(pipe: Readable, onEnd: (program: ProgramProcess | null) => void): void {
  let program: ProgramProcess | null = null;
  let ended = false;
  const end = (): void => {
    if (!ended) {
      ended = true;
      onEnd(program);
    }
  };
  const lines = createInterface({ input: pipe });
  lines.on("line", (line) => {
    const reported = parseLine(line);
    if (reported !== undefined) program = reported;
  });
  lines.on("close", end);
  pipe.on("error", end);
}

/**
 * Signals a program's process group, unless the pid has been reused.
 * @returns false if the program no longer exists.
 */
export function signalProgram(program: ProgramProcess, signal: "SIGTERM" | "SIGKILL"): boolean {
  if (processStartTime(program.pid) !== program.startTime) {
    return false;
  }
  try {
    process.kill(-program.pid, signal);
    return true;
  } catch {
    // The process exited between the two calls.
    return false;
  }
}

function parseLine(line: string): ProgramProcess | null | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (typeof parsed !== "object" || parsed === null || !("program" in parsed)) {
    return undefined;
  }
  const { program } = parsed;
  if (program === null) {
    return null;
  }
  const isValid =
    typeof program === "object" &&
    program !== undefined &&
    "pid" in program &&
    "startTime" in program &&
    Number.isSafeInteger(program.pid) &&
    typeof program.startTime === "string";
  if (!isValid) {
    return undefined;
  }
  return { pid: Number(program.pid), startTime: String(program.startTime) };
}
