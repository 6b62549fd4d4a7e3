/**
 * Which nodes keep a key. It follows from the list of members alone, so whoever has the same list
 * asks the same nodes.
 * Source: D. Thaler, C. Ravishankar, "A Name-Based Mapping Scheme for Rendezvous", 1996.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { keyHash } from "./key-hash.ts";

/** A node that keeps sessions. */
export interface Member {
  /** The same when it starts anew, also on another machine. */
  readonly nodeId: NodeId;
  /** Where it runs; absent: not known. Copies lie in different zones as far as there are enough. */
  readonly zone?: string;
}

/** The members of a time. Epochs follow each other, and one place decides on them. */
export interface Epoch {
  /** 1 or more; a later one has the greater number. */
  readonly number: number;
  readonly members: readonly Member[];
  /** While members change: those of the epoch that follows. */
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

/** Who keeps a key. */
export interface Owners {
  readonly now: readonly NodeId[];
  /** While members change; empty at other times. */
  readonly next: readonly NodeId[];
}

/** Parts that keys are divided into; a part moves as a whole. */
export const partitionCount = 1_024;

const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);

/** Nodes that keep each key, where there are so many. */
export const copyCount = 3;

function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** The key that was asked for last: each is asked for several times in a row. */
let last = { key: "", partition: keyHash(new Uint8Array(0)).low % partitionCount };

/** @param key its bytes as characters of the codes 0 … 255. */
export function partitionOf(key: string): number {
  if (last.key !== key) last = { key, partition: keyHash(bytesOf(key)).low % partitionCount };
  return last.partition;
}

interface ScoredMember extends Required<Member> {
  readonly hash: number;
}

function scored({ nodeId, zone = nodeId }: Member): ScoredMember {
  return { nodeId, zone, hash: keyHash(bytesOf(nodeId)).low };
}

/** 32 bits that a member and a partition have together. Source: MurmurHash3, `fmix32`. */
function scoreOf({ hash }: ScoredMember, partition: number): number {
  let mixed = hash ^ Math.imul(partition + 1, 0x9e3779b1);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

/** The owners of each part in one epoch; worked out when they are asked for. */
export class Ring {
  readonly epoch: Epoch;
  readonly #now: readonly ScoredMember[];
  readonly #next: readonly ScoredMember[];
  readonly #owners: (Owners | undefined)[] = [];
  #groups: ReadonlyMap<string, readonly number[]> | undefined;

  constructor(epoch: Epoch) {
    this.epoch = epoch;
    this.#now = epoch.members.map(scored);
    this.#next = (epoch.next ?? []).map(scored);
  }

  ownersOf(partition: number): Owners {
    return (this.#owners[partition] ??= {
      now: chosen(this.#now, partition),
      next: chosen(this.#next, partition),
    });
  }

  /** Partitions by their owners: one list for each set of owners that there is. */
  get groups(): readonly (readonly number[])[] {
    return [...this.#byOwners().values()];
  }

  /** All partitions that have the same owners as this one. */
  alikeTo(partition: number): readonly number[] {
    return this.#byOwners().get(groupOf(this.ownersOf(partition))) ?? [];
  }

  #byOwners(): ReadonlyMap<string, readonly number[]> {
    return (this.#groups ??= Map.groupBy(partitions, (it) => groupOf(this.ownersOf(it))));
  }
}

const rings = new WeakMap<Epoch, Ring>();

/** The ring of an epoch. All parts of a process share it, so it is worked out once. */
export function ringOf(epoch: Epoch): Ring {
  const ring = rings.get(epoch) ?? new Ring(epoch);
  rings.set(epoch, ring);
  return ring;
}

/** The same for partitions whose owners are the same, in whatever order. */
function groupOf({ now, next }: Owners): string {
  return [now, next].map((nodeIds) => nodeIds.toSorted().join(" ")).join("|");
}

/** The members with the highest scores, of different zones first. */
function chosen(members: readonly ScoredMember[], partition: number): NodeId[] {
  const owners: ScoredMember[] = [];
  while (owners.length < copyCount) {
    let best: ScoredMember | undefined;
    let bestScore = -1;
    for (const member of members) {
      if (owners.includes(member)) continue;
      const isApart = owners.every(({ zone }) => zone !== member.zone);
      const score = scoreOf(member, partition) + (isApart ? 2 ** 32 : 0);
      if (score <= bestScore) continue;
      best = member;
      bestScore = score;
    }
    if (best === undefined) break;
    owners.push(best);
  }
  return owners.map(({ nodeId }) => nodeId);
}

/** Whether a majority of these nodes answered; true where there are none. */
export function isMajority(
  owners: readonly NodeId[],
  answered: (nodeId: NodeId) => boolean,
): boolean {
  return owners.filter(answered).length > owners.length / 2 || owners.length === 0;
}
