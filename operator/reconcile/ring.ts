/**
 * Decides how many relief pods are members of a SessionTier's ring. The members are the first pods
 * of a StatefulSet, so a count identifies them.
 *
 * Membership changes in steps. First any new pods are started. Then writes go to both the old and
 * the new members, and then to the new members alone. Finally, surplus pods are removed.
 */
import { nextMembership } from "../../runtime/pure/next-membership.ts";
import type { FrontReport } from "./observed.ts";

/** The membership of a ring. */
export interface Ring {
  /** Grows by 1 with each change of the members. */
  readonly epoch: number;
  /** The number of pods that store the sessions. */
  readonly members: number;
  /** The number of members after the change in progress, or `members` if there is none. */
  readonly next: number;
  /** The replicas of the StatefulSet. It includes pods that are about to join or have just left. */
  readonly pods: number;
}

/** The expected ring of a tier whose relief pods have not been created yet. */
export const initialRing: Ring = { epoch: 0, members: 3, next: 3, pods: 3 };

/** What a relief pod reports about its sessions. */
export type StoredSessions = Pick<FrontReport, "entries" | "capacity" | "wholeEpoch">;

/** A pod that stores the sessions of a tier, or is about to. */
export interface ReliefPod {
  readonly pod: string;
  /** The pod's `Ready` condition: it is in sync, votes, and its partitions have primaries. */
  readonly isReady: boolean;
  /** Present if the pod is being deleted. */
  readonly deletion?: { readonly uid: string; readonly graceEndsAtMs: number } | undefined;
  /** Absent if it has not reported. */
  readonly stored?: StoredSessions | undefined;
  /** The incarnation of its sidecar that is connected. Absent if none is. */
  readonly start?: string | undefined;
  /** The Kubernetes node that it runs on. Absent until it is scheduled. */
  readonly nodeName?: string | undefined;
}

export interface ObservedRing {
  readonly minReplicas: number;
  readonly maxReplicas: number;
  /** All relief pods of the tier, in the order of their names. */
  readonly reliefPods: readonly ReliefPod[];
  readonly nowMs: number;
  /** When the ring was last told to grow, as far as that is known. */
  readonly grownAtMs: number;
}

/**
 * After growing, the ring does not shrink for this long, unless `maxReplicas` is lowered. Otherwise
 * pods that report full and empty alternately would cause pods and disks to be created and deleted
 * without end.
 */
const shrinkCooldownMs = 600_000;

/**
 * Fractions of the capacity. Outside `min` … `max`, the ring is resized so that `target` is used.
 */
const utilization = { min: 0.4, target: 0.6, max: 0.8 } as const;

/** Takes the next step of a membership change. @param ring undefined if there is none yet. */
export function nextRing(ring: Ring | undefined, observed: ObservedRing): Ring {
  if (ring === undefined) {
    const { minReplicas: count, nowMs } = observed;
    // Higher than any epoch that pods of an earlier ring may know.
    return { epoch: Math.floor(nowMs), members: count, next: count, pods: count };
  }
  const { epoch, members, next, pods } = ring;
  const { reliefPods } = observed;
  const participants = reliefPods.slice(0, Math.max(members, next));
  // Kubernetes restarts a pod that is leaving, so the operator can wait for those too.
  const areInSync = participants.every(({ stored }) => stored?.wholeEpoch === epoch);
  const stepTowards = (desired: number): Ring => {
    const step = nextMembership(
      { members: ordinals(members), next: next === members ? undefined : ordinals(next) },
      {
        desired: ordinals(desired),
        isRunning: (ordinal) => reliefPods[ordinal]?.isReady === true,
        isInSync: () => areInSync,
      },
    );
    if (step === undefined) return ring;
    const counts = { members: step.members.length, next: (step.next ?? step.members).length };
    return { ...ring, ...counts, epoch: epoch + 1 };
  };
  if (next !== members) return stepTowards(next);
  if (!areInSync) return ring;
  const desired = desiredMembers(ring, observed);
  const isCoolingDown = observed.nowMs - observed.grownAtMs < shrinkCooldownMs;
  const isShrinking = desired <= members && desired < Math.min(pods, observed.maxReplicas);
  if (isCoolingDown && isShrinking) return ring;
  // Start the pods before they join, because the cluster may have no capacity for them.
  if (desired > pods || (desired === members && pods > members)) return { ...ring, pods: desired };
  return stepTowards(desired);
}

function ordinals(length: number): number[] {
  return Array.from({ length }, (_, ordinal) => ordinal);
}

function desiredMembers(
  { members, pods }: Ring,
  { reliefPods, minReplicas, maxReplicas }: ObservedRing,
): number {
  const shares = reliefPods
    .slice(0, members)
    .map(({ stored }) =>
      stored === undefined ? 0 : stored.entries / Math.max(1, stored.capacity),
    );
  // The second fullest pod counts, so that no pod decides alone. Each session is on three pods.
  const [first = 0, used = first] = shares.toSorted((left, right) => right - left);
  // Hysteresis: once pods were started for growth, a few expired sessions do not cancel it.
  const max = pods > members ? utilization.target : utilization.max;
  const isInRange = used >= utilization.min && used <= max;
  const count = isInRange ? members : Math.ceil((members * used) / utilization.target);
  return Math.min(maxReplicas, Math.max(minReplicas, count));
}
