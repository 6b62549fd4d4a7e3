/**
 * How many pods keep the sessions of a SessionTier. They are the first ones of a StatefulSet, so
 * numbers say who takes part. Members change in steps: first there are enough pods, then those
 * before and those to come keep what is written, then those to come alone, and last pods end.
 */
import type { FrontReport } from "./observed.ts";

/** Who keeps the sessions. */
export interface Ring {
  /** Grows by 1 with each change of the members. */
  readonly epoch: number;
  /** How many pods keep the sessions. */
  readonly members: number;
  /** How many do next: they copy what they lack. The same as `members` when nothing changes. */
  readonly next: number;
  /** How many pods there are: those that nobody asks any more end last. */
  readonly pods: number;
}

/** What is awaited of a tier whose pods are not made yet. */
export const unmadeRing: Ring = { epoch: 0, members: 3, next: 3, pods: 3 };

/** What one of these pods says. */
export type KeptSessions = Pick<FrontReport, "entries" | "capacity" | "wholeEpoch">;

/** A pod that is to keep the sessions of a tier for others. */
export interface Keeper {
  readonly pod: string;
  /** The kubelet calls it ready: it is in sync, votes, and its partitions have primaries. */
  readonly isReady: boolean;
  /** Absent: nobody has deleted it. */
  readonly deletion?: { readonly uid: string; readonly graceEndsAtMs: number } | undefined;
  /** What it keeps; absent: not known. */
  readonly kept?: KeptSessions | undefined;
  /** Which start of its sidecar is connected; absent: none is. */
  readonly start?: string | undefined;
  /** The node that it runs on; absent: none yet. */
  readonly machine?: string | undefined;
}

/** What decides. */
export interface ObservedRing {
  readonly minReplicas: number;
  readonly maxReplicas: number;
  /** All that there are, in the order of their names. */
  readonly keepers: readonly Keeper[];
  readonly nowMs: number;
  /** When there were to be more of them last, as far as that is known. */
  readonly grownAtMs: number;
}

/**
 * Before this there are not fewer again, ms, unless their bound is lowered. Who says in turns that
 * it is full and that it is empty would have pods and disks made and taken away without end.
 */
const restMs = 600_000;

/** Parts of the room: beyond them pods are added or taken away, so that `aim` is in use. */
const fill = { least: 0.4, aim: 0.6, most: 0.8 } as const;

/** @param ring as it stands; undefined: there is none. */
export function nextRing(ring: Ring | undefined, observed: ObservedRing): Ring {
  if (ring === undefined) {
    const { minReplicas: count, nowMs } = observed;
    // Later than every epoch that pods of a former one may know.
    return { epoch: Math.floor(nowMs), members: count, next: count, pods: count };
  }
  const { epoch, members, next, pods } = ring;
  const { keepers } = observed;
  const runs = (count: number): boolean =>
    keepers.length >= count && keepers.slice(members, count).every(({ isReady }) => isReady);
  // Writes wait for those to come as well. Those before have everything.
  if (!runs(next)) return { ...ring, epoch: epoch + 1, next: members };
  const asked = keepers.slice(0, Math.max(members, next));
  if (!asked.every(({ kept }) => kept?.wholeEpoch === epoch)) return ring;
  if (next !== members) return { ...ring, epoch: epoch + 1, members: next };
  const wanted = wantedCount(ring, observed);
  const isResting = observed.nowMs - observed.grownAtMs < restMs;
  const isFewer = wanted <= members && wanted < Math.min(pods, observed.maxReplicas);
  if (isResting && isFewer) return ring;
  // First there are the pods: the cluster may have no room for them.
  if (wanted > pods || (wanted === members && pods > members)) return { ...ring, pods: wanted };
  if (wanted === members) return ring;
  // One joins at a time, so that two owners of a partition are never both new. At most two leave,
  // so that each partition has an owner that stays, and that takes over before they go.
  const count = Math.max(members - 2, Math.min(wanted, members + 1));
  return runs(count) ? { ...ring, epoch: epoch + 1, next: count } : ring;
}

function wantedCount(
  { members, pods }: Ring,
  { keepers, minReplicas, maxReplicas }: ObservedRing,
): number {
  const shares = keepers
    .slice(0, members)
    .map(({ kept }) => (kept === undefined ? 0 : kept.entries / Math.max(1, kept.capacity)));
  // The second fullest counts, so that no pod decides alone. Each session is on three of them.
  const [first = 0, used = first] = shares.toSorted((left, right) => right - left);
  // Once there are pods for it, a few sessions that end do not stop it.
  const most = pods > members ? fill.aim : fill.most;
  const isRight = used >= fill.least && used <= most;
  const count = isRight ? members : Math.ceil((members * used) / fill.aim);
  return Math.min(maxReplicas, Math.max(minReplicas, count));
}
