import type { Random } from "../../../runtime/pure/ports.ts";
import type { DemandOptions } from "./demand-options.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

/**
 * How long an item waits after its nth failed attempt: any part of the longest wait.
 * @param failed failed attempts so far, 1 or more.
 * @returns whole ms.
 */
export function backoffMs(
  backoff: DemandOptions["retry"]["backoff"],
  failed: number,
  random: Random,
): number {
  return Math.round(random.next() * backoffCeilingMs(backoff, failed));
}
