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
 * failed in an earlier term may remain at one owner. So a write that fails ends the term.
 *
 * **Leases.** A *front* caches the sessions that its programs use (router.ts). The primary knows
 * the *holders* of each key, and invalidates them before it acknowledges a write (leases.ts). So
 * that a dead front cannot block writes, programs use an entry only while the front has a *lease*
 * from the pod that served it. Each response renews the lease for 1 s from the request.
 *
 * **Invariant.** While a program can use a cache entry, the pod that served it holds a majority of
 * the partition's votes, and no later write has been acknowledged. Leadership lasts 1.5 s from the
 * request for votes. A lease granted in that time may last 1 s longer, and a vote lasts 2.5 %
 * longer than the two together. A pod that stops leading recalls its entries before it renews
 * another lease. This assumes monotonic clocks that run within 1 % of true speed.
 *
 * **Failures.**
 * - A front dies or is cut off: writes of the keys that it holds wait for its lease, 1 s.
 * - A primary dies or is cut off: its entries are hidden when the leases end. The next owner takes
 *   over when the votes have expired, within 4 s. Calls wait meanwhile.
 * - A primary shuts down gracefully: it recalls its entries and releases its votes, which takes a
 *   few round trips.
 * - An owner restarts: with its old store it votes again one vote time later. A new store first
 *   copies records and terms from all other owners. sessions/ring/owner.ts explains both, and how a
 *   pod that has been replaced is kept out.
 * - Two owners lose power or their stores at once: the last writes may be lost, which is reported.
 * - A pod is overloaded: calls queue, or are refused without any effect. Primaries keep their
 *   terms.
 * - No majority is left: calls fail, and never say "not found".
 *
 * **Backends.** This describes a tier whose relief pods store the records (ring-backend.ts).
 * server-backend.ts explains the differences when a Valkey stores them.
 *
 * Sources: C. Gray, D. Cheriton, "Leases", 1989; J. Yin et al., "Volume Leases for Consistency in
 * Large-Scale Systems", 1999; M. Burrows, "The Chubby Lock Service", 2006.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  type RingResponse,
  type Epoch,
  Owner,
  type OwnerComponents,
  type OwnerEffect,
  type RingRequest,
  type View,
} from "../ring/index.ts";
import type { Backend, BackendRequest, ServerEffect, ServerInput } from "./backend.ts";
import {
  Election,
  type ElectionEffect,
  type ElectionStats,
  type ElectionMessage,
} from "./election.ts";
import { Subscribers } from "./events.ts";
import { type ChannelEffect, type LeaseStats, Leases } from "./leases.ts";
import type { CallResult, FrontMessage, KeyEvent } from "./messages.ts";
import {
  type Caller,
  Primary,
  type PrimaryOptions,
  type PrimarySettings,
  type PrimaryStats,
} from "./primary.ts";
import { RingBackend, type RingBackendOptions } from "./ring-backend.ts";
import { ServerBackend } from "./server-backend.ts";
import { heartbeatMs, serverCacheMs } from "./timing.ts";

/** Between relief pods. Messages may be lost, but none is delivered to a later process. */
export type PeerMessage =
  | { readonly type: "election"; readonly view: View; readonly message: ElectionMessage }
  /** `by` names the part of the requesting pod that gets the response. */
  | { readonly type: "request"; readonly by: RingPart; readonly request: RingRequest }
  | { readonly type: "response"; readonly by: RingPart; readonly response: RingResponse };

type RingPart = "owner" | "coordinator";

/** The inputs of a relief pod. */
export type ReliefInput =
  | { readonly type: "epoch"; readonly epoch: Epoch }
  | { readonly type: "settings"; readonly settings: PrimarySettings }
  | { readonly type: "peer"; readonly from: NodeId; readonly message: PeerMessage }
  | { readonly type: "opened" | "closed"; readonly channel: number }
  | { readonly type: "front"; readonly channel: number; readonly message: FrontMessage }
  | ServerInput
  /** The result of a `scan` effect. */
  | { readonly type: "scanned"; readonly caller: Caller; readonly result: CallResult }
  /** The response to `yield`. */
  | { readonly type: "resume" }
  /** Hands all partitions over. */
  | { readonly type: "stop" };

/** Carry these out in order, and only after the writes to the store have been committed. */
export type ReliefEffect =
  | ChannelEffect
  | ServerEffect
  /** A scan takes its own time, so the host carries it out. */
  | { readonly type: "scan"; readonly caller: Caller; readonly request: Uint8Array }
  /** Give `resume` behind all inputs that have arrived by now. */
  | { readonly type: "yield" }
  /** For this process. The subscribed fronts get it by `send`. */
  | KeyEvent
  | { readonly type: "peer"; readonly to: NodeId; readonly message: PeerMessage };

/** The initial state and the settings of a relief pod. */
export interface ReliefOptions
  extends OwnerComponents,
    PrimarySettings,
    Pick<PrimaryOptions, "epochMsOf" | "maxHeldKeys" | "sliceCalls">,
    Pick<RingBackendOptions, "knowsTime" | "isFullFor" | "disks"> {
  /** The partitions that are used, in ascending order. */
  readonly partitions: readonly number[];
  /** Whether an external server stores the records. `store` then stays empty. @default false */
  readonly hasServer?: boolean;
}

/** The statistics of a relief pod. */
export interface ReliefStats extends ElectionStats, LeaseStats, PrimaryStats {}

type Step = ElectionEffect | BackendRequest | ReliefEffect;

/** The owner, the election and the primary of one process, for one tier. */
export class ReliefEngine {
  readonly #self: NodeId;
  readonly #owner: Owner;
  readonly #backend: Backend;
  readonly #election: Election;
  readonly #leases: Leases;
  readonly #subscribers: Subscribers;
  readonly #primary: Primary;
  /** Pending effects of the parts. They are queued, so that no part is reentered. */
  #steps: Step[] = [];
  #view: View;
  #isStopping = false;

  constructor(options: ReliefOptions, nowMs: number) {
    const { self, partitions } = options;
    const emit = (step: Step): void => void this.#steps.push(step);
    this.#self = self;
    this.#owner = new Owner(options, nowMs);
    this.#view = this.#owner.view;
    const termFloor = (atMs: number): number => this.#backend.termFloor(atMs);
    this.#election = new Election({ self, owner: this.#owner, partitions, termFloor, emit });
    this.#leases = new Leases(emit);
    this.#subscribers = new Subscribers(this.#leases);
    this.#primary = new Primary({
      ...options,
      election: this.#election,
      leases: this.#leases,
      maxCacheMs: options.hasServer === true ? serverCacheMs : undefined,
      // A vote waits as long as a record does. An external store delays no vote, and may be far.
      slowMs: options.hasServer === true ? undefined : heartbeatMs,
      emit,
      onEvent: (event) => {
        emit(event);
        this.#subscribers.publish(event);
      },
    });
    const client = this.#primary;
    const endTerms = (atMs: number): void => this.#election.endTerms(atMs);
    const send = (to: NodeId, request: RingRequest): void =>
      emit({ type: "peer", to, message: { type: "request", by: "coordinator", request } });
    this.#backend =
      options.hasServer === true
        ? new ServerBackend({ ...options, client, endTerms, emit })
        : new RingBackend({
            ...options,
            client,
            owner: this.#owner,
            election: this.#election,
            endTerms,
            send,
          });
  }

  /** The newest epoch that this pod knows. */
  get epoch(): Epoch {
    return this.#owner.epoch;
  }

  /** Whether another pod has taken this one's place for good. It then serves nothing. */
  get isReplaced(): boolean {
    return this.#owner.isReplaced;
  }

  /** Whether the pod counts for majorities in its epoch, so that another one may be stopped. */
  isReady(nowMs: number): boolean {
    return !this.isReplaced && this.#owner.inSync && this.#election.isReady(nowMs);
  }

  /** The same, but without the partitions that it is only going to own. */
  isVoting(nowMs: number): boolean {
    return this.#election.isVoting(nowMs);
  }

  /** Whether it has been told to stop, and nobody depends on it as a primary any more. */
  get isStopped(): boolean {
    return this.#isStopping && this.#primary.isIdle && this.#leases.isConfirmed;
  }

  /** For scans, for reports, and for the deletion of records that other pods own now. */
  get owner(): Pick<
    Owner,
    "view" | "isInSync" | "hasDisowned" | "purgeDisowned" | "lossAtMs" | "repairedBeforeMs"
  > {
    return this.#owner;
  }

  /** @returns the term in which this pod is a partition's primary, or 0. */
  termOf(partition: number): number {
    return this.#election.termOf(partition);
  }

  stats(nowMs: number): ReliefStats {
    return { ...this.#election.stats(nowMs), ...this.#leases.stats, ...this.#primary.stats };
  }

  nextDeadlineMs(): number {
    return Math.min(
      this.#owner.nextDeadlineMs(),
      this.#backend.nextDeadlineMs(),
      this.#election.nextDeadlineMs(),
      this.#leases.nextDeadlineMs(),
      this.#primary.nextDeadlineMs(),
    );
  }

  advance(nowMs: number): readonly ReliefEffect[] {
    const effects = this.#endLapsedTerms(nowMs);
    this.#primary.advance(nowMs);
    this.#leases.advance(nowMs);
    this.#fromOwner(this.#owner.advance(nowMs), "owner", nowMs);
    this.#backend.advance(nowMs);
    return this.#run(effects, nowMs);
  }

  handle(input: ReliefInput, nowMs: number): readonly ReliefEffect[] {
    const effects = this.#endLapsedTerms(nowMs);
    switch (input.type) {
      case "epoch":
        this.#fromOwner(this.#owner.handle(input, nowMs), "owner", nowMs);
        break;
      case "settings":
        this.#primary.configure(input.settings);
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
      case "server":
      case "serverResponse":
        this.#backend.handle(input, nowMs);
        break;
      case "scanned":
        this.#respond(input.caller, input.result, nowMs);
        break;
      case "resume":
        this.#primary.resume(nowMs);
        break;
      case "stop":
        this.#isStopping = true;
        this.#leases.broadcast({ type: "leaving" });
        this.#election.stop(nowMs);
        // A front that confirms this has sent its last write, also to a pod that led nothing.
        this.#primary.resigned([], nowMs);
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
      else if (step.type === "load") this.#backend.load(step, nowMs);
      else if (step.type === "store") this.#backend.store(step, nowMs);
      else if (step.type === "elect") {
        const message = {
          type: "election",
          view: this.#owner.view,
          message: step.message,
        } as const;
        this.#steps.push({ type: "peer", to: step.to, message });
      } else if (step.type !== "peer") effects.push(step);
      else if (step.to === this.#self) this.#fromPeer(step.to, step.message, nowMs);
      // Its view names its successor's generation, so others would take it for that pod.
      else if (!this.isReplaced) effects.push(step);
    }
    this.#steps = [];
    return effects;
  }

  #fromFront(channel: number, message: FrontMessage, nowMs: number): void {
    if (message.type === "confirm") this.#leases.confirmed(channel, nowMs);
    else if (message.type === "goodbye") this.#leases.goodbye(channel, nowMs);
    else if (message.type === "subscribe") this.#subscribers.add(channel);
    else if (message.type === "unsubscribe") this.#subscribers.remove(channel);
    else {
      const { id, call, startWithinMs = Infinity, maxResponseBytes } = message;
      this.#subscribers.requested(channel);
      if (call === undefined)
        this.#leases.respond(channel, { type: "response", id }, undefined, nowMs);
      else if (call.type === "search") {
        const respond = (result: CallResult, atMs: number): void =>
          this.#respond({ channel, id }, result, atMs);
        this.#backend.search(call, respond, nowMs);
      } else if (call.type === "scan") {
        this.#steps.push({ type: "scan", caller: { channel, id }, request: call.request });
      } else {
        const startByMs = nowMs + startWithinMs;
        this.#primary.call({ channel, id, startByMs, maxResponseBytes }, call, nowMs);
      }
    }
  }

  #fromPeer(from: NodeId, message: PeerMessage, nowMs: number): void {
    if (message.type === "election") {
      const isCurrent = this.#owner.observe(from, message.view, nowMs);
      this.#followView(nowMs);
      this.#election.receive(from, message.message, isCurrent, nowMs);
    } else if (message.type === "request") {
      const input = { type: "request", from, request: message.request } as const;
      this.#fromOwner(this.#owner.handle(input, nowMs), message.by, nowMs);
    } else {
      const input = { type: "response", from, response: message.response } as const;
      // The owner learns from every view, because it may say that this pod has been replaced.
      this.#fromOwner(this.#owner.handle(input, nowMs), "owner", nowMs);
      if (message.by === "coordinator") this.#backend.handle(input, nowMs);
    }
  }

  /** @param by the part to which its responses go. */
  #fromOwner(effects: readonly OwnerEffect[], by: RingPart, nowMs: number): void {
    this.#followView(nowMs);
    for (const effect of effects) {
      if (effect.type === "request") {
        const message = { type: "request", by: "owner", request: effect.request } as const;
        this.#steps.push({ type: "peer", to: effect.to, message });
      } else {
        const message = { type: "response", by, response: effect.response } as const;
        this.#steps.push({ type: "peer", to: effect.to, message });
      }
    }
  }

  #followView(nowMs: number): void {
    const { view } = this.#owner;
    if (view === this.#view) return;
    this.#view = view;
    this.#backend.handle({ type: "view", view }, nowMs);
    this.#election.review(nowMs);
  }

  #respond({ channel, id }: Caller, result: CallResult, nowMs: number): void {
    this.#leases.respond(channel, { type: "response", id, result }, undefined, nowMs);
  }
}
