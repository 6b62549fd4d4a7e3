/**
 * Finds out whether a repeated add has an item at another pod.
 *
 * A program stays with its sidecar. If that restarts, the queue that accepted the first add may be
 * handed over. So a repeat without a receipt here (receipts.ts) is not yet known to be new.
 *
 * No lookup is needed if this incarnation has seen an original add of the producer with the same or
 * a lower number. Numbers only grow, so the first add can only have come here.
 *
 * Otherwise the repeat is held, and so is every later add of its producer, to preserve their order.
 * All other pods are asked for the producer's unconfirmed receipts. They respond at once, from
 * their queue and from the queues that they are adopting. The receipts are stored
 * here. Only earlier incarnations can have made them, so the set is final: one lookup serves all
 * repeats of the producer, and usually takes one request to each pod.
 *
 * Held adds are released in order. A repeat is released in one of three ways:
 * - Its receipt has arrived. It gets the first ticket.
 * - Every pod has responded in the same round, and the list of pods is complete. The first add was
 *   lost or never arrived, and the repeat is an ordinary add. If a pod fails to respond, all are
 *   asked again, because its queue may have moved to one that had responded before.
 * - After 20 s it is refused with `QUEUE_AWAY`, because the item may exist.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { RecentMap } from "../../../runtime/pure/recent-map.ts";
import type { AddOrigin, DemandInput } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { validateOrigin } from "./item-validation.ts";
import type { SendRequest, HandOverResponse } from "./hand-over-events.ts";
import type { AddedTicket } from "./receipts.ts";
import type { WorkRefusal } from "./refusal.ts";

/** How long a lookup may take, and the pause between its rounds. */
const timeoutMs = 20_000;
const retryMs = 500;

/** The capacity of `#localFrom`. An evicted producer needs a lookup at its next repeat. */
const maxProducers = 1_000;

const mayExist: WorkRefusal = {
  code: "QUEUE_AWAY",
  detail:
    "This add was first sent before the sidecar restarted. Its item may exist at another pod of " +
    `the Demand, and not all of them have responded for ${timeoutMs / 1_000} s. If you add it ` +
    "again, it may be done twice. If this lasts, run `spillway status`.",
  retryAfterMs: 1_000,
};

/** The other pods of a Demand, as this one knows them now. */
export interface KnownPods {
  readonly present: readonly NodeId[];
  /** False if there may be other pods that cannot be asked. */
  readonly isComplete: boolean;
}

type Add = Extract<DemandInput, { readonly type: "add" }>;

export interface RepeatLookupsComponents {
  readonly queue: Pick<DemandQueue, "findAdd" | "storeReceipts">;
  readonly sendRequest: SendRequest;
  readonly pods: () => KnownPods;
  /** Receipts of a producer in the replicas that this pod is adopting. */
  readonly inReplicas: (producerId: string) => readonly AddedTicket[];
  /** Passes on an input that was held. */
  readonly release: (input: DemandInput, nowMs: number) => void;
}

interface HeldAdd {
  readonly add: Add;
  readonly origin: AddOrigin;
  /** Its caller has gone. It is still added if a later add is, so that their order holds. */
  isAbandoned: boolean;
}

interface Lookup {
  readonly producerId: string;
  readonly confirmedThrough: number;
  readonly untilMs: number;
  readonly held: HeldAdd[];
  /** The requests of this round that are in flight, by call. */
  readonly inFlight: Map<number, NodeId>;
  readonly responded: Set<NodeId>;
  /** The round proves nothing: a pod has not responded, or could not be asked. */
  hasGap: boolean;
  /** When the next round may begin. */
  nextRoundAtMs: number;
}

/** The lookups of one queue, at most one for each producer. */
export class RepeatLookups {
  readonly #components: RepeatLookupsComponents;
  /** By producer: from this number on, an add that has no receipt here has none anywhere. */
  readonly #localFrom = new RecentMap<string, number>(maxProducers);
  readonly #lookups = new Map<string, Lookup>();

  constructor(components: RepeatLookupsComponents) {
    this.#components = components;
  }

  /** @returns whether the add is held. `advance` releases it. */
  hold(add: Add, nowMs: number): boolean {
    const { origin } = add.options;
    if (origin === undefined || validateOrigin(origin) !== undefined) return false;
    const { producerId, number, confirmedThrough } = origin;
    if (!origin.isRepeat && !this.#localFrom.has(producerId)) {
      this.#localFrom.set(producerId, number);
    }
    let lookup = this.#lookups.get(producerId);
    if (lookup === undefined) {
      if (this.#isDecided(origin)) return false;
      lookup = {
        producerId,
        confirmedThrough,
        untilMs: nowMs + timeoutMs,
        held: [],
        inFlight: new Map(),
        responded: new Set<NodeId>(),
        hasGap: false,
        nextRoundAtMs: nowMs,
      };
      this.#lookups.set(producerId, lookup);
    }
    const { held } = lookup;
    const index = held.findIndex((it) => it.isAbandoned && it.origin.number === number);
    held[index === -1 ? held.length : index] = { add, origin, isAbandoned: false };
    return true;
  }

  /** Called when the caller of an add has gone. */
  abandon(call: number): void {
    for (const { held } of this.#lookups.values()) {
      const found = held.find(({ add }) => add.call === call);
      if (found !== undefined) found.isAbandoned = true;
      while (held.at(-1)?.isAbandoned === true) held.pop();
    }
  }

  /** @returns whether the call belongs to a lookup. */
  handleResponse(call: number, response: HandOverResponse | undefined, nowMs: number): boolean {
    for (const lookup of this.#lookups.values()) {
      const nodeId = lookup.inFlight.get(call);
      if (nodeId === undefined) continue;
      lookup.inFlight.delete(call);
      if (response?.case === "receipts") {
        lookup.responded.add(nodeId);
        this.#components.queue.storeReceipts(lookup.producerId, response.value.receipts, nowMs);
      } else lookup.hasGap = true;
      return true;
    }
    return false;
  }

  nextDeadlineMs(): number {
    let deadlineMs = Infinity;
    for (const { untilMs, inFlight, nextRoundAtMs } of this.#lookups.values()) {
      deadlineMs = Math.min(deadlineMs, untilMs, inFlight.size === 0 ? nextRoundAtMs : Infinity);
    }
    return deadlineMs;
  }

  /** Sends the requests that are due, and releases the adds that are decided. */
  advance(nowMs: number): void {
    if (this.#lookups.size === 0) return;
    for (const lookup of this.#lookups.values()) {
      if (lookup.inFlight.size === 0) this.#nextRound(lookup, nowMs);
      this.#release(lookup, nowMs);
      if (lookup.held.length === 0) this.#lookups.delete(lookup.producerId);
    }
  }

  #isDecided(origin: AddOrigin): boolean {
    return (
      !origin.isRepeat ||
      origin.number >= (this.#localFrom.get(origin.producerId) ?? Infinity) ||
      this.#components.queue.findAdd(origin) !== undefined
    );
  }

  /** No request is in flight: ends the lookup if the last round was complete, or begins another. */
  #nextRound(lookup: Lookup, nowMs: number): void {
    const { producerId, confirmedThrough, inFlight, responded } = lookup;
    if (responded.size === 0 && nowMs < lookup.nextRoundAtMs) return;
    const { queue, sendRequest, pods, inReplicas } = this.#components;
    // Read after the responses: a queue may have moved here during the round.
    const replicated = inReplicas(producerId).filter(({ number }) => number > confirmedThrough);
    queue.storeReceipts(producerId, replicated, nowMs);
    const { present, isComplete } = pods();
    const isFinished =
      !lookup.hasGap && isComplete && present.every((nodeId) => responded.has(nodeId));
    responded.clear();
    if (isFinished) this.#localFrom.set(producerId, 0);
    if (isFinished || nowMs < lookup.nextRoundAtMs) return;
    lookup.nextRoundAtMs = nowMs + retryMs;
    lookup.hasGap = !isComplete;
    const $typeName = "spillway.queues.v1.FindReceipts";
    const value = { $typeName, producerId, confirmedThrough } as const;
    for (const to of present) inFlight.set(sendRequest(to, { case: "findReceipts", value }), to);
  }

  #release({ held, untilMs }: Lookup, nowMs: number): void {
    const { release } = this.#components;
    const undecided = nowMs < untilMs ? held.findIndex((it) => !this.#isDecided(it.origin)) : -1;
    for (const it of held.splice(0, undecided === -1 ? Infinity : undecided)) {
      release(this.#isDecided(it.origin) ? it.add : { ...it.add, refusal: mayExist }, nowMs);
      if (it.isAbandoned) release({ type: "addCancelled", call: it.add.call }, nowMs);
    }
  }
}
