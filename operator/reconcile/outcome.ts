/** The result of a reconcile, which is the only way in which this module affects anything. */

/** An action that a reconcile requests from the controller. Every action is idempotent. */
export type Action =
  /** Send this spec to the selected sidecars. Without this action they retain the last one. */
  | { readonly type: "serve" }
  /** The complete set of pods that must accept no more jobs. All other pods of the object work. */
  | { readonly type: "quiesce"; readonly podUids: readonly string[] }
  /** Set a pod's deletion cost to −1000, so that it is removed first, or undo that. */
  | { readonly type: "markPod"; readonly podName: string; readonly removedFirst: boolean }
  /**
   * Set the target's replicas if it is still at `resourceVersion`. This follows the `markPod`
   * actions, and runs only if they have succeeded.
   */
  | { readonly type: "scale"; readonly replicas: number; readonly resourceVersion: string };

/** A Kubernetes event, which users see in `kubectl describe`. */
export interface ReconcileEvent {
  readonly type: "Normal" | "Warning";
  /** The reason of a condition, or one of `eventReasons`. */
  readonly reason: string;
  /** A sentence. */
  readonly note: string;
}

/** The reasons of events that are not also reasons of conditions. */
export const eventReasons = {
  ScaledUp: "The target was scaled up.",
  ScaledDown: "The target was scaled down.",
  ScaleInUndone: "A pod that should have been removed still exists, and takes work again.",
  Failover: "The primary of a queue in memory failed, and its backup continues with all jobs.",
  QueueLost:
    "The primary and the backup of a queue in memory have both ended, and the primary did not report an empty queue when it stopped. Or a Demand with jobs in memory was deleted, and created again with another store or contract.",
  InterimPodsStarted:
    "No pod of the application stays with a queue in memory, so the operator runs two pods that hold it.",
  EvictionWaits:
    "The eviction of a pod was refused, because it has the last replica of a queue in memory.",
  JobsStranded:
    "A Demand with unfinished jobs in PostgreSQL was created again with `store: Memory`.",
  ReliefPodReplaced:
    "The operator deleted a relief pod by force, because its node did not confirm that it had stopped.",
  ReliefPodEvicted:
    "The operator evicted a relief pod that shared its node, because another node is free.",
  ReliefPodNotMoved:
    "An evicted relief pod shares a node again, so the operator has stopped moving it.",
  WorkloadRefused:
    "The API server has refused the relief pods or relay pods of a SessionTier, or the interim pods of a Demand.",
  SessionsLost: "All relief pods of a SessionTier came back without their sessions.",
} as const;

/** The result of a reconcile. */
export interface Outcome<Status> {
  /** To be carried out in this order. */
  readonly actions: readonly Action[];
  /** The complete desired status. `StatusSchedule` decides when it is written. */
  readonly status: Status;
  readonly events: readonly ReconcileEvent[];
  /** When to reconcile again if nothing changes. Infinity means only after a change. */
  readonly requeueAfterMs: number;
}
