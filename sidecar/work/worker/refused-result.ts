/**
 * Tracks refused results for status. Their leases expire too, but not because the worker is slow.
 */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import { oneLine } from "../core/one-line.ts";
import { countError, isRecent, type RecentErrors } from "../core/recent-errors.ts";

/** A reason is truncated, because it can contain a field name of any length. */
const maxReasonLength = 300;

export interface RefusedResults extends RecentErrors {
  /** Why the last result was refused. It names the field and the rule, but contains no payload. */
  readonly reason: string;
}

export function countRefusedResult(
  before: RefusedResults | undefined,
  reason: string,
  nowMs: number,
): RefusedResults {
  return { ...countError(before, nowMs), reason: oneLine(reason, maxReasonLength) };
}

/** @returns a clause and advice for status, or undefined if no result was refused recently. */
export function formatRefusedResults(
  refused: RefusedResults | undefined,
  nowMs: number,
): string | undefined {
  if (refused === undefined || !isRecent(refused.lastMs, nowMs)) return undefined;
  const { count, lastMs, reason } = refused;
  const results = count === 1 ? "1 result was" : `${String(count)} results were`;
  return (
    `${results} refused, the last ${formatSeconds(nowMs - lastMs)} ago. ${reason} ` +
    "Correct the results of the application"
  );
}
