/**
 * Which pods a target removes first when it is scaled in. A Deployment prefers the pods with the
 * lowest deletion cost. A StatefulSet always removes its highest ordinals.
 */
import type { PoolReport, SelectedPod } from "../observed.ts";
import { staleAfterMs } from "../survey.ts";

type Pod = SelectedPod<PoolReport>;

/** How one kind of target removes pods. */
export interface RemovalOrder {
  /** Whether the deletion cost decides which pods are removed. */
  readonly usesDeletionCost: boolean;
  /**
   * The number of replicas that have no pod, and so are removed first. If the target's count and
   * the observed pods disagree, the lower result is returned.
   */
  absent(pods: readonly Pod[], replicas: Replicas): number;
  /** The pods that may be quiesced, best candidate first. */
  ranked(pods: readonly Pod[], query: CandidateQuery): readonly Pod[];
  /** The quiescing pods, given in that order, that can be removed now. */
  removable(quiescing: readonly Pod[], confirms: (pod: Pod) => boolean): readonly Pod[];
}

/** The target's `spec.replicas` (`current`), and the number of pods that it has (`existing`). */
export interface Replicas {
  readonly current: number;
  readonly existing: number;
}

/** How many candidates are needed, and the uids of the pods that are quiescing already. */
export interface CandidateQuery {
  readonly count: number;
  readonly quiescing: ReadonlySet<string>;
  /** See `rolesOf`. */
  readonly roles: ReadonlyMap<string, number>;
  readonly nowMs: number;
}

const deployment: RemovalOrder = {
  usesDeletionCost: true,
  absent: (pods, { current, existing }) => Math.max(0, current - Math.max(existing, pods.length)),
  ranked: (pods, { quiescing, roles, nowMs }) =>
    pods
      .filter((it) => canQuiesce(it, nowMs))
      .toSorted(
        (left, right) =>
          (roles.get(left.pod.uid) ?? 0) - (roles.get(right.pod.uid) ?? 0) ||
          Number(quiescing.has(right.pod.uid)) - Number(quiescing.has(left.pod.uid)) ||
          byLoad(left, right),
      ),
  removable: (quiescing, confirms) => quiescing.filter(confirms),
};

const statefulSet: RemovalOrder = {
  usesDeletionCost: false,
  // Only ordinals above the highest pod count. A missing lower one is recreated, not removed first.
  absent(pods, { current, existing }) {
    const ordinals = pods.map(ordinalOf);
    const span = pods.length === 0 ? 0 : Math.max(...ordinals) - Math.min(...ordinals) + 1;
    return Math.max(0, current - Math.max(existing, span));
  },
  ranked: (pods, { count, nowMs }) => {
    const highest = pods.toSorted((left, right) => ordinalOf(right) - ordinalOf(left));
    // Stop at an unreachable pod: lowering the replicas for a pod below it would remove it instead.
    return takeWhile(highest.slice(0, count), (it) => canQuiesce(it, nowMs));
  },
  // From the highest ordinal down to the first pod that has not confirmed.
  removable: takeWhile,
};

function takeWhile(pods: readonly Pod[], predicate: (pod: Pod) => boolean): readonly Pod[] {
  const gap = pods.findIndex((it) => !predicate(it));
  return gap === -1 ? pods : pods.slice(0, gap);
}

export const removalOrders = { Deployment: deployment, StatefulSet: statefulSet } as const;

/** A pod that never ran holds no work. Any other needs a sidecar that can receive the request. */
function canQuiesce({ pod, report }: Pod, nowMs: number): boolean {
  if (report === undefined) return pod.pending;
  return report.connected || nowMs < report.receivedAtMs + staleAfterMs;
}

/** Pods that never ran come first, then the least busy, then the youngest. */
function byLoad(left: Pod, right: Pod): number {
  return (
    Number(right.pod.pending) - Number(left.pod.pending) ||
    runningOf(left) - runningOf(right) ||
    right.pod.createdAtMs - left.pod.createdAtMs ||
    (left.pod.uid < right.pod.uid ? -1 : 1)
  );
}

function runningOf({ report }: Pod): number {
  return report?.part?.running ?? 0;
}

function ordinalOf({ pod }: Pod): number {
  return Number(/-(\d+)$/.exec(pod.name)?.[1] ?? -1);
}
