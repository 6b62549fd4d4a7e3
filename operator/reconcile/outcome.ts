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
  /** A name in CamelCase, such as `ScaledUp`, or the reason of a condition. */
  readonly reason: string;
  /** A sentence. */
  readonly note: string;
}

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
