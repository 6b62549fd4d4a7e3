/**
 * Decides how many relief pods are members of a SessionTier's ring. The members are the first pods
 * of a StatefulSet, so a count identifies them.
 *
 * Membership changes in steps. First any new pods are started. Then writes go to both the old and
 * the new members, and then to the new members alone. Finally, surplus pods are removed.
 *
 * Replicas are placed by zone, so zones belong to the epoch, and a member gets another zone by the
 * same steps. One zone changes at a time, which gives a partition at most one new owner. Three
 * members own every partition whatever their zones are, so theirs are only recorded when a fourth
 * joins.
 */
import { maxLeaving, nextMembership } from "../../../runtime/pure/next-membership.ts";
import type { FrontReport } from "../observed.ts";

/** The membership of a ring. */
export interface Ring {
  /** Grows by 1 with each change of the members or their zones. */
  readonly epoch: number;
  /** The number of pods that store the sessions. */
  readonly members: number;
  /** The number of members after the change in progress, or `members` if there is none. */
  readonly next: number;
  /** The replicas of the StatefulSet. It includes pods that are about to join or have just left. */
  readonly pods: number;
  /** The zone of each member, by ordinal. An absent or empty entry means that it has none. */
  readonly zones?: readonly string[] | undefined;
  /** The zones after the change in progress, or `zones` if there is none. */
  readonly nextZones?: readonly string[] | undefined;
}

/** The number of replicas of each session. */
export const replicationFactor = 3;

/** The expected ring of a tier whose relief pods have not been created yet. */
export const initialRing: Ring = { epoch: 0, members: 3, next: 3, pods: 3 };

/** A relief pod's report about its sessions. */
export type StoredSessions = Pick<
  FrontReport,
  "entries" | "capacity" | "syncedEpoch" | "hasLostWrites" | "unknownFormat"
>;

/** A pod that stores the sessions of a tier, or is about to. */
export interface ReliefPod {
  readonly pod: string;
  /** Absent if the pod does not exist. */
  readonly uid?: string | undefined;
  /** It is in sync, votes, and its partitions have primaries. False with `restart`. */
  readonly isReady: boolean;
  /** The command that replaces it. Present if it trusts only a CA that has been replaced. */
  readonly restart?: string | undefined;
  /** Present if the pod is being deleted. */
  readonly deletion?: { readonly uid: string; readonly graceEndsAtMs: number } | undefined;
  /** Absent if it has not reported. */
  readonly stored?: StoredSessions | undefined;
  /** The incarnation of its sidecar that is connected. Absent if none is. */
  readonly start?: string | undefined;
  /** The Kubernetes node that it runs on. Absent until it is scheduled. */
  readonly nodeName?: string | undefined;
  /** The zone of that node. Absent if it is not known. */
  readonly zone?: string | undefined;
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
  const { epoch, members, next } = ring;
  const participants = observed.reliefPods.slice(0, Math.max(members, next));
  // Kubernetes restarts a pod that is leaving, so the operator can wait for those too.
  const areInSync = participants.every(({ stored }) => stored?.syncedEpoch === epoch);
  if (next !== members) return stepTowards(next, ring, { ...observed, areInSync });
  if (!areInSync) return ring;
  if (isChangingZone(ring)) return { ...ring, epoch: epoch + 1, zones: ring.nextZones };
  const resized = resize(ring, observed);
  return resized === ring ? changeZone(ring, participants) : resized;
}

/** Whether the change in progress gives one of the members another zone. */
export function isChangingZone({ members, next, zones = [], nextZones = [] }: Ring): boolean {
  return (
    members === next && ordinals(members).some((at) => (zones[at] ?? "") !== (nextZones[at] ?? ""))
  );
}

/** Begins to resize a ring that is in sync. @returns the same ring if there is nothing to do. */
function resize(ring: Ring, observed: ObservedRing): Ring {
  const { members, pods } = ring;
  const desired = desiredMembers(ring, observed);
  const isCoolingDown = observed.nowMs - observed.grownAtMs < shrinkCooldownMs;
  const isShrinking = desired <= members && desired < Math.min(pods, observed.maxReplicas);
  if (isCoolingDown && isShrinking) return ring;
  // Start the pods before they join, because the cluster may have no capacity for them.
  if (desired > pods || (desired === members && pods > members)) return { ...ring, pods: desired };
  return stepTowards(desired, ring, { ...observed, areInSync: true });
}

function stepTowards(
  desired: number,
  ring: Ring,
  { reliefPods, areInSync }: ObservedRing & { readonly areInSync: boolean },
): Ring {
  const { epoch, members, next } = ring;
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
  const stepped = { ...ring, ...counts, epoch: epoch + 1 };
  if (step.next === undefined) {
    const zones = counts.members === members ? ring.zones : ring.nextZones;
    return { ...stepped, zones, nextZones: zones };
  }
  const nextZones = step.next.map((at) => {
    const isFree = at >= members || members <= replicationFactor;
    return (isFree ? reliefPods[at]?.zone : ring.zones?.[at]) ?? "";
  });
  return { ...stepped, nextZones };
}

/** Begins to give one member the zone that its pod is in. */
function changeZone(ring: Ring, members: readonly ReliefPod[]): Ring {
  // A rollout or a drain is better finished first, because it moves more pods.
  const isSettled = members.every(({ isReady, deletion }) => isReady && deletion === undefined);
  if (members.length <= replicationFactor || !isSettled) return ring;
  const zones = members.map((_, at) => ring.zones?.[at] ?? "");
  const moved = members.findIndex(({ zone = "" }, at) => zone !== zones[at]);
  if (moved === -1) return ring;
  const nextZones = zones.with(moved, members[moved]?.zone ?? "");
  return { ...ring, epoch: ring.epoch + 1, nextZones };
}

function ordinals(length: number): number[] {
  return Array.from({ length }, (_, ordinal) => ordinal);
}

/**
 * The number of evenly filled pods that hold as many sessions as the first `count` members. With
 * two or three zones, each zone has a replica of every session, so the smallest zone is the limit.
 */
export function effectiveMembers({ zones = [] }: Pick<Ring, "zones">, count: number): number {
  // A member without a zone is a zone of its own.
  const byZone = Map.groupBy(ordinals(count), (at) => ((zones[at] ?? "") === "" ? at : zones[at]));
  if (byZone.size > replicationFactor) return count;
  const smallest = Math.min(...[...byZone.values()].map(({ length }) => length));
  return Math.min(count, replicationFactor * smallest);
}

function desiredMembers(
  ring: Ring,
  { reliefPods, minReplicas, maxReplicas }: ObservedRing,
): number {
  const { members, pods } = ring;
  const shares = reliefPods
    .slice(0, members)
    .map(({ stored }) =>
      stored === undefined ? 0 : stored.entries / Math.max(1, stored.capacity),
    );
  // The second fullest pod counts, so that no pod decides alone. Each session is on three pods.
  // With uneven zones the fullest counts, because it may be the only one of the smallest zone.
  const [first = 0, second = first] = shares.toSorted((left, right) => right - left);
  const effective = effectiveMembers(ring, members);
  const used = effective < members ? first : second;
  const bounded = (count: number): number => Math.min(maxReplicas, Math.max(minReplicas, count));
  // Hysteresis: once pods were started for growth, a few expired sessions do not cancel it.
  if (used > (pods > members ? utilization.target : utilization.max)) {
    return bounded(Math.max(members + 1, Math.ceil((effective * used) / utilization.target)));
  }
  if (used >= utilization.min) return bounded(members);
  const fewer = Math.ceil((members * used) / utilization.target);
  // The pods that leave next may be most of one zone.
  const left = effectiveMembers(ring, Math.max(bounded(fewer), members - maxLeaving));
  return bounded((effective * used) / left > utilization.max ? members : fewer);
}
