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
 * Source: D. Ongaro, "Consensus: Bridging Theory and Practice", 2014, §4.3, §6.4.1 and §9.6.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  byPreference,
  type Epoch,
  isMajority,
  membersOf,
  type Owner,
  type Owners,
  ringOf,
} from "../ring/index.ts";
import { heartbeatMs, leadMs, voteMs } from "./timing.ts";

/** A request for the vote of one partition. */
export interface Claim {
  readonly partition: number;
  readonly term: number;
  readonly isWon: boolean;
}

/** The sender's status, which each message carries. */
export interface Status {
  /** The highest term of any partition. */
  readonly highestTerm: number;
  /** The bits of `flag`, by partition. */
  readonly flags: Uint8Array;
}

/** `granted` and `superseded` respond to a claim. `led`: the sender hears the primary itself. */
const flag = { ready: 1, fit: 2, free: 4, granted: 8, superseded: 16, led: 32 } as const;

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
  readonly owner: Pick<Owner, "epoch" | "isInSync" | "termOf" | "raiseTerm">;
  /** In ascending order. */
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

/** This pod's role among the owners of a partition, in one epoch. */
interface Role extends Owners {
  readonly isOwner: boolean;
  readonly isNextOwner: boolean;
  /** The owners that are preferred to this pod as the primary. */
  readonly earlier: readonly NodeId[];
}

interface Partition {
  readonly id: number;
  role: Role;
  /** Infinity while this pod is not in sync. */
  readyAtMs: number;
  /** When this pod sent the last heartbeat to which a ready majority has responded. */
  heardAtMs: number;
  earlierFitSinceMs: number;
  /** When the last heartbeat of its primary came, which may be this pod. */
  ledAtMs: number;
  /** Infinity while this pod or a peer hears a primary, and if this pod is not an owner. */
  unledSinceMs: number;
  vote: { readonly candidate: NodeId; readonly term: number; readonly untilMs: number } | undefined;
  lead: { readonly term: number; isWon: boolean; untilMs: number } | undefined;
  resigning: Claim | undefined;
}

interface Round {
  readonly sentAtMs: number;
  readonly epoch: Epoch;
  readonly terms: ReadonlyMap<number, number>;
  readonly responses: Map<NodeId, Status>;
}

/** One pod's part in the elections of all partitions. */
export class Election {
  readonly #self: NodeId;
  readonly #owner: ElectionOptions["owner"];
  readonly #termFloor: ElectionOptions["termFloor"];
  readonly #emit: ElectionOptions["emit"];
  readonly #partitions = new Map<number, Partition>();
  readonly #flagCount: number;
  readonly #peers = new Map<NodeId, { readonly status: Status; readonly atMs: number }>();
  readonly #rounds = new Map<number, Round>();
  /** The epoch for which the roles were computed. */
  #epoch: Epoch;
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
    this.#epoch = owner.epoch;
    this.#flagCount = (partitions.at(-1) ?? 0) + 1;
    for (const id of partitions) {
      this.#partitions.set(id, {
        id,
        role: roleOf(self, owner.epoch, id),
        readyAtMs: Infinity,
        heardAtMs: -Infinity,
        earlierFitSinceMs: Infinity,
        ledAtMs: -Infinity,
        unledSinceMs: Infinity,
        vote: undefined,
        lead: undefined,
        resigning: undefined,
      });
    }
  }

  /** @returns the term in which this pod is the partition's primary, or 0. */
  termOf(partition: number): number {
    const lead = this.#partitions.get(partition)?.lead;
    return lead?.isWon === true ? lead.term : 0;
  }

  /** Whether this pod votes in all partitions that it owns or is going to own. */
  isReady(nowMs: number): boolean {
    return [...this.#partitions.values()].every(
      ({ role, readyAtMs }) => nowMs >= readyAtMs || !(role.isOwner || role.isNextOwner),
    );
  }

  /** Whether this pod votes in all partitions that it owns now. */
  isVoting(nowMs: number): boolean {
    return [...this.#partitions.values()].every(
      ({ role, readyAtMs }) => nowMs >= readyAtMs || !role.isOwner,
    );
  }

  stats(nowMs: number): ElectionStats {
    let [primaryPartitions, partitionsWithoutPrimary] = [0, 0];
    for (const { lead, unledSinceMs } of this.#partitions.values()) {
      if (lead?.isWon === true) primaryPartitions += 1;
      else if (nowMs - unledSinceMs >= withoutPrimaryMs) partitionsWithoutPrimary += 1;
    }
    return { primaryPartitions, partitionsWithoutPrimary, termsWon: this.#termsWon };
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
    const ending: Partition[] = [];
    const isNewEpoch = this.#epoch !== this.#owner.epoch;
    this.#epoch = this.#owner.epoch;
    this.#lapseAtMs = Infinity;
    for (const partition of this.#partitions.values()) {
      const { id, lead } = partition;
      if (isNewEpoch) partition.role = roleOf(this.#self, this.#epoch, id);
      if (!this.#owner.isInSync(id)) partition.readyAtMs = Infinity;
      else if (partition.readyAtMs === Infinity) partition.readyAtMs = nowMs + voteMs;
      this.#highestTerm = Math.max(this.#highestTerm, this.#owner.termOf(id));
      const isBehind = this.#anyPeerHas(partition.role.earlier, id, flag.fit, nowMs);
      partition.earlierFitSinceMs = isBehind
        ? Math.min(partition.earlierFitSinceMs, nowMs)
        : Infinity;
      partition.unledSinceMs = this.#lacksPrimary(partition, nowMs)
        ? Math.min(partition.unledSinceMs, nowMs)
        : Infinity;
      if (lead === undefined) continue;
      const yields = nowMs - partition.earlierFitSinceMs >= (lead.isWon ? handBackMs : 0);
      const isDeposed = this.#owner.termOf(id) > lead.term || !this.#isReady(partition, nowMs);
      if (nowMs >= lead.untilMs || yields || isDeposed || this.#isStopping) ending.push(partition);
      else this.#lapseAtMs = Math.min(this.#lapseAtMs, lead.untilMs);
    }
    this.#resign(ending, nowMs);
  }

  /** Resigns everywhere, for good. The pod still votes. */
  stop(nowMs: number): void {
    this.#isStopping = true;
    this.review(nowMs);
  }

  /** Ends a term, unless it has ended already. */
  endTerm(id: number, term: number, nowMs: number): void {
    const partition = this.#partitions.get(id);
    if (partition?.lead?.term === term) this.#resign([partition], nowMs);
  }

  /** Ends all terms. The pod may stand again. */
  endTerms(nowMs: number): void {
    this.#resign([...this.#partitions.values()], nowMs);
  }

  /** Frees the votes of terms that this pod has resigned, so that nobody waits for their expiry. */
  release(ids: readonly number[], nowMs: number): void {
    const claims: Claim[] = [];
    for (const id of ids) {
      const partition = this.#partitions.get(id);
      if (partition?.resigning === undefined) continue;
      claims.push(partition.resigning);
      partition.resigning = undefined;
    }
    if (claims.length === 0) return;
    this.#free(this.#self, claims);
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
      this.#free(from, message.claims);
      if (message.claims.some(({ isWon }) => isWon)) this.#sendHeartbeat(nowMs);
    }
  }

  #sendHeartbeat(nowMs: number): void {
    this.#heartbeatAtMs = nowMs + heartbeatMs;
    this.review(nowMs);
    const claims: Claim[] = [];
    const nextTerm = Math.max(this.#highestTerm, this.#termFloor(nowMs)) + 1;
    for (const partition of this.#partitions.values()) {
      if (nextTerm !== Infinity && this.#mayStand(partition, nowMs)) {
        partition.lead = {
          term: nextTerm,
          isWon: false,
          untilMs: nowMs + 2 * heartbeatMs,
        };
        this.#lapseAtMs = Math.min(this.#lapseAtMs, partition.lead.untilMs);
      }
      const { id, lead } = partition;
      if (lead !== undefined) claims.push({ partition: id, term: lead.term, isWon: lead.isWon });
    }
    const status = this.#vote(this.#self, claims, nowMs);
    const terms = new Map(claims.map(({ partition, term }) => [partition, term]));
    const round = { sentAtMs: nowMs, epoch: this.#owner.epoch, terms, responses: new Map() };
    this.#lastRound += 1;
    this.#rounds.set(this.#lastRound, round);
    this.#rounds.delete(this.#lastRound - leadMs / heartbeatMs);
    this.#broadcast({ type: "heartbeat", round: this.#lastRound, claims, status });
    this.#count(round, this.#self, status, nowMs);
  }

  #mayStand(partition: Partition, nowMs: number): boolean {
    const { id, lead, resigning, earlierFitSinceMs } = partition;
    if ((lead ?? resigning) !== undefined || earlierFitSinceMs !== Infinity) return false;
    if (!this.#isFit(partition, nowMs) || !isFree(partition, nowMs)) return false;
    const wouldVote = (nodeId: NodeId): boolean =>
      nodeId === this.#self || has(this.#recent(nodeId, nowMs), id, flag.ready | flag.free);
    return isMajority(partition.role.current, wouldVote);
  }

  #vote(candidate: NodeId, claims: readonly Claim[], nowMs: number): Status {
    const responses = new Uint8Array(this.#flagCount);
    for (const { partition: id, term, isWon } of claims) {
      const partition = this.#partitions.get(id);
      if (partition === undefined) continue;
      if (isWon) partition.ledAtMs = nowMs;
      const storedTerm = this.#owner.termOf(id);
      if (term < storedTerm) responses[id] = flag.superseded;
      const isRenewal = partition.vote?.candidate === candidate && partition.vote.term === term;
      const mayVote = this.#isReady(partition, nowMs) || partition.role.isNextOwner;
      const isOpen = term > storedTerm || (term === storedTerm && (isWon || isRenewal));
      if (!mayVote || !isOpen || !(isRenewal || isFree(partition, nowMs))) continue;
      this.#owner.raiseTerm(id, term);
      partition.vote = { candidate, term, untilMs: nowMs + voteMs };
      responses[id] = flag.granted;
    }
    return this.#status(nowMs, responses);
  }

  #count(round: Round, from: NodeId, status: Status, nowMs: number): void {
    round.responses.set(from, status);
    const superseded: Partition[] = [];
    const own = round.responses.get(this.#self);
    for (const partition of this.#partitions.values()) {
      const { id, lead } = partition;
      const { current, next } = partition.role;
      if (partition.heardAtMs < round.sentAtMs && majorityHas(current, round, id, flag.ready)) {
        partition.heardAtMs = round.sentAtMs;
      }
      if (lead === undefined || lead.term !== round.terms.get(id)) continue;
      if (has(status, id, flag.superseded)) superseded.push(partition);
      const hasOld = majorityHas(current, round, id, flag.ready | flag.granted);
      const hasNext = majorityHas(next, round, id, flag.granted);
      if (!has(own, id, flag.granted) || !hasOld || !hasNext) continue;
      if (!lead.isWon) this.#termsWon += 1;
      lead.isWon = true;
      lead.untilMs = Math.max(lead.untilMs, round.sentAtMs + leadMs);
    }
    this.#resign(superseded, nowMs);
  }

  #resign(partitions: readonly Partition[], nowMs: number): void {
    const [won, lost]: [number[], number[]] = [[], []];
    for (const partition of partitions) {
      const { id, lead } = partition;
      if (lead === undefined) continue;
      partition.resigning = { partition: id, term: lead.term, isWon: lead.isWon };
      partition.lead = undefined;
      (lead.isWon ? won : lost).push(id);
    }
    if (won.length > 0) this.#emit({ type: "resigned", partitions: won });
    this.release(lost, nowMs);
  }

  #free(candidate: NodeId, claims: readonly Claim[]): void {
    for (const { partition: id, term } of claims) {
      const partition = this.#partitions.get(id);
      if (partition?.vote?.candidate !== candidate || partition.vote.term !== term) continue;
      partition.vote = undefined;
    }
  }

  /** @param flags the responses to claims, to which the rest is added. */
  #status(nowMs: number, flags = new Uint8Array(this.#flagCount)): Status {
    const hasBackend = this.#termFloor(nowMs) !== Infinity;
    for (const partition of this.#partitions.values()) {
      flags[partition.id] =
        (flags[partition.id] ?? 0) |
        (this.#isReady(partition, nowMs) ? flag.ready : 0) |
        (hasBackend && this.#isFit(partition, nowMs) ? flag.fit : 0) |
        (isFree(partition, nowMs) ? flag.free : 0) |
        (nowMs - partition.ledAtMs < recentMs ? flag.led : 0);
    }
    return { highestTerm: this.#highestTerm, flags };
  }

  #isReady({ role, readyAtMs }: Partition, nowMs: number): boolean {
    return nowMs >= readyAtMs && role.isOwner;
  }

  #isFit(partition: Partition, nowMs: number): boolean {
    const hearsMajority = nowMs - partition.heardAtMs < recentMs;
    return this.#isReady(partition, nowMs) && !this.#isStopping && hearsMajority;
  }

  /** A pod that is cut off from the primary alone learns from the third owner that there is one. */
  #lacksPrimary({ id, role, ledAtMs }: Partition, nowMs: number): boolean {
    if (!role.isOwner || nowMs - ledAtMs < recentMs) return false;
    return !this.#anyPeerHas(role.current, id, flag.led, nowMs);
  }

  #anyPeerHas(peers: readonly NodeId[], id: number, bits: number, nowMs: number): boolean {
    for (const peer of peers) if (has(this.#recent(peer, nowMs), id, bits)) return true;
    return false;
  }

  #recent(nodeId: NodeId, nowMs: number): Status | undefined {
    const peer = this.#peers.get(nodeId);
    return peer !== undefined && nowMs - peer.atMs < recentMs ? peer.status : undefined;
  }

  #broadcast(message: ElectionMessage): void {
    for (const to of membersOf(this.#owner.epoch)) {
      if (to !== this.#self) this.#emit({ type: "elect", to, message });
    }
  }
}

function roleOf(self: NodeId, epoch: Epoch, partition: number): Role {
  const { current, next } = ringOf(epoch).ownersOf(partition);
  const order = byPreference({ current, next });
  const isOwner = current.includes(self);
  const earlier = isOwner ? order.slice(0, order.indexOf(self)) : order;
  return { current, next, isOwner, isNextOwner: next.includes(self), earlier };
}

/** `isMajority` without its closure, because this runs thousands of times for each heartbeat. */
function majorityHas(owners: readonly NodeId[], round: Round, id: number, bits: number): boolean {
  let count = 0;
  for (const owner of owners) if (has(round.responses.get(owner), id, bits)) count += 1;
  return count > owners.length / 2 || owners.length === 0;
}

function isFree({ vote }: Partition, nowMs: number): boolean {
  return vote === undefined || nowMs >= vote.untilMs;
}

function has(status: Status | undefined, partition: number, bits: number): boolean {
  return ((status?.flags[partition] ?? 0) & bits) === bits;
}
