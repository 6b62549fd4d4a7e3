/** Log messages about items that are lost with their process, or taken over by another pod. */
import type { ReplicatedQueueEffect, ReplicatedQueue } from "./engine/index.ts";
import type { HostComponents } from "./host-components.ts";

/** Another pod has usually offered to take the queue within this time. */
const warnAfterMs = 1_000;

type Components = Pick<HostComponents, "logger" | "timers">;

/**
 * Warns while the queue still waits for another pod, because the process may be killed before the
 * wait is over.
 * @returns a function that cancels the warning.
 */
export function scheduleLossWarning(
  demand: string,
  queue: ReplicatedQueue,
  components: Components,
) {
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
export function logLoss(demand: string, queue: ReplicatedQueue, { logger }: Components): void {
  const items = queue.unsavedItems;
  const message = "unfinished items are lost: no other pod of the Demand took them over";
  if (items > 0) logger.warn({ demand, items }, message);
}

/** Logs a failover: items have moved because a pod was lost, or seemed to be. */
export function logFailover(
  demand: string,
  { type, ...facts }: Extract<ReplicatedQueueEffect, { readonly type: "tookOver" | "takenOver" }>,
  { logger }: Components,
): void {
  logger.warn(
    { demand, ...facts },
    type === "tookOver"
      ? "a pod was lost. Continuing its queue here. Work that was in progress is done again"
      : "another pod continues these items, because this pod seemed to have ended",
  );
}

const backupLossReasons = {
  slow: "it responds too slowly, and every add waits for it",
  noResponse: "it does not respond, or the connection was lost",
  refused: "it refused the changes, for example because it has too little memory",
  takenOver: "it has taken over the queue, because this pod seemed to have ended",
} as const;

/** Logs that a queue with durability `Copy` has given up its backup. */
export function logLostBackup(
  demand: string,
  { peer, cause }: Extract<ReplicatedQueueEffect, { readonly type: "backupLost" }>,
  { logger }: Components,
): void {
  logger.warn(
    { demand, peer, reason: backupLossReasons[cause] },
    "gave up the replica of a queue in another pod. Until there is a new one, a crash loses its items",
  );
}
