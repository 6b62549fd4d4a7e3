/**
 * How relief nodes without an operator agree on the epochs of their ring.
 *
 * **The problem.** The ring is safe only if each epoch number has one list of members. In
 * Kubernetes the API server guarantees that. Here the members must do so themselves, although two
 * administrators may act at once, and any node may crash, be cut off, or come back with an empty
 * disk.
 *
 * **Paxos.** Each epoch is one instance of single-decree Paxos. Its acceptors are the members of
 * the epoch before. While those change, a quorum is a majority of the old and one of the next.
 * Epoch 1 has no predecessor, so it needs every node that it names. Two first epochs with a node in
 * common can therefore not both be chosen, and two without one have different random ring ids.
 *
 * **One message.** A node sends its whole state to all others after each change, and flushes it to
 * disk first. The four messages of Paxos are read from these states:
 * - *Prepare*: a proposer raises its own promise. Whoever sees a higher promise adopts it.
 * - *Promise*: a state with the proposer's ballot. It also shows what was accepted before.
 * - *Accept*: with a quorum of promises, the proposer accepts the value of the highest ballot among
 *   them, or else its own. Whoever sees that and has promised nothing higher accepts it too.
 * - *Accepted*: a state that has accepted the ballot which it has promised. A quorum of these
 *   chooses the value. Whoever sees a chosen epoch that is newer than its own learns it.
 *
 * **Empty disks.** A node without a state may have forgotten promises, and cannot know. So it is no
 * *voter* until it has seen the state of every other member in its epoch, and adopted the highest
 * promise and the highest accepted value. That covers all it may have done, because a proposer
 * stores each ballot and each value before anybody else sees it. An adopted value counts as a vote
 * only if nobody has promised more, since the lost disk may have.
 *
 * **Starting.** A node opens its store only when a quorum of voters is in its epoch. So it never
 * serves an epoch that was replaced while it was down.
 *
 * **Changes.** An administrator's request begins a change, and `nextMembership` gives each step.
 * Every voter proposes the step that ends it, and any value that was accepted and not chosen. So a
 * change is finished even if the node that began it never returns. Proposers back off at random.
 *
 * **Aborting.** A change ends only when all next members are in sync. So it is aborted when one of
 * them stays unreachable, or when an administrator asks for its opposite. The old members have had
 * every write. A majority of them is enough to choose the abort, because a joining node never
 * becomes a voter while a member is dead. That is safe: every other quorum also contains a majority
 * of the old members.
 *
 * Sources: L. Lamport, "Paxos Made Simple", 2001; D. Ongaro, J. Ousterhout, "In Search of an
 * Understandable Consensus Algorithm", 2014, §6, for joint quorums; B. Liskov, J. Cowling,
 * "Viewstamped Replication Revisited", 2012, §4.3, for recovery without a disk.
 */
import { nextMembership } from "../../../runtime/pure/next-membership.ts";
import type { NodeId, Random } from "../../../runtime/pure/ports.ts";
import { type Epoch, hasMember, isMajority, membersOf, replicaCount } from "./owners.ts";

/** An epoch that relief nodes have chosen or proposed. */
export interface RingEpoch extends Epoch {
  readonly ringId: string;
}

export interface Ballot {
  readonly round: number;
  readonly proposer: string;
}

interface Proposal {
  readonly ballot: Ballot;
  readonly value: RingEpoch;
}

/** The state that must be on disk before it is sent. */
export interface AcceptorState {
  /** The newest chosen epoch. The other fields are about the one after it. */
  readonly epoch?: RingEpoch | undefined;
  readonly promised?: Ballot | undefined;
  readonly accepted?: Proposal | undefined;
  readonly isVoter: boolean;
}

/** The state that a relief node broadcasts. */
export interface NodeState extends AcceptorState {
  readonly zone?: string | undefined;
  /** The epoch in which it has all of its records. 0: none. */
  readonly syncedEpoch: number;
}

/** An administrator's request. The opposite of a change in progress aborts that. */
export type RingChange =
  | { readonly type: "init"; readonly names: readonly NodeId[]; readonly ringId: string }
  | { readonly type: "add" | "remove"; readonly name: NodeId };

/** Why a change cannot begin. `names` are the nodes at fault. */
export interface ChangeRefusal {
  readonly reason:
    | "EXISTS"
    | "NO_RING"
    | "NOT_A_VOTER"
    | "CHANGING"
    | "ALREADY_MEMBER"
    | "NOT_A_MEMBER"
    | "TOO_FEW"
    | "TOO_MANY"
    | "UNREACHABLE"
    | "OTHER_RING"
    | "NO_MAJORITY"
    | "NOT_IN_SYNC";
  readonly names: readonly NodeId[];
}

export type ConsensusInput =
  /** The state must have been sent after this process started. Undefined: the node is lost. */
  | { readonly type: "peer"; readonly from: NodeId; readonly state: NodeState | undefined }
  | { readonly type: "synced"; readonly epoch: number }
  /** Ignored if `refusalOf` refuses it. */
  | { readonly type: "change"; readonly change: RingChange };

/** Store this state, and then send it to all other nodes. */
export interface ConsensusEffect {
  readonly state: NodeState;
}

export interface ConsensusOptions {
  readonly self: NodeId;
  /** Makes the ballots of this process differ from those of earlier ones. */
  readonly incarnation: number;
  readonly zone: string | undefined;
  /** Undefined if the disk is empty. */
  readonly saved: AcceptorState | undefined;
}

export const maxMembers = 15;
/** A request that was not chosen within this time is no longer proposed. */
export const requestTimeoutMs = 10_000;
/** A change is aborted if one of the next members cannot be reached for this long. */
const abortAfterMs = 30_000;
/** A ballot has between once and twice this time before its proposer tries another. */
const ballotMs = 500;

/** One relief node's part in choosing the epochs of one ring. */
export class Consensus {
  readonly #options: ConsensusOptions;
  readonly #random: Random;
  readonly #peers = new Map<NodeId, NodeState>();
  #state: NodeState;
  #isConfirmed = false;
  #request: { readonly value: RingEpoch; readonly untilMs: number } | undefined;
  /** This process's ballot, and the value that it proposes if it is free to choose. */
  #attempt: Proposal | undefined;
  #proposeAtMs = Infinity;
  /** Since when one of the next members cannot be reached. */
  #lostAtMs = Infinity;
  #abortAtMs = Infinity;

  constructor(options: ConsensusOptions, random: Random) {
    this.#options = options;
    this.#random = random;
    this.#state = { isVoter: false, ...options.saved, zone: options.zone, syncedEpoch: 0 };
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Whether a quorum has confirmed this node's epoch since it started. It stays true. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** The last state of a node that can be reached, this one included. */
  stateOf(nodeId: NodeId): NodeState | undefined {
    return nodeId === this.#options.self ? this.#state : this.#peers.get(nodeId);
  }

  /** Whether a node has all of its records in the current epoch. */
  isInSync(nodeId: NodeId): boolean {
    const state = this.#inInstance(nodeId);
    return state?.isVoter === true && state.syncedEpoch === state.epoch?.number;
  }

  refusalOf(change: RingChange): ChangeRefusal | undefined {
    const planned = this.#plan(change);
    return "reason" in planned ? planned : undefined;
  }

  nextDeadlineMs(): number {
    return Math.min(this.#proposeAtMs, this.#abortAtMs);
  }

  advance(nowMs: number): readonly ConsensusEffect[] {
    return this.#review(this.#state, nowMs);
  }

  handle(input: ConsensusInput, nowMs: number): readonly ConsensusEffect[] {
    const before = this.#state;
    if (input.type === "peer") {
      if (input.state === undefined) this.#peers.delete(input.from);
      else this.#peers.set(input.from, input.state);
    } else if (input.type === "synced") {
      if (input.epoch !== before.syncedEpoch) this.#update({ syncedEpoch: input.epoch });
    } else {
      const value = this.#plan(input.change);
      if ("reason" in value) return [];
      this.#request = { value, untilMs: nowMs + requestTimeoutMs };
      this.#proposeAtMs = nowMs;
    }
    return this.#review(before, nowMs);
  }

  #review(before: NodeState, nowMs: number): readonly ConsensusEffect[] {
    for (const { epoch } of this.#peers.values()) if (epoch !== undefined) this.#learn(epoch);
    this.#learnChosen();
    this.#recover();
    if (this.#mayVote) {
      this.#vote();
      this.#acceptOwn();
      this.#learnChosen();
    }
    this.#propose(nowMs);
    const { epoch, isVoter } = this.#state;
    this.#isConfirmed ||=
      epoch !== undefined && isVoter && this.#isQuorum(epoch, (it) => it.isVoter);
    return this.#state === before ? [] : [{ state: this.#state }];
  }

  #update(changes: Partial<NodeState>): void {
    this.#state = { ...this.#state, ...changes };
  }

  get #mayVote(): boolean {
    return this.#state.isVoter || this.#state.epoch === undefined;
  }

  /** The state of a node that is choosing the same epoch as this one. */
  #inInstance(nodeId: NodeId): NodeState | undefined {
    const state = this.stateOf(nodeId);
    const own = this.#state.epoch;
    const isSame = state?.epoch?.number === own?.number && state?.epoch?.ringId === own?.ringId;
    return isSame ? state : undefined;
  }

  #instanceStates(): NodeState[] {
    return [this.#options.self, ...this.#peers.keys()].flatMap((it) => this.#inInstance(it) ?? []);
  }

  /** Whether the acceptors that pass a test are a quorum for choosing `value`. */
  #isQuorum(value: Epoch, test: (state: NodeState) => boolean): boolean {
    const passes = (nodeId: NodeId): boolean => {
      const state = this.#inInstance(nodeId);
      return state !== undefined && test(state);
    };
    const { epoch } = this.#state;
    if (epoch === undefined) return namesOf(value.members).every(passes);
    const members = namesOf(epoch.members);
    const isAbort = value.next === undefined && namesOf(value.members).join() === members.join();
    return isMajority(members, passes) && (isAbort || isMajority(namesOf(epoch.next), passes));
  }

  #learn(epoch: RingEpoch): void {
    const { epoch: known, isVoter } = this.#state;
    if (known !== undefined && (epoch.ringId !== known.ringId || epoch.number <= known.number)) {
      return;
    }
    // A node that joins recovers too, so all members know the epoch before it votes.
    const stays = epoch.number === (known?.number ?? 0) + 1 && hasMember(epoch, this.#options.self);
    this.#update({ epoch, promised: undefined, accepted: undefined, isVoter: isVoter && stays });
    this.#request = this.#attempt = undefined;
    this.#proposeAtMs = this.#lostAtMs = Infinity;
  }

  #learnChosen(): void {
    for (const { accepted } of this.#instanceStates()) {
      if (accepted === undefined) continue;
      const hasVoted = (it: NodeState): boolean =>
        compareBallots(it.accepted?.ballot, accepted.ballot) === 0 &&
        compareBallots(it.promised, accepted.ballot) === 0;
      if (!this.#isQuorum(accepted.value, hasVoted)) continue;
      this.#learn(accepted.value);
      return;
    }
  }

  #recover(): void {
    const { epoch, isVoter } = this.#state;
    if (isVoter || epoch === undefined || !hasMember(epoch, this.#options.self)) return;
    if ([...membersOf(epoch)].some((it) => this.#inInstance(it) === undefined)) return;
    const states = this.#instanceStates();
    const recovered = { promised: highestPromise(states), accepted: highestAccepted(states) };
    this.#update({ ...recovered, isVoter: true });
  }

  #vote(): void {
    const states = this.#instanceStates();
    const promised = highestPromise(states);
    const accepted = highestAccepted(states);
    if (compareBallots(promised, this.#state.promised) > 0) this.#update({ promised });
    const isNew = compareBallots(accepted?.ballot, this.#state.accepted?.ballot) > 0;
    if (isNew && compareBallots(accepted?.ballot, promised) >= 0) this.#update({ accepted });
  }

  #acceptOwn(): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    const { ballot } = attempt;
    const hasPromised = (it: NodeState): boolean => compareBallots(it.promised, ballot) === 0;
    if (!hasPromised(this.#state)) return;
    const { value } = highestAccepted(this.#instanceStates().filter(hasPromised)) ?? attempt;
    if (!this.#isQuorum(value, hasPromised)) return;
    this.#update({ accepted: { ballot, value } });
    this.#attempt = undefined;
  }

  #propose(nowMs: number): void {
    if (nowMs >= (this.#request?.untilMs ?? Infinity)) this.#request = this.#attempt = undefined;
    const step = this.#nextStep(nowMs);
    const value = this.#request?.value ?? step ?? this.#state.accepted?.value;
    const pauseMs = (): number => ballotMs * this.#random.next();
    if (value === undefined || !this.#mayVote) this.#proposeAtMs = Infinity;
    else if (this.#proposeAtMs === Infinity) this.#proposeAtMs = nowMs + pauseMs();
    else if (nowMs >= this.#proposeAtMs) {
      this.#proposeAtMs = nowMs + ballotMs + pauseMs();
      // Without a quorum, ballots would only wear the disk.
      if (!this.#isQuorum(value, () => true)) return;
      const { self, incarnation } = this.#options;
      const round = (this.#state.promised?.round ?? 0) + 1;
      this.#attempt = { ballot: { round, proposer: `${self} ${String(incarnation)}` }, value };
      this.#update({ promised: this.#attempt.ballot });
    }
  }

  /** The epoch that finishes or aborts the change in progress, if it is time for one. */
  #nextStep(nowMs: number): RingEpoch | undefined {
    const { epoch } = this.#state;
    const isLost = namesOf(epoch?.next).some((it) => this.stateOf(it) === undefined);
    this.#lostAtMs = isLost ? Math.min(this.#lostAtMs, nowMs) : Infinity;
    const isOverdue = nowMs >= this.#lostAtMs + abortAfterMs;
    this.#abortAtMs = isOverdue ? Infinity : this.#lostAtMs + abortAfterMs;
    if (epoch?.next === undefined) return undefined;
    return isOverdue ? abortOf(epoch) : this.#stepTowards(epoch, namesOf(epoch.next));
  }

  #stepTowards(epoch: RingEpoch, desired: NodeId[]): RingEpoch | undefined {
    const step = nextMembership(
      { members: namesOf(epoch.members), next: epoch.next && namesOf(epoch.next) },
      { desired, isRunning: () => true, isInSync: (it) => this.isInSync(it) },
    );
    if (step === undefined) return undefined;
    const known = [...epoch.members, ...(epoch.next ?? [])];
    const memberOf = (name: NodeId) => known.find((it) => it.nodeId === name) ?? this.#member(name);
    return {
      ringId: epoch.ringId,
      number: epoch.number + 1,
      members: step.members.map(memberOf),
      ...(step.next && { next: step.next.map(memberOf) }),
    };
  }

  #member(nodeId: NodeId): Epoch["members"][number] {
    const zone = this.stateOf(nodeId)?.zone;
    return zone === undefined ? { nodeId } : { nodeId, zone };
  }

  #plan(change: RingChange): RingEpoch | ChangeRefusal {
    const { epoch, isVoter } = this.#state;
    if (change.type === "init") {
      const names = [...new Set(change.names)];
      if (epoch !== undefined) return refused("EXISTS", namesOf(epoch.members));
      const members = names.map((it) => this.#member(it));
      const first = { ringId: change.ringId, number: 1, members };
      return sizeRefusal(names) ?? this.#unreachable(names) ?? first;
    }
    if (epoch === undefined) return refused("NO_RING", []);
    const members = namesOf(epoch.members);
    const { type, name } = change;
    const planned = namesOf(epoch.next ?? epoch.members);
    const isAbort = planned.includes(name) !== members.includes(name);
    const isPlanned = planned.includes(name) === (type === "add");
    const isBusy = epoch.next !== undefined && (isPlanned || !isAbort);
    if (isBusy || this.#request !== undefined) return refused("CHANGING", []);
    if (isPlanned) return refused(type === "add" ? "ALREADY_MEMBER" : "NOT_A_MEMBER", [name]);
    const desired = type === "add" ? [...members, name] : members.filter((it) => it !== name);
    const absent = members.filter((it) => this.#inInstance(it)?.isVoter !== true);
    const lagging = desired.filter((it) => members.includes(it) && !this.isInSync(it));
    if (!this.#isQuorum(abortOf(epoch), (it) => it.isVoter)) return refused("NO_MAJORITY", absent);
    if (!isVoter) return refused("NOT_A_VOTER", members);
    if (isAbort) return abortOf(epoch);
    const refusal = sizeRefusal(desired) ?? this.#unreachable(type === "add" ? [name] : []);
    return refusal ?? this.#stepTowards(epoch, desired) ?? refused("NOT_IN_SYNC", lagging);
  }

  #unreachable(names: readonly NodeId[]): ChangeRefusal | undefined {
    const missing = names.filter((it) => this.stateOf(it) === undefined);
    if (missing.length > 0) return refused("UNREACHABLE", missing);
    const own = this.#state.epoch?.ringId;
    const foreign = names.filter((it) => (this.stateOf(it)?.epoch?.ringId ?? own) !== own);
    return foreign.length > 0 ? refused("OTHER_RING", foreign) : undefined;
  }
}

function refused(reason: ChangeRefusal["reason"], names: readonly NodeId[]): ChangeRefusal {
  return { reason, names };
}

/** The following epoch, with the members as they were before any change in progress. */
function abortOf({ ringId, number, members }: RingEpoch): RingEpoch {
  return { ringId, number: number + 1, members };
}

function sizeRefusal(names: readonly NodeId[]): ChangeRefusal | undefined {
  if (names.length < replicaCount) return refused("TOO_FEW", names);
  return names.length > maxMembers ? refused("TOO_MANY", names) : undefined;
}

function namesOf(members: Epoch["members"] = []): NodeId[] {
  return members.map(({ nodeId }) => nodeId);
}

/** Undefined is lower than any ballot. */
function compareBallots(one: Ballot | undefined, other: Ballot | undefined): number {
  const left = one?.proposer ?? "";
  const right = other?.proposer ?? "";
  return (one?.round ?? 0) - (other?.round ?? 0) || Number(left > right) - Number(left < right);
}

function highestPromise(states: readonly NodeState[]): Ballot | undefined {
  return states.toSorted((a, b) => compareBallots(b.promised, a.promised))[0]?.promised;
}

function highestAccepted(states: readonly NodeState[]): Proposal | undefined {
  const byBallot = (a: NodeState, b: NodeState): number =>
    compareBallots(b.accepted?.ballot, a.accepted?.ballot);
  return states.toSorted(byBallot)[0]?.accepted;
}
