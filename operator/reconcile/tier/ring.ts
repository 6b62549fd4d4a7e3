/**
 * Decides how many relief pods are members of a SessionTier's ring. The members are the first pods
 * of a StatefulSet, so a count identifies them.
 *
 * Membership changes in steps. First any new pods are started. Then writes go to both the old and
 * the new members, and then to the new members alone. Finally, surplus pods are removed.
 *
 * Replicas are placed by zone and by Kubernetes node (places.ts), so the members' locations are
 * part of the epoch. When pods move, the ring is updated by the same steps. One change covers all
 * moved pods, because the layouts in between may have a lone pod that must hold every session. Each
 * partition keeps its first owner, which has the highest score wherever it runs. The ring does not
 * adopt a layout that would overfill a pod. Three members own every partition wherever they run, so
 * their locations are only recorded when a fourth joins.
 */
import { maxLeaving, nextMembership } from "../../../runtime/pure/next-membership.ts";
import type { FrontReport } from "../observed.ts";
import {
  effectiveMembers,
  isSameLayout,
  type Places,
  placesOf,
  replicationFactor,
} from "./places.ts";

/** The membership of a ring. */
export interface Ring {
  /** Grows by 1 with each change of the members or their places. */
  readonly epoch: number;
  /** The number of pods that store the sessions. */
  readonly members: number;
  /** The number of members after the change in progress, or `members` if there is none. */
  readonly next: number;
  /** The replicas of the StatefulSet. It includes pods that are about to join or have just left. */
  readonly pods: number;
  /** Where the members ran when the ring last followed them. Missing entries are unknown. */
  readonly places?: Places | undefined;
  /** The places after the change in progress, or `places` if there is none. */
  readonly nextPlaces?: Places | undefined;
}

/** The expected ring of a tier whose relief pods have not been created yet. */
export const initialRing: Ring = { epoch: 0, members: 3, next: 3, pods: 3 };

/** A relief pod's report about its sessions. */
export type StoredSessions = Pick<
  FrontReport,
  | "entries"
  | "capacity"
  | "syncedEpoch"
  | "hasLostWrites"
  | "unknownFormat"
  | "diskProblem"
  | "isOverloaded"
  | "evictionPolicy"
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
  /** That node has stopped reporting, so the pod's last report may be old. */
  readonly isOnLostNode?: boolean | undefined;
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
  if (isChanging(ring)) return { ...ring, epoch: epoch + 1, places: ring.nextPlaces };
  const resized = resize(ring, observed);
  return resized === ring ? follow(ring, participants) : resized;
}

/** The places by which the epoch chooses owners, with one entry for each member. */
export function recordedPlaces(ring: Ring): { readonly current: Places; readonly next: Places } {
  const listOf = (count: number, places: Places = []) =>
    ordinals(count).map((at) => places[at] ?? "");
  return { current: listOf(ring.members, ring.places), next: listOf(ring.next, ring.nextPlaces) };
}

/** Whether the members or their places are changing. */
export function isChanging(ring: Ring): boolean {
  const { current, next } = recordedPlaces(ring);
  return ring.members !== ring.next || current.join() !== next.join();
}

/** Whether these places fill no pod beyond `utilization.max`, or none more than the ring's do. */
export function hasRoom(ring: Ring, places: Places, reliefPods: readonly ReliefPod[]): boolean {
  const effective = effectiveMembers(places);
  // Whatever a pod reports, it counts for no more than a full one.
  const total = sharesOf(ring, reliefPods).reduce((sum, share) => sum + Math.min(1, share), 0);
  const isNoWorse = effective >= effectiveMembers(recordedPlaces(ring).current);
  return isNoWorse || total / effective <= utilization.max;
}

/** The fraction of its capacity that each member uses. */
function sharesOf({ members }: Ring, reliefPods: readonly ReliefPod[]): number[] {
  return reliefPods
    .slice(0, members)
    .map(({ stored }) =>
      stored === undefined ? 0 : stored.entries / Math.max(1, stored.capacity),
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
    const places = counts.members === members ? ring.places : ring.nextPlaces;
    return { ...stepped, places, nextPlaces: places };
  }
  const nextPlaces =
    counts.next > members
      ? placesAfterJoin(ring, reliefPods)
      : recordedPlaces(ring).current.slice(0, counts.next);
  return { ...stepped, nextPlaces };
}

/**
 * The members keep their layout, so that a partition gets at most one new owner. If the joining pod
 * would be too full at its own place, it is counted to that of a member until `follow` has room.
 */
function placesAfterJoin(ring: Ring, reliefPods: readonly ReliefPod[]): Places {
  const { members } = ring;
  const { current } = recordedPlaces(ring);
  const observed = placesOf(reliefPods.slice(0, members + 1));
  const ofMembers = observed.slice(0, members);
  const own = observed[members] ?? "";
  const isFree = members <= replicationFactor || isSameLayout(current, ofMembers);
  const kept = isFree ? ofMembers : current;
  const wanted = [...kept, own];
  if (hasRoom(ring, wanted, reliefPods)) return wanted;
  return kept
    .map((place) => [...kept, place])
    .reduce((best, it) => (effectiveMembers(it) > effectiveMembers(best) ? it : best), wanted);
}

/** Begins to give the members the places of their pods, if that changes any owner. */
function follow(ring: Ring, members: readonly ReliefPod[]): Ring {
  // A rollout or a drain is better finished first, because it moves more pods.
  const isSettled = members.every(({ isReady, deletion }) => isReady && deletion === undefined);
  if (members.length <= replicationFactor || !isSettled) return ring;
  const nextPlaces = placesOf(members);
  const hasMoved = !isSameLayout(recordedPlaces(ring).current, nextPlaces);
  if (!hasMoved || !hasRoom(ring, nextPlaces, members)) return ring;
  return { ...ring, epoch: ring.epoch + 1, nextPlaces };
}

function ordinals(length: number): number[] {
  return Array.from({ length }, (_, ordinal) => ordinal);
}

function desiredMembers(
  ring: Ring,
  { reliefPods, minReplicas, maxReplicas }: ObservedRing,
): number {
  const { members, pods } = ring;
  const { current } = recordedPlaces(ring);
  const shares = sharesOf(ring, reliefPods);
  // The second fullest pod counts, so that no pod decides alone. Each session is on three pods.
  // With uneven places the fullest counts, because it may be the only one of its zone or node.
  const [first = 0, second = first] = shares.toSorted((left, right) => right - left);
  const effective = effectiveMembers(current);
  const used = effective < members ? first : second;
  const bounded = (count: number): number => Math.min(maxReplicas, Math.max(minReplicas, count));
  // Hysteresis: once pods were started for growth, a few expired sessions do not cancel it.
  if (used > (pods > members ? utilization.target : utilization.max)) {
    return bounded(Math.max(members + 1, Math.ceil((effective * used) / utilization.target)));
  }
  if (used >= utilization.min) return bounded(members);
  const fewer = Math.ceil((members * used) / utilization.target);
  // The pods that leave next may be most of one zone or node.
  const left = effectiveMembers(current.slice(0, Math.max(bounded(fewer), members - maxLeaving)));
  return bounded((effective * used) / left > utilization.max ? members : fewer);
}
