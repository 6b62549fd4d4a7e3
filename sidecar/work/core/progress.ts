import type { Renew } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { oneLine } from "./one-line.ts";

/** A demand retains at most this many characters. Source: work.proto. */
const maxProgressLength = 256;

/** Clients allow a step's name this many bytes, so none of theirs is cut. */
export const maxStepLength = 256;

/** The progress that an application last reported for a job, in a heartbeat. */
export interface Progress {
  /** One line of free text. */
  readonly text: string;
  readonly reportedAtMs: number;
}

/** `Progress` with its age instead of its time. */
export interface ProgressAge {
  readonly text: string;
  readonly ageMs: number;
}

/** @returns undefined if the Renew contains no progress text. */
export function progressOf({ progressText }: Renew, nowMs: number): Progress | undefined {
  const text = oneLine(progressText, maxProgressLength);
  return text === "" ? undefined : { text, reportedAtMs: nowMs };
}

export function progressAge({ text, reportedAtMs }: Progress, nowMs: number): ProgressAge {
  return { text, ageMs: nowMs - reportedAtMs };
}

/** Limits the name of a step that a program has sent. An empty name means no step. */
export function stepNameOf(text: string | undefined): string | undefined {
  return text ? text.slice(0, maxStepLength).toWellFormed() : undefined;
}
