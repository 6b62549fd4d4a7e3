import type { Renew } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { oneLine } from "./one-line.ts";

/** A demand retains at most this many characters. Source: work.proto. */
const maxProgressLength = 256;

/** The progress that an application last reported for an item, in a heartbeat. */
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
