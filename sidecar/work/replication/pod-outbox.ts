/** The effects of a `QueuePod`'s tick: its messages, its requests for a term, and its replies. */
import type {
  Changes,
  Confirmed,
  PodMessage,
  Term as TermMessage,
} from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  type DemandPod,
  isSameMember,
  type Term,
  type TermRequest,
} from "../../terms/queue-term.ts";
import type { PodMessageKind, QueuePodEffect } from "./pod-events.ts";
import { confirmedMessage, termToMessage } from "./pod-messages.ts";
import type { PrimaryEffect } from "./primary.ts";

const probe = { case: "probe", value: { $typeName: "spillway.queues.v1.Probe" } } as const;
const alive = { case: "alive", value: { $typeName: "spillway.queues.v1.Alive" } } as const;
const restoring = {
  case: "restoring",
  value: { $typeName: "spillway.queues.v1.Restoring" },
} as const;

export class PodOutbox {
  readonly #self: NodeId;
  readonly #receiveOwn: (message: PodMessage, nowMs: number) => void;
  #effects: QueuePodEffect[] = [];
  #term: TermMessage | undefined;
  #lastRequest: TermRequest | undefined;

  /** @param receiveOwn takes the messages that the pod sends to itself. */
  constructor(self: NodeId, receiveOwn: (message: PodMessage, nowMs: number) => void) {
    this.#self = self;
    this.#receiveOwn = receiveOwn;
  }

  /** Whether a term was requested since the last `forgetRequest`. */
  get hasRequested(): boolean {
    return this.#lastRequest !== undefined;
  }

  /** Every later message carries this term. */
  setTerm(term: Term): void {
    this.#term = termToMessage(term);
  }

  push(effect: QueuePodEffect): void {
    this.#effects.push(effect);
  }

  /** @returns the effects since the last call. */
  take(): QueuePodEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  perform(effects: readonly PrimaryEffect[], nowMs: number): void {
    for (const effect of effects) {
      if (effect.type === "sendToPod") this.send(effect.to, effect.kind, nowMs);
      else this.#effects.push(effect);
    }
  }

  /** The primary's own adds take the same path as all others, but without a connection. */
  send(to: NodeId, kind: PodMessageKind, nowMs: number): void {
    const message = { $typeName: "spillway.queues.v1.PodMessage", term: this.#term, kind } as const;
    if (to === this.#self) this.#receiveOwn(message, nowMs);
    else this.#effects.push({ type: "sendToPod", to, message });
  }

  /** Tells a pod that this one is alive, and which term it knows. */
  sendAlive(to: NodeId, nowMs: number): void {
    this.send(to, alive, nowMs);
  }

  /** Tells a primary to try another pod. */
  decline(to: NodeId, changes: Changes, nowMs: number): void {
    const value = { ...nothingConfirmed(changes), isDeclined: true };
    this.send(to, { case: "confirmed", value }, nowMs);
  }

  /** Tells a primary to send its messages in flight again, with the requests that it left out. */
  askForRequests(to: NodeId, changes: Changes, nowMs: number): void {
    const value = { ...nothingConfirmed(changes), lacksRequest: true };
    this.send(to, { case: "confirmed", value }, nowMs);
  }

  /** Tells the backup that this pod is about to be its primary. */
  sendRestoring(to: NodeId, nowMs: number): void {
    this.send(to, restoring, nowMs);
  }

  /** Asks each other pod that has not ended for a sign of life. */
  probe(pods: Iterable<DemandPod>, nowMs: number): void {
    for (const { nodeId, state } of pods) {
      if (nodeId !== this.#self && state !== "ended") this.send(nodeId, probe, nowMs);
    }
  }

  /** Sends a request at once if it is new, and otherwise once after each `forgetRequest`. */
  request(request: TermRequest): void {
    const last = this.#lastRequest;
    const isRepeat =
      last?.after === request.after &&
      isSameMember(last.primary, request.primary) &&
      isSameMember(last.backup, request.backup);
    this.#lastRequest = request;
    if (!isRepeat) this.#effects.push({ type: "requestTerm", request });
  }

  forgetRequest(): void {
    this.#lastRequest = undefined;
  }

  /** Ends channels and calls that only a primary can serve. */
  turnAway(channels: Iterable<number>, calls: Iterable<number>): void {
    for (const channelId of channels) {
      this.#effects.push({ type: "closeChannel", channelId, reason: "the pod is not the primary" });
    }
    const detail = "This pod is not the Demand's primary any more. Repeat the request.";
    const refusal = { code: "QUEUE_AWAY", detail, retryAfterMs: 1_000 } as const;
    const reply = { kind: "refused", refusal } as const;
    for (const call of calls) this.#effects.push({ type: "reply", call, reply });
  }
}

function nothingConfirmed({ version, records }: Changes): Confirmed {
  return confirmedMessage(version?.primarySince ?? 0, records?.stream ?? 0, 0);
}
