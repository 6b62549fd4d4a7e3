import type { Random } from "../../../runtime/pure/ports.ts";
import type { DemandOptions } from "./demand-options.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

/**
 * The delay after a failed attempt: exponential backoff with full jitter, rounded to an integer.
 * @param failed the number of failed attempts so far, at least 1.
 */
export function backoffMs(
  backoff: DemandOptions["retry"]["backoff"],
  failed: number,
  random: Random,
): number {
  return Math.round(random.next() * backoffCeilingMs(backoff, failed));
}
