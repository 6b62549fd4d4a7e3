/**
 * The decisions of a relief pod in the protocol that makes shared sessions linearizable.
 *
 * **The problem.** A program reads a session from shared memory, without asking anybody. Yet no
 * read may return a value after a write that replaced it has been acknowledged, at any pod, and of
 * two conditional writes only one may win.
 *
 * **Primaries.** Keys are divided into partitions, and each partition has three *owners*. They
 * elect one of them as its *primary* for a *term* (election.ts). The primary carries out the calls
 * of a key one after the other (primary.ts). It writes a record to its own store, then to the other
 * owners, and needs a majority of those that are in sync. While members change, it needs a majority
 * of the old owners and one of the next.
 *
 * **Fencing.** Records are ordered by (term, version). An owner stores the highest term that it has
 * seen, and ignores reads and writes of lower ones. So the order of writes does not depend on
 * clocks. A record of the current term is served from the primary's own store. Any other is read
 * from a majority and written again under the current term before it is shown, because a write that
 * failed in an earlier term may lie at one owner. A write that fails ends the term for that reason.
 *
 * **Leases.** A *front* caches the sessions that its programs use (router.ts). The primary knows
 * the *holders* of each key, and invalidates them before it acknowledges a write (leases.ts). So
 * that a dead front cannot block writes, programs use an entry only while the front has a *lease*
 * from the pod that served it. Each response renews the lease for 1 s from the request.
 *
 * **Invariant.** While a program can use a cache entry, the pod that served it holds a majority of
 * the partition's votes, and no later write has been acknowledged. A lead lasts 1.5 s from the
 * request for votes, a lease that is granted in it 1 s longer, and a vote 2.5 % more than both. A
 * pod that stops leading recalls its entries before it renews another lease. This assumes monotonic
 * clocks that run within 1 % of true speed.
 *
 * **Failures.**
 * - A front dies or is cut off: writes of the keys that it holds wait for its lease, 1 s.
 * - A primary dies or is cut off: its entries are hidden when the leases end. The next owner takes
 *   over when the votes have expired, within 4 s. Calls wait meanwhile.
 * - A primary stops in order: it recalls its entries and releases its votes, which takes a few
 *   round trips.
 * - An owner restarts: it copies records and terms from the others, and votes one vote time later.
 * - No majority is left: calls fail, and never say "not found".
 *
 * Sources: C. Gray, D. Cheriton, "Leases", 1989; J. Yin et al., "Volume Leases for Consistency in
 * Large-Scale Systems", 1999; M. Burrows, "The Chubby Lock Service", 2006.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  type Answer,
  type CallOutcome,
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  type Epoch,
  joinFound,
  Owner,
  type OwnerComponents,
  type OwnerEffect,
  partitionOf,
  type Request,
  type View,
} from "../../ring/engine/index.ts";
import { Election, type ElectionEffect, type ElectionMessage } from "./election.ts";
import { type ChannelEffect, Leases } from "./leases.ts";
import type { CallResult, FrontMessage, SearchCall } from "./messages.ts";
import { type BackendRequest, type Caller, Primary, type PrimaryOptions } from "./primary.ts";

/** Between relief pods. Messages may be lost, but none is delivered to a later process. */
export type PeerMessage =
  | { readonly type: "election"; readonly view: View; readonly message: ElectionMessage }
  /** `by` names the part of the asking pod that gets the response. */
  | { readonly type: "request"; readonly by: RingPart; readonly request: Request }
  | { readonly type: "response"; readonly by: RingPart; readonly answer: Answer };

type RingPart = "owner" | "coordinator";

/** The inputs of a relief pod. */
export type ReliefInput =
  | { readonly type: "epoch"; readonly epoch: Epoch }
  | { readonly type: "peer"; readonly from: NodeId; readonly message: PeerMessage }
  | { readonly type: "opened" | "closed"; readonly channel: number }
  | { readonly type: "front"; readonly channel: number; readonly message: FrontMessage }
  /** Hands all partitions over. */
  | { readonly type: "stop" };

/** Carry these out in order, and only after the writes to the store have been committed. */
export type ReliefEffect =
  | ChannelEffect
  | { readonly type: "peer"; readonly to: NodeId; readonly message: PeerMessage };

/** The initial state and the settings of a relief pod. */
export interface ReliefOptions
  extends OwnerComponents,
    Pick<PrimaryOptions, "life" | "epochMsOf" | "maxHeldKeys"> {
  /** The partitions that are used, in ascending order. */
  readonly partitions: readonly number[];
}

type Step = ElectionEffect | BackendRequest | ReliefEffect;

/** The owner, the election and the primary of one process, for one tier. */
export class ReliefEngine {
  readonly #self: NodeId;
  readonly #store: ReliefOptions["store"];
  readonly #owner: Owner;
  readonly #coordinator: Coordinator;
  readonly #election: Election;
  readonly #leases: Leases;
  readonly #primary: Primary;
  /** Pending effects of the parts. They are queued, so that no part is reentered. */
  #steps: Step[] = [];
  readonly #quorumCalls = new Map<number, (outcome: CallOutcome, nowMs: number) => void>();
  #lastQuorumCall = 0;
  #epoch: Epoch;
  #isStopping = false;

  constructor(options: ReliefOptions, nowMs: number) {
    const { self, epoch, partitions } = options;
    const emit = (step: Step): void => void this.#steps.push(step);
    this.#self = self;
    this.#store = options.store;
    this.#epoch = epoch;
    this.#owner = new Owner(options, nowMs);
    this.#coordinator = new Coordinator(epoch);
    this.#election = new Election({ self, owner: this.#owner, partitions, emit });
    this.#leases = new Leases(emit);
    this.#primary = new Primary({
      ...options,
      election: this.#election,
      leases: this.#leases,
      emit,
    });
  }

  /** The newest epoch that this pod knows. */
  get epoch(): Epoch {
    return this.#epoch;
  }

  /** Whether the pod counts for majorities in its epoch, so that another one may be stopped. */
  isReady(nowMs: number): boolean {
    return this.#owner.inSync && this.#election.isReady(nowMs);
  }

  /** @returns the term in which this pod is a partition's primary, or 0. */
  termOf(partition: number): number {
    return this.#election.termOf(partition);
  }

  nextDeadlineMs(): number {
    const parts = [this.#owner, this.#coordinator, this.#election, this.#leases];
    return Math.min(...parts.map((part) => part.nextDeadlineMs()));
  }

  advance(nowMs: number): readonly ReliefEffect[] {
    const effects = this.#endLapsedTerms(nowMs);
    this.#leases.advance(nowMs);
    this.#fromOwner(this.#owner.advance(nowMs), "owner", nowMs);
    this.#fromCoordinator(this.#coordinator.advance(nowMs), nowMs);
    return this.#run(effects, nowMs);
  }

  handle(input: ReliefInput, nowMs: number): readonly ReliefEffect[] {
    const effects = this.#endLapsedTerms(nowMs);
    switch (input.type) {
      case "epoch":
        this.#fromOwner(this.#owner.handle(input, nowMs), "owner", nowMs);
        break;
      case "peer":
        this.#fromPeer(input.from, input.message, nowMs);
        break;
      case "opened":
        this.#leases.open(input.channel, nowMs);
        if (!this.#isStopping) break;
        this.#steps.push({ type: "send", channel: input.channel, message: { type: "leaving" } });
        break;
      case "closed":
        this.#leases.closed(input.channel);
        break;
      case "front":
        this.#fromFront(input.channel, input.message, nowMs);
        break;
      case "stop":
        this.#isStopping = true;
        this.#leases.broadcast({ type: "leaving" });
        this.#election.stop(nowMs);
    }
    return this.#run(effects, nowMs);
  }

  /** The recall of a lapsed term must be sent before any response renews a lease. */
  #endLapsedTerms(nowMs: number): ReliefEffect[] {
    this.#election.advance(nowMs);
    return this.#run([], nowMs);
  }

  #run(effects: ReliefEffect[], nowMs: number): ReliefEffect[] {
    // Steps are added while this runs.
    for (const step of this.#steps) {
      if (step.type === "resigned") this.#primary.resigned(step.partitions, nowMs);
      else if (step.type === "load") this.#load(step, nowMs);
      else if (step.type === "store") this.#storeRecord(step, nowMs);
      else if (step.type === "elect") {
        const message = {
          type: "election",
          view: this.#owner.view,
          message: step.message,
        } as const;
        effects.push({ type: "peer", to: step.to, message });
      } else if (step.type === "peer" && step.to === this.#self) {
        this.#fromPeer(step.to, step.message, nowMs);
      } else effects.push(step);
    }
    this.#steps = [];
    return effects;
  }

  #fromFront(channel: number, message: FrontMessage, nowMs: number): void {
    if (message.type === "confirm") this.#leases.confirmed(channel, nowMs);
    else if (message.type === "goodbye") this.#leases.goodbye(channel, nowMs);
    else {
      const { id, call } = message;
      if (call === undefined)
        this.#leases.respond(channel, { type: "response", id }, undefined, nowMs);
      else if (call.type === "search") this.#search({ channel, id }, call, nowMs);
      else this.#primary.call({ channel, id }, call, nowMs);
    }
  }

  #fromPeer(from: NodeId, message: PeerMessage, nowMs: number): void {
    if (message.type === "election") {
      const isCurrent = this.#owner.observe(message.view, nowMs);
      this.#followEpoch(nowMs);
      this.#election.receive(from, message.message, isCurrent, nowMs);
    } else if (message.type === "request") {
      const input = { type: "request", from, request: message.request } as const;
      this.#fromOwner(this.#owner.handle(input, nowMs), message.by, nowMs);
    } else {
      const input = { type: "answer", from, answer: message.answer } as const;
      if (message.by === "owner") this.#fromOwner(this.#owner.handle(input, nowMs), "owner", nowMs);
      else this.#fromCoordinator(this.#coordinator.handle(input, nowMs), nowMs);
    }
  }

  /** @param by the part to which its responses go. */
  #fromOwner(effects: readonly OwnerEffect[], by: RingPart, nowMs: number): void {
    this.#followEpoch(nowMs);
    for (const effect of effects) {
      if (effect.type === "ask") {
        const message = { type: "request", by: "owner", request: effect.request } as const;
        this.#steps.push({ type: "peer", to: effect.to, message });
      } else {
        const message = { type: "response", by, answer: effect.answer } as const;
        this.#steps.push({ type: "peer", to: effect.to, message });
      }
    }
  }

  #followEpoch(nowMs: number): void {
    const { epoch } = this.#owner;
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#coordinator.handle({ type: "epoch", epoch }, nowMs);
    this.#election.review(nowMs);
  }

  #fromCoordinator(effects: readonly CoordinatorEffect[], nowMs: number): void {
    for (const effect of effects) {
      if (effect.type === "ask") {
        const message = { type: "request", by: "coordinator", request: effect.request } as const;
        this.#steps.push({ type: "peer", to: effect.to, message });
      } else {
        this.#quorumCalls.get(effect.call)?.(effect.outcome, nowMs);
        this.#quorumCalls.delete(effect.call);
      }
    }
  }

  #askQuorum(
    inputOf: (call: number) => CoordinatorInput,
    onOutcome: (outcome: CallOutcome, nowMs: number) => void,
    nowMs: number,
  ): void {
    this.#lastQuorumCall += 1;
    this.#quorumCalls.set(this.#lastQuorumCall, onOutcome);
    this.#fromCoordinator(this.#coordinator.handle(inputOf(this.#lastQuorumCall), nowMs), nowMs);
  }

  #load({ key, term }: Extract<BackendRequest, { type: "load" }>, nowMs: number): void {
    const record = this.#store.get(key);
    if (record?.term === term) {
      this.#primary.loaded(key, { record }, nowMs);
      return;
    }
    this.#askQuorum(
      (call) => ({ type: "read", call, key, term }),
      (outcome, atMs) =>
        this.#primary.loaded(key, outcome.type === "found" ? outcome : undefined, atMs),
      nowMs,
    );
  }

  #storeRecord({ entry, term }: Extract<BackendRequest, { type: "store" }>, nowMs: number): void {
    const [key] = entry;
    const before = this.#store.get(key);
    if (Math.max(this.#owner.termOf(partitionOf(key)), before?.term ?? 0) > term) {
      this.#primary.stored(key, false, nowMs);
      return;
    }
    // The other owners alone must not make a majority: reads are served from this pod's store.
    this.#store.put(entry, before);
    this.#askQuorum(
      (call) => ({ type: "write", call, entry, term }),
      (outcome, atMs) => this.#primary.stored(key, outcome.type === "written", atMs),
      nowMs,
    );
  }

  /** Asks a majority of each set of owners. The primary of each key then decides about it. */
  #search({ channel, id }: Caller, { tag, after }: SearchCall, nowMs: number): void {
    const { epoch, groups } = this.#coordinator;
    const outcomes: CallOutcome[] = [];
    const onOutcome = (outcome: CallOutcome, atMs: number): void => {
      if (outcomes.push(outcome) < groups.length) return;
      const found = outcomes.filter((it) => it.type === "searched");
      const { entries, isWhole } = joinFound(found);
      const keys = entries.map(([key]) => key);
      // In another epoch the partitions are grouped in another way.
      const result: CallResult =
        found.length === groups.length && this.#coordinator.epoch === epoch
          ? { type: "keys", keys, next: isWhole ? undefined : keys.at(-1) }
          : { type: "moved" };
      this.#leases.respond(channel, { type: "response", id, result }, undefined, atMs);
    };
    for (const [partition = 0] of groups) {
      this.#askQuorum(
        (call) => ({ type: "search", call, tag, partition, after }),
        onOutcome,
        nowMs,
      );
    }
  }
}
