/** How full a queue is, and whether callers were refused for it. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { DemandState } from "./demand-state.ts";
import { isTold } from "./past-trouble.ts";

/** Why a queue is full below its own bounds, and what to do. */
export const memoryAdvice =
  "The sidecar is short of memory. Start more providers, or raise the annotation " +
  "spillway.dev/memory-limit";

/** `holds 2 of 10 items and 300 of 1000 bytes` */
export function fillText({ store, options }: DemandState): string {
  const { maxItems, maxBytes } = options.queue;
  return (
    `has ${String(store.pendingItems)} of ${String(maxItems)} items and ` +
    `${String(store.pendingBytes)} of ${String(maxBytes)} bytes`
  );
}

/**
 * The counts alone don't tell it: a large item is refused where a small one has room. Callers that
 * wait for room as configured (`overflow: Wait`) are no trouble.
 * @returns a clause and the next step; undefined when nobody was refused lately.
 */
export function lackOfRoom(state: DemandState, nowMs: number): string | undefined {
  const { refusedFullAtMs } = state;
  if (!isTold(refusedFullAtMs, nowMs)) return undefined;
  return (
    `the last item was refused ${formatSeconds(nowMs - refusedFullAtMs)} ago, and the queue ${fillText(state)}. ` +
    (state.wasRefusedForMemory
      ? memoryAdvice
      : "Start more providers, or raise queue.maxItems and queue.maxBytes of the Demand")
  );
}
