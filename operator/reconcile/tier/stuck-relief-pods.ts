/**
 * Replaces relief pods on dead nodes. Kubernetes removes a pod only when its kubelet has confirmed
 * its termination, and a StatefulSet creates no second pod of the same name. So a pod on a dead
 * node stays `Terminating`, and its sessions stay one replica short.
 *
 * The operator deletes such a pod by force if every other owner of its partitions is in sync and
 * reporting. The node may only be cut off, so the old process may still run. That is safe for one
 * owner of a partition: the others reject it once its successor has copied from them. Two owners
 * that are replaced together could form a second majority with each other. The rule needs no stored
 * state to prevent that, because a deleted pod is not in sync, and neither is its successor until
 * it has copied. If the ring spans three or more nodes, pods on the same node share no partition
 * (places.ts).
 *
 * A pod with a PersistentVolumeClaim is left to an administrator, because its successor would open
 * the same file.
 *
 * Source: Kubernetes, "Force Delete StatefulSet Pods".
 */
import type { ConditionValue } from "../conditions.ts";
import { shareNoPartition } from "./places.ts";
import { isChanging, recordedPlaces, type ReliefPod, type Ring } from "./ring.ts";

/** A working kubelet removes a pod long before this time has passed after its grace period. */
const stuckAfterMs = 60_000;

/** The relief pods of one tier. */
export interface ObservedReliefPods {
  readonly namespace: string;
  /** All of them, in the order of their names. */
  readonly reliefPods: readonly ReliefPod[];
  readonly ring: Ring;
  readonly hasClaims: boolean;
}

interface StuckPod {
  readonly pod: string;
  readonly uid: string;
  readonly nodeName: string;
}

/** The decision about the pods that are still there a minute after their grace period. */
export interface StuckPods {
  /** Delete this one by force. */
  readonly replace?: StuckPod;
  /** Present if a user must act. The message contains the command. */
  readonly degraded?: ConditionValue;
  /** When time alone changes the decision. Infinity if it never does. */
  readonly changesAfterMs: number;
}

/** Decides which pod the operator replaces, or what a person must do. */
export function stuckReliefPods(observed: ObservedReliefPods, nowMs: number): StuckPods {
  const { namespace, reliefPods, ring, hasClaims } = observed;
  const stuck: StuckPod[] = [];
  let changesAfterMs = Infinity;
  for (const { pod, deletion, nodeName = "" } of reliefPods) {
    if (deletion === undefined) continue;
    const leftMs = deletion.graceEndsAtMs + stuckAfterMs - nowMs;
    if (leftMs > 0) changesAfterMs = Math.min(changesAfterMs, leftMs);
    else stuck.push({ pod, uid: deletion.uid, nodeName });
  }
  if (stuck.length === 0) return { changesAfterMs };
  // Pods beyond these have no sessions yet, or none any more.
  const outOfSync = reliefPods
    .slice(0, Math.max(ring.members, ring.next))
    .filter((it) => it.deletion !== undefined || syncedEpochOf(it) !== ring.epoch)
    .map(({ pod }) => pod);
  const ordinalOf = (name: string): number => reliefPods.findIndex(({ pod }) => pod === name);
  // During a change, one may be a current owner of a partition and the other a next one.
  const areApart = (...names: string[]): boolean =>
    !isChanging(ring) && shareNoPartition(recordedPlaces(ring).current, names.map(ordinalOf));
  const replace = stuck.find(({ pod }) => {
    // A pod that has left may not know that yet.
    const isMember = ordinalOf(pod) < ring.members;
    return outOfSync.every((it) => it === pod || (isMember && areApart(it, pod)));
  });
  if (replace !== undefined && !hasClaims) return { replace, changesAfterMs };
  const why = hasClaims
    ? "The operator does not replace a pod that has a claim."
    : `The operator replaces a pod only while all others with its sessions are in sync, but these are not: ${outOfSync.join(", ")}.`;
  const names = stuck.map(({ pod }) => pod);
  const nodes = [...new Set(stuck.map(({ nodeName }) => nodeName))];
  const message =
    `These relief pods are still terminating a minute after their grace period: ${names.join(", ")}. ` +
    `${why} First make sure that these nodes are switched off: ${nodes.join(", ")}. Then run: ` +
    `kubectl delete pod -n ${namespace} ${names.join(" ")} --grace-period=0 --force ` +
    "(docs/runbooks/session-copies-missing.md).";
  return { degraded: { status: "True", reason: "ReliefPodsStuck", message }, changesAfterMs };
}

/**
 * A pod stays ready for a while after its node has died, so this goes by its sidecar's report.
 * @returns the epoch in which a relief pod is in sync; 0 if it is not, or does not report.
 */
export function syncedEpochOf({ start, stored }: ReliefPod): number {
  return start === undefined ? 0 : (stored?.syncedEpoch ?? 0);
}
