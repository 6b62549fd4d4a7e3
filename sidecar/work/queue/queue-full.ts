/** Messages that describe a full queue. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { DemandState } from "./demand-state.ts";
import { isRecent } from "../core/recent-errors.ts";
import type { WorkRefusal } from "../core/refusal.ts";

/** How long a producer should wait after QUEUE_FULL. */
export const fullRetryMs = 1_000;

/** @returns the refusal of one more item with this fairness key, or undefined if it has room. */
export function keyFullRefusal(
  { store, options }: DemandState,
  fairnessKey: string | undefined,
): WorkRefusal | undefined {
  const bound = options.queue.maxItemsPerKey;
  if (bound === undefined) return undefined;
  const value = store.limiter.openItems(fairnessKey);
  if (value < bound) return undefined;
  const which = fairnessKey === undefined ? "no fairness key" : `the fairness key "${fairnessKey}"`;
  const detail =
    `The queue has ${String(value)} items with ${which}, and queue.maxItemsPerKey is ` +
    `${String(bound)}. Try again later, or raise that limit.`;
  return { code: "QUEUE_FULL", detail, bound, value, retryAfterMs: fullRetryMs };
}

/** The advice for a queue that counts as full although it is below its own limits. */
export const memoryAdvice =
  "The sidecar is short of memory. Start more providers, or raise the annotation " +
  "spillway.dev/memory-limit";

/** For example: "has 2 of 10 items and 300 of 1000 bytes". */
export function formatUsage({ store, options }: DemandState): string {
  const { maxItems, maxBytes } = options.queue;
  return (
    `has ${String(store.pendingItems)} of ${String(maxItems)} items and ` +
    `${String(store.pendingBytes)} of ${String(maxBytes)} bytes`
  );
}

/**
 * Describes recent refusals for lack of capacity. The counts alone would not show them, because a
 * large item is refused where a small one fits. Callers that wait (`overflow: Wait`) do not count.
 * @returns a clause and advice for status, or undefined if nobody was refused recently.
 */
export function formatFullRefusals(state: DemandState, nowMs: number): string | undefined {
  const { refusedFullAtMs } = state;
  if (!isRecent(refusedFullAtMs, nowMs)) return undefined;
  return (
    `the last item was refused ${formatSeconds(nowMs - refusedFullAtMs)} ago, and the queue ${formatUsage(state)}. ` +
    (state.wasRefusedForMemory
      ? memoryAdvice
      : "Start more providers, or raise queue.maxItems and queue.maxBytes of the Demand")
  );
}
