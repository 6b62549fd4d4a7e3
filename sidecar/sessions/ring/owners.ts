/**
 * Assigns each key to its owners by rendezvous hashing. The result depends only on the list of
 * members, so all pods with the same epoch agree on it.
 *
 * Source: D. Thaler, C. Ravishankar, "A Name-Based Mapping Scheme for Rendezvous", 1996.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { hashLatin1, mix32, partitionCount } from "../store/records/index.ts";

/** A relief pod. */
export interface Member {
  /** The member's name. It stays the same across restarts, also on another host. */
  readonly nodeId: NodeId;
  /** Absent if unknown. Replicas are placed in different zones as far as there are enough. */
  readonly zone?: string;
  /**
   * Equal for the members of one host, which must have one zone. Absent if unknown. With fewer than
   * three zones, replicas are still placed on different hosts. A host without a zone counts as one.
   */
  readonly host?: number;
}

/** One version of the membership. The operator, `spillway up` or consensus.ts creates epochs. */
export interface Epoch {
  /** At least 1. A later epoch has a higher number. */
  readonly number: number;
  readonly members: readonly Member[];
  /** During a membership change: the members of the following epoch. */
  readonly next?: readonly Member[];
}

/** The members of an epoch, and those that are joining. */
export function membersOf({ members, next = [] }: Epoch): ReadonlySet<NodeId> {
  return new Set([...members, ...next].map(({ nodeId }) => nodeId));
}

/** `membersOf(epoch).has(nodeId)` without the set, because this runs for every message. */
export function hasMember({ members, next = [] }: Epoch, nodeId: NodeId): boolean {
  const isIt = (member: Member): boolean => member.nodeId === nodeId;
  return members.some(isIt) || next.some(isIt);
}

/** The pods that store a partition. */
export interface Owners {
  readonly current: readonly NodeId[];
  /** Empty except during a membership change. */
  readonly next: readonly NodeId[];
}

/**
 * The current owners, in the order in which they are preferred as the primary. Those that are
 * leaving come last, so that they have handed over by the time they go.
 */
export function byPreference({ current, next }: Owners): readonly NodeId[] {
  const leaves = (nodeId: NodeId): number => Number(!next.includes(nodeId));
  return current.toSorted((one, other) => leaves(one) - leaves(other));
}

const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);

/** The replication factor, if there are enough members. */
export const replicaCount = 3;

interface ScoredMember {
  readonly nodeId: NodeId;
  readonly zone: string | number;
  readonly host: string | number;
  readonly hash: number;
}

function scored({ nodeId, zone, host }: Member): ScoredMember {
  return { nodeId, zone: zone ?? host ?? nodeId, host: host ?? nodeId, hash: hashLatin1(nodeId) };
}

/** A 32-bit hash of a member and a partition. */
function scoreOf({ hash }: ScoredMember, partition: number): number {
  return mix32(hash ^ Math.imul(partition + 1, 0x9e3779b1)) >>> 0;
}

/** The owners of each partition in one epoch, computed lazily. */
export class Ring {
  readonly epoch: Epoch;
  readonly #current: readonly ScoredMember[];
  readonly #next: readonly ScoredMember[];
  readonly #owners: (Owners | undefined)[] = [];
  #groups: ReadonlyMap<string, readonly number[]> | undefined;

  constructor(epoch: Epoch) {
    this.epoch = epoch;
    this.#current = epoch.members.map(scored);
    this.#next = (epoch.next ?? []).map(scored);
  }

  ownersOf(partition: number): Owners {
    return (this.#owners[partition] ??= {
      current: chooseOwners(this.#current, partition),
      next: chooseOwners(this.#next, partition),
    });
  }

  /** The partitions, grouped by their set of owners. */
  get groups(): readonly (readonly number[])[] {
    return [...this.#byOwners().values()];
  }

  /** All partitions that have the same owners as this one. */
  groupOf(partition: number): readonly number[] {
    return this.#byOwners().get(groupKeyOf(this.ownersOf(partition))) ?? [];
  }

  #byOwners(): ReadonlyMap<string, readonly number[]> {
    return (this.#groups ??= Map.groupBy(partitions, (it) => groupKeyOf(this.ownersOf(it))));
  }
}

const rings = new WeakMap<Epoch, Ring>();

/** The ring of an epoch. It is cached, so that a process computes it only once. */
export function ringOf(epoch: Epoch): Ring {
  const ring = rings.get(epoch) ?? new Ring(epoch);
  rings.set(epoch, ring);
  return ring;
}

/** A key that is equal for equal sets of owners, in any order. */
function groupKeyOf({ current, next }: Owners): string {
  return [current, next].map((nodeIds) => nodeIds.toSorted().join(" ")).join("|");
}

/** Picks the members with the highest scores, and prefers an unused zone, then an unused host. */
function chooseOwners(members: readonly ScoredMember[], partition: number): NodeId[] {
  const owners: ScoredMember[] = [];
  while (owners.length < replicaCount) {
    let best: ScoredMember | undefined;
    let bestScore = -1;
    for (const member of members) {
      if (owners.includes(member)) continue;
      const isNewZone = owners.every(({ zone }) => zone !== member.zone);
      const isNewHost = owners.every(({ host }) => host !== member.host);
      const score = scoreOf(member, partition) + (Number(isNewZone) + Number(isNewHost)) * 2 ** 32;
      if (score <= bestScore) continue;
      best = member;
      bestScore = score;
    }
    if (best === undefined) break;
    owners.push(best);
  }
  return owners.map(({ nodeId }) => nodeId);
}

/**
 * Whether these members are a majority of all, or of the owners of every partition. The second may
 * be fewer, as after the loss of a host with half of the members.
 */
export function areEnough(epoch: Epoch, isUp: (nodeId: NodeId) => boolean): boolean {
  const ring = ringOf(epoch);
  const all = epoch.members.map(({ nodeId }) => nodeId);
  return (
    isMajority(all, isUp) || partitions.every((it) => isMajority(ring.ownersOf(it).current, isUp))
  );
}

/** Whether a majority of the owners has responded. True for an empty list. */
export function isMajority(
  owners: readonly NodeId[],
  hasResponded: (nodeId: NodeId) => boolean,
): boolean {
  return owners.filter(hasResponded).length > owners.length / 2 || owners.length === 0;
}
