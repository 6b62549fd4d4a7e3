/** Classifies a change of status, which decides how soon it is written. */
import { isRecord } from "../../runtime/pure/unknown-value.ts";

/** A status has conditions. Its other fields are counts and strings, possibly nested. */
export interface WritableStatus {
  readonly conditions: readonly {
    readonly type: string;
    readonly status: string;
    readonly reason: string;
    readonly observedGeneration?: number;
  }[];
}

/**
 * - `urgent`: there was no status, or a condition, the generation or a list has changed, or a value
 *   has become or stopped being zero or absent.
 * - `counts`: only other values differ, or the message of a condition.
 */
export type StatusDifference = "none" | "counts" | "urgent";

export function differenceOf(
  written: WritableStatus | undefined,
  desired: WritableStatus,
): StatusDifference {
  if (written === undefined) return "urgent";
  if (deepEqual(written, desired)) return "none";
  const { conditions: before, ...countsBefore } = written;
  const { conditions: after, ...countsAfter } = desired;
  const summarize = (list: WritableStatus["conditions"]): unknown =>
    list.map((it) => [it.type, it.status, it.reason, it.observedGeneration]);
  if (!deepEqual(summarize(before), summarize(after))) return "urgent";
  return crossesZero(countsBefore, countsAfter) ? "urgent" : "counts";
}

/**
 * Whether a value at any depth is zero or absent on one side only, or the generation or a list has
 * changed.
 */
function crossesZero(before: unknown, after: unknown): boolean {
  if (isRecord(before) && isRecord(after)) {
    const keys = new Set([...Object.keys(before), ...Object.keys(after)]);
    return [...keys].some((key) => {
      if (key === "observedGeneration") return before[key] !== after[key];
      return crossesZero(before[key], after[key]);
    });
  }
  if (Array.isArray(before) && Array.isArray(after)) return !deepEqual(before, after);
  return isZeroOrAbsent(before) !== isZeroOrAbsent(after);
}

function isZeroOrAbsent(value: unknown): boolean {
  return value === undefined || value === 0;
}

/** Deep equality of plain values. An absent field equals an undefined one. */
export function deepEqual(left: unknown, right: unknown): boolean {
  if (left === right) return true;
  if (Array.isArray(left) && Array.isArray(right)) {
    return left.length === right.length && left.every((each, at) => deepEqual(each, right[at]));
  }
  if (!isRecord(left) || !isRecord(right)) return false;
  // This runs for every status that is read or written, so it avoids allocations.
  for (const key in left) if (!deepEqual(left[key], right[key])) return false;
  for (const key in right) if (right[key] !== undefined && left[key] === undefined) return false;
  return true;
}
