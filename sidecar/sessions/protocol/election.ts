/**
 * Elects the primary of each partition among its owners. relief-engine.ts has the whole protocol.
 *
 * For each partition a pod is in one of four states:
 *
 * - *Follower.* It becomes a candidate if it is fit, no earlier owner is, and a majority of the
 *   votes is free. To be *fit*, it must be ready, not be stopping, reach its backend, and hear a
 *   majority. Asking for free votes first (a pre-vote) keeps a pod that was cut off from deposing a
 *   working primary.
 * - *Candidate.* It has chosen a term above all that it knows. It wins with a majority that
 *   includes itself, and gives up after two heartbeats.
 * - *Primary.* Each heartbeat that gets a majority extends its lead. It resigns when the lead
 *   lapses, when it learns of a higher term, when it stops, and when an earlier owner has been fit
 *   for 2 s. A term never resumes.
 * - *Resigning.* The fronts may still have its cache entries. It releases its votes when told to.
 *
 * An owner gives a candidate its vote only for a term above the one that it has stored, so a term
 * has one winner. It may join a term that was won, which it needs after a restart. Votes are not
 * stored. Instead, an owner is not *ready* until every vote that it may have given has expired.
 *
 * Each partition has its own term, vote and lead, but most of them have the same values. So every
 * rule is written for sets of partitions, and all elections together cost little more than one.
 *
 * Source: D. Ongaro, "Consensus: Bridging Theory and Practice", 2014, §4.3, §6.4.1 and §9.6.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  byPreference,
  type Epoch,
  membersOf,
  type Owner,
  type Owners,
  PartitionMap,
  type PartitionSet,
  partitionSet,
  partitionsIn,
  ringOf,
} from "../ring/index.ts";
import { heartbeatMs, leadMs, voteMs } from "./timing.ts";

/** A request for the votes of partitions that have the same term. */
export interface Claim {
  readonly partitions: PartitionSet;
  readonly term: number;
  readonly isWon: boolean;
}

/** The sender's status, which each message carries. */
export interface Status {
  /** The highest term of any partition. */
  readonly highestTerm: number;
  readonly ready: PartitionSet;
  readonly fit: PartitionSet;
  /** The sender's vote is free. */
  readonly free: PartitionSet;
  /** The sender hears the primary itself. */
  readonly led: PartitionSet;
  /** A claim has got the vote. */
  readonly granted: PartitionSet;
  /** A claim is below the stored term. */
  readonly superseded: PartitionSet;
}

/** Between relief pods. Messages may be lost. */
export type ElectionMessage = { readonly status: Status } & (
  | { readonly type: "heartbeat"; readonly round: number; readonly claims: readonly Claim[] }
  | { readonly type: "votes"; readonly round: number }
  | { readonly type: "release"; readonly claims: readonly Claim[] }
);

/** The effects of the election. */
export type ElectionEffect =
  | { readonly type: "elect"; readonly to: NodeId; readonly message: ElectionMessage }
  /** Recall the cache entries of these partitions, and then call `release`. */
  | { readonly type: "resigned"; readonly partitions: readonly number[] };

/** The dependencies of an election. */
export interface ElectionOptions {
  readonly self: NodeId;
  readonly owner: Pick<Owner, "epoch" | "synced" | "terms" | "raiseTerm">;
  readonly partitions: readonly number[];
  /** A new term must be above this. Infinity: this pod is not fit. */
  readonly termFloor: (nowMs: number) => number;
  readonly emit: (effect: ElectionEffect) => void;
}

/** A peer's status is valid for this long. */
const recentMs = 3 * heartbeatMs;

/** An earlier owner gets a partition back when it has been fit for this long. */
const handBackMs = 2_000;

/** Longer than a failover: a partition that has had no primary for this long is reported. */
const withoutPrimaryMs = 5_000;

/** Statistics for metrics and health. No election depends on them. */
export interface ElectionStats {
  /** Partitions whose primary this pod is. */
  readonly primaryPartitions: number;
  /** Partitions of this pod for which neither it nor a peer has heard a primary for 5 s. */
  readonly partitionsWithoutPrimary: number;
  /** Terms that this pod has won, one for each partition. */
  readonly termsWon: number;
}

type SetsByPod = ReadonlyMap<NodeId, PartitionSet>;

/** The partitions of each owner, and how many owners of a partition are a majority. */
interface Voters {
  readonly owned: SetsByPod;
  readonly quorum: number;
}

/** The roles of all pods in one epoch. */
interface Roles {
  readonly epoch: Epoch;
  readonly current: Voters;
  readonly next: Voters;
  /** The partitions in which another owner is preferred to this pod as the primary. */
  readonly earlier: SetsByPod;
  /** The partitions of this pod. */
  readonly owned: PartitionSet;
  readonly ownedNext: PartitionSet;
}

interface Round {
  readonly sentAtMs: number;
  readonly epoch: Epoch;
  readonly claims: readonly Claim[];
  readonly responses: Map<NodeId, Status>;
}

/** One pod's part in the elections of all partitions. */
export class Election {
  readonly #self: NodeId;
  readonly #owner: ElectionOptions["owner"];
  readonly #termFloor: ElectionOptions["termFloor"];
  readonly #emit: ElectionOptions["emit"];
  readonly #all: PartitionSet;
  readonly #peers = new Map<NodeId, { readonly status: Status; readonly atMs: number }>();
  readonly #rounds = new Map<number, Round>();
  /** Absent while this pod is not in sync. */
  readonly #readyAtMs = new PartitionMap();
  /** When this pod sent the last heartbeat to which a ready majority has responded. */
  readonly #heardAtMs = new PartitionMap();
  readonly #earlierFitSinceMs = new PartitionMap();
  /** When the last heartbeat of the primary came, which may be this pod. */
  readonly #ledAtMs = new PartitionMap();
  /** Absent while this pod or a peer hears a primary, and if this pod is not an owner. */
  readonly #unledSinceMs = new PartitionMap();
  /** The votes that this pod has given. */
  readonly #votes = {
    candidate: new PartitionMap<NodeId>(),
    term: new PartitionMap(),
    untilMs: new PartitionMap(),
  };
  /** This pod's terms as a candidate or a primary. */
  readonly #leads = { term: new PartitionMap(), untilMs: new PartitionMap() };
  /** The terms that have ended, until their votes are released. */
  readonly #resigning = new PartitionMap();
  /** The partitions whose term in `#leads` or `#resigning` was won. */
  #won: PartitionSet = 0n;
  #roles: Roles;
  #lastRound = 0;
  #highestTerm = 0;
  #termsWon = 0;
  #heartbeatAtMs = -Infinity;
  /** No lead lapses before this. */
  #lapseAtMs = Infinity;
  #isStopping = false;

  constructor({ self, owner, partitions, termFloor, emit }: ElectionOptions) {
    this.#self = self;
    this.#owner = owner;
    this.#termFloor = termFloor;
    this.#emit = emit;
    this.#all = partitionSet(partitions);
    this.#roles = rolesOf(self, owner.epoch, this.#all);
  }

  /** @returns the term in which this pod is the partition's primary, or 0. */
  termOf(partition: number): number {
    const won = this.#won & partitionSet([partition]);
    for (const [term, set] of this.#leads.term.byValue) if ((set & won) !== 0n) return term;
    return 0;
  }

  /**
   * Whether this pod votes in all partitions that it owns or is going to own. A pod that is leaving
   * must also have handed over what it can, or the end of the change would be a failover.
   */
  isReady(nowMs: number): boolean {
    const { current, next, owned, ownedNext } = this.#roles;
    for (const [pod, set] of ownedNext === 0n ? next.owned : []) {
      if ((this.#won & set & (current.owned.get(pod) ?? 0n)) !== 0n) return false;
    }
    return ((owned | ownedNext) & ~this.#readyAtMs.where((atMs) => nowMs >= atMs)) === 0n;
  }

  /** Whether this pod votes in all partitions that it owns now. */
  isVoting(nowMs: number): boolean {
    return this.#ready(nowMs) === this.#roles.owned;
  }

  stats(nowMs: number): ElectionStats {
    const primary = this.#leads.term.where() & this.#won;
    const unled = this.#unledSinceMs.where((sinceMs) => nowMs - sinceMs >= withoutPrimaryMs);
    return {
      primaryPartitions: partitionsIn(primary).length,
      partitionsWithoutPrimary: partitionsIn(unled & ~primary).length,
      termsWon: this.#termsWon,
    };
  }

  nextDeadlineMs(): number {
    return Math.min(this.#heartbeatAtMs, this.#lapseAtMs);
  }

  /** Call it before anything else that happens at `nowMs`: a paused process has missed timers. */
  advance(nowMs: number): void {
    if (nowMs >= this.#heartbeatAtMs) this.#sendHeartbeat(nowMs);
    else if (nowMs >= this.#lapseAtMs) this.review(nowMs);
  }

  /** Ends the terms that cannot continue. Call it when the epoch has changed. */
  review(nowMs: number): void {
    const { epoch, synced, terms } = this.#owner;
    if (epoch !== this.#roles.epoch) this.#roles = rolesOf(this.#self, epoch, this.#all);
    const { earlier, current, owned } = this.#roles;
    this.#readyAtMs.retain(synced, nowMs + voteMs);
    this.#highestTerm = Math.max(this.#highestTerm, ...terms.byValue.keys());
    const behind = this.#anyPeerHas(earlier, "fit", nowMs);
    this.#earlierFitSinceMs.retain(behind, nowMs);
    // A pod that is cut off from the primary alone learns from the third owner that there is one.
    const led = recent(this.#ledAtMs, nowMs) | this.#anyPeerHas(current.owned, "led", nowMs);
    this.#unledSinceMs.retain(owned & ~led, nowMs);
    const handedBack = this.#earlierFitSinceMs.where((sinceMs) => nowMs - sinceMs >= handBackMs);
    const lapsed = this.#leads.untilMs.where((untilMs) => nowMs >= untilMs);
    let ending = lapsed | handedBack | (behind & ~this.#won) | (this.#all & ~this.#ready(nowMs));
    for (const [term, set] of this.#leads.term.byValue) ending |= above(terms, term, set);
    this.#resign(this.#isStopping ? this.#all : ending, nowMs);
    this.#lapseAtMs = Math.min(...this.#leads.untilMs.byValue.keys());
  }

  /** Resigns everywhere, for good. The pod still votes. */
  stop(nowMs: number): void {
    this.#isStopping = true;
    this.review(nowMs);
  }

  /** Ends a term, unless it has ended already. */
  endTerm(partition: number, term: number, nowMs: number): void {
    this.#resign(partitionSet([partition]) & this.#leads.term.with(term), nowMs);
  }

  /** Ends all terms. The pod may stand again. */
  endTerms(nowMs: number): void {
    this.#resign(this.#all, nowMs);
  }

  /** Frees the votes of terms that this pod has resigned, so that nobody waits for their expiry. */
  release(partitions: readonly number[], nowMs: number): void {
    const released = partitionSet(partitions) & this.#resigning.where();
    if (released === 0n) return;
    const claims = this.#claimsOf(this.#resigning, released);
    this.#resigning.delete(released);
    this.#won &= ~released;
    this.#freeVotes(this.#self, claims);
    this.#broadcast({ type: "release", claims, status: this.#status(nowMs) });
  }

  /** @param isCurrent false if the sender's view is outdated. It then gets no vote. */
  receive(from: NodeId, message: ElectionMessage, isCurrent: boolean, nowMs: number): void {
    this.#highestTerm = Math.max(this.#highestTerm, message.status.highestTerm);
    if (isCurrent) this.#peers.set(from, { status: message.status, atMs: nowMs });
    if (message.type === "heartbeat") {
      const status = this.#vote(from, isCurrent ? message.claims : [], nowMs);
      this.#emit({
        type: "elect",
        to: from,
        message: { type: "votes", round: message.round, status },
      });
    } else if (message.type === "votes") {
      const round = this.#rounds.get(message.round);
      if (round?.epoch === this.#owner.epoch) this.#count(round, from, message.status, nowMs);
    } else if (isCurrent) {
      this.#freeVotes(from, message.claims);
      if (message.claims.some(({ isWon }) => isWon)) this.#sendHeartbeat(nowMs);
    }
  }

  #sendHeartbeat(nowMs: number): void {
    this.#heartbeatAtMs = nowMs + heartbeatMs;
    this.review(nowMs);
    const nextTerm = Math.max(this.#highestTerm, this.#termFloor(nowMs)) + 1;
    const standing = nextTerm === Infinity ? 0n : this.#mayStand(nowMs);
    this.#leads.term.set(standing, nextTerm);
    this.#leads.untilMs.set(standing, nowMs + 2 * heartbeatMs);
    this.#lapseAtMs = Math.min(...this.#leads.untilMs.byValue.keys());
    const claims = this.#claimsOf(this.#leads.term, this.#all);
    const status = this.#vote(this.#self, claims, nowMs);
    const round = { sentAtMs: nowMs, epoch: this.#owner.epoch, claims, responses: new Map() };
    this.#lastRound += 1;
    this.#rounds.set(this.#lastRound, round);
    this.#rounds.delete(this.#lastRound - leadMs / heartbeatMs);
    this.#broadcast({ type: "heartbeat", round: this.#lastRound, claims, status });
    this.#count(round, this.#self, status, nowMs);
  }

  #mayStand(nowMs: number): PartitionSet {
    const claimed = this.#leads.term.where() | this.#resigning.where();
    const open = this.#fit(nowMs) & this.#free(nowMs) & ~claimed & ~this.#earlierFitSinceMs.where();
    return majorityIn(open, this.#roles.current, (pod) => {
      const { ready = 0n, free = 0n } = this.#recentStatus(pod, nowMs) ?? {};
      return pod === this.#self ? open : ready & free;
    });
  }

  #claimsOf(terms: PartitionMap, among: PartitionSet): Claim[] {
    const claims: Claim[] = [];
    for (const [term, set] of terms.byValue) {
      claims.push(
        { partitions: set & among & this.#won, term, isWon: true },
        { partitions: set & among & ~this.#won, term, isWon: false },
      );
    }
    return claims.filter(({ partitions }) => partitions !== 0n);
  }

  /** @param claims They must be disjoint. */
  #vote(candidate: NodeId, claims: readonly Claim[], nowMs: number): Status {
    const { terms } = this.#owner;
    const mayVote = this.#ready(nowMs) | this.#roles.ownedNext;
    const free = this.#free(nowMs);
    let granted = 0n;
    let superseded = 0n;
    let led = 0n;
    for (const { partitions, term, isWon } of claims) {
      if (isWon) led |= partitions;
      superseded |= above(terms, term, partitions);
      const renewed = this.#votedFor(candidate, term);
      const open = isWon ? free : free & ~terms.with(term);
      const given = partitions & mayVote & ~superseded & (renewed | open);
      const fresh = given & ~renewed;
      for (const partition of partitionsIn(fresh)) this.#owner.raiseTerm(partition, term);
      this.#votes.candidate.set(fresh, candidate);
      this.#votes.term.set(fresh, term);
      granted |= given;
    }
    this.#votes.untilMs.set(granted, nowMs + voteMs);
    this.#ledAtMs.set(led, nowMs);
    return this.#status(nowMs, granted, superseded);
  }

  #count(round: Round, from: NodeId, status: Status, nowMs: number): void {
    const { current, next } = this.#roles;
    round.responses.set(from, status);
    const readyAt = (pod: NodeId): PartitionSet => round.responses.get(pod)?.ready ?? 0n;
    const grantedBy = (pod: NodeId): PartitionSet => round.responses.get(pod)?.granted ?? 0n;
    this.#heardAtMs.raise(majorityIn(this.#all, current, readyAt), round.sentAtMs);
    let claimed = 0n;
    for (const it of round.claims) claimed |= it.partitions & this.#leads.term.with(it.term);
    const ofCurrent = majorityIn(claimed, current, (pod) => readyAt(pod) & grantedBy(pod));
    const ofNext = majorityIn(claimed, next, grantedBy);
    const won = grantedBy(this.#self) & ofCurrent & ofNext;
    this.#termsWon += partitionsIn(won & ~this.#won).length;
    this.#won |= won;
    this.#leads.untilMs.raise(won, round.sentAtMs + leadMs);
    this.#resign(claimed & status.superseded, nowMs);
  }

  #resign(partitions: PartitionSet, nowMs: number): void {
    const ending = partitions & this.#leads.term.where();
    if (ending === 0n) return;
    for (const [term, set] of this.#leads.term.byValue) this.#resigning.set(set & ending, term);
    for (const field of Object.values(this.#leads)) field.delete(ending);
    const won = ending & this.#won;
    if (won !== 0n) this.#emit({ type: "resigned", partitions: partitionsIn(won) });
    this.release(partitionsIn(ending & ~won), nowMs);
  }

  #freeVotes(candidate: NodeId, claims: readonly Claim[]): void {
    let freed = 0n;
    for (const { partitions, term } of claims)
      freed |= partitions & this.#votedFor(candidate, term);
    for (const field of Object.values(this.#votes)) field.delete(freed);
  }

  #votedFor(candidate: NodeId, term: number): PartitionSet {
    return this.#votes.candidate.with(candidate) & this.#votes.term.with(term);
  }

  #status(nowMs: number, granted = 0n, superseded = 0n): Status {
    return {
      highestTerm: this.#highestTerm,
      ready: this.#ready(nowMs),
      fit: this.#termFloor(nowMs) === Infinity ? 0n : this.#fit(nowMs),
      free: this.#free(nowMs),
      led: recent(this.#ledAtMs, nowMs),
      granted,
      superseded,
    };
  }

  #ready(nowMs: number): PartitionSet {
    return this.#roles.owned & this.#readyAtMs.where((atMs) => nowMs >= atMs);
  }

  #fit(nowMs: number): PartitionSet {
    return this.#isStopping ? 0n : this.#ready(nowMs) & recent(this.#heardAtMs, nowMs);
  }

  #free(nowMs: number): PartitionSet {
    return this.#all & ~this.#votes.untilMs.where((untilMs) => nowMs < untilMs);
  }

  /** @param among The partitions in which each peer counts. */
  #anyPeerHas(among: SetsByPod, flag: "fit" | "led", nowMs: number): PartitionSet {
    let found = 0n;
    for (const [pod, set] of among) found |= set & (this.#recentStatus(pod, nowMs)?.[flag] ?? 0n);
    return found;
  }

  #recentStatus(pod: NodeId, nowMs: number): Status | undefined {
    const peer = this.#peers.get(pod);
    return peer !== undefined && nowMs - peer.atMs < recentMs ? peer.status : undefined;
  }

  #broadcast(message: ElectionMessage): void {
    for (const to of membersOf(this.#owner.epoch)) {
      if (to !== this.#self) this.#emit({ type: "elect", to, message });
    }
  }
}

function rolesOf(self: NodeId, epoch: Epoch, all: PartitionSet): Roles {
  const ring = ringOf(epoch);
  const byOwners = Map.groupBy(partitionsIn(all), (it) => JSON.stringify(ring.ownersOf(it)));
  const groups = [...byOwners.values()].map(
    (group) => [ring.ownersOf(group[0] ?? 0), partitionSet(group)] as const,
  );
  const setsBy = (podsOf: (owners: Owners) => readonly NodeId[]): SetsByPod => {
    const sets = new Map<NodeId, PartitionSet>();
    for (const [owners, set] of groups) {
      for (const pod of podsOf(owners)) sets.set(pod, (sets.get(pod) ?? 0n) | set);
    }
    return sets;
  };
  const votersOf = (which: keyof Owners): Voters => {
    // All partitions have the same number of owners.
    const { length } = ring.ownersOf(0)[which];
    return { owned: setsBy((it) => it[which]), quorum: length && Math.floor(length / 2) + 1 };
  };
  const earlier = setsBy((owners) => {
    const order = byPreference(owners);
    return order.includes(self) ? order.slice(0, order.indexOf(self)) : order;
  });
  const current = votersOf("current");
  const next = votersOf("next");
  const owned = current.owned.get(self) ?? 0n;
  const ownedNext = next.owned.get(self) ?? 0n;
  return { epoch, current, next, earlier, owned, ownedNext };
}

/** Returns those of the partitions that a majority of their owners has in its set. */
function majorityIn(
  partitions: PartitionSet,
  { owned, quorum }: Voters,
  setOf: (pod: NodeId) => PartitionSet,
): PartitionSet {
  // The set at index n has the partitions that at least n owners have.
  const atLeast = [partitions];
  for (const [pod, own] of owned) {
    const set = own & setOf(pod);
    for (let count = quorum; count > 0; count -= 1) {
      atLeast[count] = (atLeast[count] ?? 0n) | ((atLeast[count - 1] ?? 0n) & set);
    }
  }
  return atLeast[quorum] ?? 0n;
}

/** Returns those of the partitions whose stored term is above `term`. */
function above(terms: PartitionMap, term: number, partitions: PartitionSet): PartitionSet {
  const others = partitions & ~terms.with(term);
  // A stable primary needs no search, however many distinct terms there are.
  return others === 0n ? 0n : others & terms.where((it) => it > term);
}

function recent(timesMs: PartitionMap, nowMs: number): PartitionSet {
  return timesMs.where((atMs) => nowMs - atMs < recentMs);
}
