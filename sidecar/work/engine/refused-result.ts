/** Results that were refused: their leases run out too, and the worker is not slow. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import { oneLine } from "./one-line.ts";
import { countTrouble, isTold, type Trouble } from "./past-trouble.ts";

/** Characters of a reason that are kept: it may name a field of any length. */
const maxReasonLength = 300;

/** Refused results of an application. */
export interface RefusedResults extends Trouble {
  /** Why the last one was: names the field and the rule, and holds nothing of the payload. */
  readonly reason: string;
}

/** Counts a result that was refused. */
export function countRefusedResult(
  before: RefusedResults | undefined,
  reason: string,
  nowMs: number,
): RefusedResults {
  return { ...countTrouble(before, nowMs), reason: oneLine(reason, maxReasonLength) };
}

/** @returns a clause and the next step; undefined when no result was refused lately. */
export function refusedResultsText(
  refused: RefusedResults | undefined,
  nowMs: number,
): string | undefined {
  if (refused === undefined || !isTold(refused.lastMs, nowMs)) return undefined;
  const { count, lastMs, reason } = refused;
  const results = count === 1 ? "1 result was" : `${String(count)} results were`;
  return (
    `${results} refused, the last ${formatSeconds(nowMs - lastMs)} ago. ${reason} ` +
    "Correct the results of the application"
  );
}
