/** Log messages about items that are lost with their process, or taken over by another pod. */
import type { HandOverEffect, HandOverQueue } from "./engine/index.ts";
import type { HostComponents } from "./host-components.ts";

/** Another pod has usually offered to take the queue within this time. */
const warnAfterMs = 1_000;

type Exposed = Pick<HandOverQueue, "unsavedItems" | "hasSuccessor">;

type Components = Pick<HostComponents, "logger" | "timers">;

/**
 * Warns while the queue still waits for another pod, because the process may be killed before the
 * wait is over.
 * @returns a function that cancels the warning.
 */
export function scheduleLossWarning(demand: string, queue: Exposed, components: Components) {
  return components.timers.after(warnAfterMs, () => {
    const items = queue.unsavedItems;
    if (items === 0 || queue.hasSuccessor) return;
    components.logger.warn(
      { demand, items },
      "unfinished items are lost when this sidecar ends, unless another pod takes them over. " +
        "Run a second pod. With spillway up, set spec.queue.durability to Disk",
    );
  });
}

/** Logs the items that are lost because the process is exiting. */
export function logLoss(demand: string, queue: Exposed, { logger }: Components): void {
  const items = queue.unsavedItems;
  const message = "unfinished items are lost: no other pod of the Demand took them over";
  if (items > 0) logger.warn({ demand, items }, message);
}

/** Logs that the queue has dropped items, because another pod has them. */
export function logLateHandOver(
  demand: string,
  { by, items }: Extract<HandOverEffect, { readonly type: "takenOver" }>,
  { logger }: Components,
): void {
  const message = "another pod continues these items, although the hand-over seemed to have failed";
  logger.warn({ demand, by, items }, message);
}
