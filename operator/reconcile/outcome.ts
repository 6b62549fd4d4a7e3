/** What a reconcile decides: the only way out of this room. */

/** Everything that a reconcile may ask of the outside. Each is harmless when done twice. */
export type Action =
  /** Tell the selected sidecars this spec. Absent: they keep what they were told last. */
  | { readonly type: "serve" }
  /** These pods take nothing more; every other pod of the object works. The whole set. */
  | { readonly type: "quiesce"; readonly podUids: readonly string[] }
  /** Have a pod removed first (−1000), or take that back. */
  | { readonly type: "markPod"; readonly podName: string; readonly removedFirst: boolean }
  /**
   * Set the target's replicas, only if it is still at `resourceVersion`. Comes after the marks, and
   * only once they are written.
   */
  | { readonly type: "scale"; readonly replicas: number; readonly resourceVersion: string };

/** Something that a person should see in `kubectl describe`. */
export interface ReconcileEvent {
  readonly type: "Normal" | "Warning";
  /** One word, of the reasons of conditions or of `eventReasons`. */
  readonly reason: string;
  /** A sentence. */
  readonly note: string;
}

/** Reasons of events that are no reasons of conditions. */
export const eventReasons = {
  ScaledUp: "The target was scaled up.",
  ScaledDown: "The target was scaled down.",
  ScaleInUndone: "A pod that should have been removed still exists, and takes work again.",
  ItemsLost: "A queue ended with unfinished items, and no other pod took it over.",
  ItemsUnreachable: "A pod with unfinished items is not ready, and does not respond.",
  ReliefPodReplaced:
    "The operator deleted a relief pod by force, because its node did not confirm that it had stopped.",
  SessionsLost: "All relief pods of a SessionTier came back without their sessions.",
} as const;

/** A decision. */
export interface Outcome<Status> {
  /** In the order in which they are to be done. */
  readonly actions: readonly Action[];
  /** The whole status as it should stand; written when `StatusSchedule` says so. */
  readonly status: Status;
  readonly events: readonly ReconcileEvent[];
  /** When to look again without any change, ms from now; Infinity: only after a change. */
  readonly requeueAfterMs: number;
}
