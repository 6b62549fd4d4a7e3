import { create } from "@bufbuild/protobuf";
import {
  ClaimedSchema,
  type Claim as ClaimMessage,
  type FindReceipts,
  type Give,
  type MovedLease,
  type Receipts,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { MemoryLevel, NodeId } from "../../../runtime/pure/ports.ts";
import type { GivenItem } from "./adoption.ts";
import { Claim } from "./claim.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { type KeptQueue, KeptQueues, keyOf } from "./kept-queues.ts";
import type { AskPod, CopyAnswer, CopyRequest, LastingEffect, OtherPod } from "./lasting-events.ts";
import { type AddedTicket, addedTicketOf, isReceipt, receiptLimits } from "./receipts.ts";

/** How many takeovers are remembered, for repeated Gives, claims and fencing. */
const remembered = 100;
/** The number of items adopted in one tick, so that other work can run in between. */
const itemsAtOnce = 1_000;
/** A replica and this pod's own queue together may hold this many times the limit of one queue. */
const mostQueues = 4;

const kept: CopyAnswer = { case: "kept", value: { $typeName: "spillway.queues.v1.Kept" } };
const refusedAs = (code: string): CopyAnswer => ({
  case: "refused",
  value: { $typeName: "spillway.queues.v1.Refused", code, detail: "" },
});
const refused = refusedAs("");
const takenOver = refusedAs("TAKEN_OVER");

/** A request from another pod. */
export interface PodAsked {
  readonly peer: WorkPeer;
  readonly call: number;
  readonly request: CopyRequest;
  /** The level of this process's memory alarm. */
  readonly memory: MemoryLevel;
}

/** The state of this pod's own queue. */
interface OwnState {
  readonly isEnding: boolean;
  /** Whether the queue can adopt another one. */
  readonly canTake: boolean;
  /** The queue is about to drop the items that another pod has. */
  readonly isDropping: boolean;
}

/** A queue that this pod has taken over, or is taking over. */
interface TakenQueue {
  readonly owner: WorkPeer;
  /** The number of the replica that was taken over. */
  readonly copy: number;
  /** Emptied once all items are adopted. */
  items: readonly GivenItem[];
  /** The Give calls that wait for a response. Empty in a failover. */
  calls: number[];
  /** How many of `items` have been adopted. */
  here: number;
  /** The old and new identifiers of the running leases. */
  leases: MovedLease[];
}

/**
 * This pod's role as the backup of other pods of the Demand. It stores their replicas, and takes
 * over a queue in a hand-over or a failover. lasting-queue.ts explains the protocol.
 */
export class OtherQueues {
  readonly #queue: DemandQueue;
  readonly #self: WorkPeer;
  readonly #ask: AskPod;
  readonly #kept = new KeptQueues();
  readonly #taken = new Map<string, TakenQueue>();
  /** The failovers that are still asking the other pods which items they have. */
  readonly #claims = new Map<string, { readonly owner: WorkPeer; readonly claim: Claim }>();
  /** The takeovers whose items are not all adopted yet. */
  #arriving: TakenQueue[] = [];
  #pods: readonly OtherPod[] = [];

  constructor(queue: DemandQueue, self: WorkPeer, ask: AskPod) {
    this.#queue = queue;
    this.#self = self;
    this.#ask = ask;
  }

  /** Whether this pod holds the replica of a connected primary, or is adopting a queue. */
  get isNeeded(): boolean {
    return this.#kept.isNeeded || this.#arriving.length > 0;
  }

  /** Whether items of a lost pod are waiting in a replica here, or are being adopted. */
  get hasOrphans(): boolean {
    return this.#arriving.length > 0 || this.#claims.size > 0 || this.lostPods().length > 0;
  }

  /** Whether a queue is being adopted, which takes several ticks if it is large. */
  get isAdopting(): boolean {
    return this.#arriving.length > 0;
  }

  /** The other pods of the Demand. */
  get nodeIds(): readonly NodeId[] {
    return this.#pods.map(({ nodeId }) => nodeId);
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return [...this.#taken.values()].map(({ owner }) => owner);
  }

  get hasCopies(): boolean {
    return this.#kept.size > 0;
  }

  /** The pods that have a complete replica here, and have left the Demand or are unreachable. */
  lostPods(): readonly NodeId[] {
    const isLost = ({ owner, lostAtMs }: KeptQueue): boolean =>
      lostAtMs < Infinity || this.#pods.every(({ nodeId }) => nodeId !== owner.nodeId);
    const lost = this.#kept.whole().filter(isLost);
    return lost.map(({ owner }) => owner.nodeId);
  }

  nextDeadlineMs(): number {
    if (this.#arriving.length > 0) return 0;
    const claims = [...this.#claims.values()].map(({ claim }) => claim.nextDeadlineMs());
    return Math.min(this.#kept.nextDeadlineMs(), ...claims);
  }

  expire(nowMs: number): void {
    this.#kept.expire(nowMs);
  }

  /** Drops replicas, because this process needs the memory. */
  drop(): void {
    this.#kept.drop();
  }

  /** Called when the connection from a primary is lost. */
  podLost(nodeId: NodeId, nowMs: number): void {
    this.#kept.lost(nodeId, nowMs);
  }

  /**
   * Sets the other pods of the Demand. A newer incarnation proves that the previous one has ended.
   */
  usePods(pods: readonly OtherPod[], nowMs: number): void {
    this.#pods = pods;
    for (const { claim } of this.#claims.values()) claim.keepPods(this.nodeIds);
    const starts = new Map(pods.map(({ nodeId, incarnation = 0 }) => [nodeId, incarnation]));
    this.#claim(({ owner }) => (starts.get(owner.nodeId) ?? 0) > owner.incarnation, nowMs);
  }

  /** Starts the failover of those terminated pods that are also disconnected. */
  podsEnded(nodeIds: readonly NodeId[], nowMs: number): void {
    this.#claim(
      ({ owner, lostAtMs }) => lostAtMs < Infinity && nodeIds.includes(owner.nodeId),
      nowMs,
    );
  }

  /** @returns whether the call belongs to one of the claims. */
  answered(call: number, answer: CopyAnswer | undefined, nowMs: number): boolean {
    return [...this.#claims.values()].some(({ claim }) => claim.answered(call, answer, nowMs));
  }

  /**
   * Advances the claims, and adopts the next batch of items. A failover only adopts the items that
   * no other pod has.
   * @returns effects only if this batch completed a takeover.
   */
  goOn(nowMs: number): readonly LastingEffect[] {
    for (const [key, { owner, claim }] of this.#claims) {
      claim.ask(this.#ask, nowMs);
      if (!claim.isOver(nowMs)) continue;
      this.#claims.delete(key);
      const { wholeCopy: copy = 0 } = this.#kept.get(owner) ?? {};
      const items = this.#kept.take(owner);
      if (items === undefined || claim.isOlder) continue;
      const rest = items.filter(({ record }) => !claim.known.has(record.ticket));
      this.#take({ owner, copy, items: rest, calls: [], here: 0, leases: [] });
    }
    const [taken] = this.#arriving;
    return taken === undefined ? [] : this.#takeIn(taken, nowMs);
  }

  #takeIn(taken: TakenQueue, nowMs: number): readonly LastingEffect[] {
    const { owner, items, leases, calls } = taken;
    const some = items.slice(taken.here, taken.here + itemsAtOnce);
    leases.push(...this.#queue.adopt(some, nowMs));
    taken.here += some.length;
    if (taken.here < items.length) return [];
    this.#arriving.shift();
    Object.assign(taken, { calls: [], items: [], here: 0 });
    if (calls.length === 0) {
      const real = items.filter(({ record }) => !isReceipt(record));
      this.#queue.countRescued(real.filter(({ record }) => record.outcome === undefined).length);
      return [{ type: "tookOver", from: owner.nodeId, items: real.length }];
    }
    return calls.map((call) => ({ type: "answerPod", call, answer: this.#answerOf(taken) }));
  }

  #answerOf({ leases }: TakenQueue): CopyAnswer {
    const incarnation = BigInt(this.#self.incarnation);
    // Avoids `create`, which copies the list: a pod may send thousands of Gives at once.
    return { case: "taken", value: { $typeName: "spillway.queues.v1.Taken", incarnation, leases } };
  }

  /**
   * Handles a request from another pod.
   * @returns undefined if `advanceTakeovers` will respond later.
   */
  answer(
    { peer, call, request, memory }: PodAsked,
    { isEnding, canTake, isDropping }: OwnState,
    nowMs: number,
  ): CopyAnswer | undefined {
    const needsRoom = request.case === "records" || request.case === "give";
    if (needsRoom && (memory === "critical" || this.#isFull(peer))) return refused;
    switch (request.case) {
      case "offer": {
        const isWilling = !isEnding && memory === "ok";
        const said = { isWilling, runningMs: nowMs, isEnding };
        return { case: "offered", value: { $typeName: "spillway.queues.v1.Offered", ...said } };
      }
      case "records":
        if (this.#isTaken(peer, request.value.copy)) return takenOver;
        // The primary is alive after all, so cancel its failover.
        this.#claims.delete(keyOf(peer));
        this.#kept.keep(peer, request.value, nowMs);
        return kept;
      case "forget":
        if (this.#isTaken(peer, request.value.copy)) return takenOver;
        this.#kept.forget(peer, request.value);
        return kept;
      case "give":
        return canTake ? this.#give(peer, call, request.value) : refused;
      case "claim":
        // The pod will ask again. A response now could leave an item with both pods, or with
        // neither.
        if (this.#arriving.length > 0 || isDropping) return refused;
        return { case: "claimed", value: this.#claimed(request.value) };
      case "findReceipts":
        return { case: "receipts", value: this.#receipts(request.value) };
    }
  }

  /**
   * A producer's receipts in the replicas that are complete or being adopted. Scans all of them.
   */
  replicatedReceipts(producerId: string): AddedTicket[] {
    const replicas = [...this.#kept.whole(), ...this.#arriving];
    return replicas.flatMap(({ items }) =>
      [...items.values()]
        .filter(({ record }) => record.producerId === producerId)
        .map(({ record }) => addedTicketOf(record)),
    );
  }

  #receipts({ producerId, confirmedThrough }: FindReceipts): Receipts {
    const all = [...this.#queue.receiptsOf(producerId), ...this.replicatedReceipts(producerId)];
    const tickets = new Map(all.map(({ number, ticket }) => [number, ticket]));
    const $typeName = "spillway.queues.v1.Receipt";
    const receipts = [...tickets]
      .filter(([number]) => number > confirmedThrough)
      .sort(([one], [other]) => one - other)
      .slice(-receiptLimits.perProducer)
      .map(([number, ticket]) => ({ $typeName, number, ticket }) as const);
    return { $typeName: "spillway.queues.v1.Receipts", receipts };
  }

  /** Starts a claim for each complete replica whose primary has ended. */
  #claim(hasEnded: (queue: KeptQueue) => boolean, nowMs: number): void {
    for (const queue of this.#kept.whole().filter(hasEnded)) {
      const { owner, items, wholeCopy: copy } = queue;
      if (this.#claims.has(keyOf(owner))) continue;
      const tickets = [...items.values()].map(({ record }) => record.ticket);
      const others = this.#pods.filter(
        ({ nodeId, incarnation = 0 }) => nodeId !== owner.nodeId || incarnation > owner.incarnation,
      );
      const nodeIds = others.map(({ nodeId }) => nodeId);
      const claim = new Claim({ tickets, of: { ...owner, copy } }, nodeIds, nowMs);
      this.#claims.set(keyOf(owner), { owner, claim });
    }
  }

  #claimed({ nodeId, incarnation, copy, tickets }: ClaimMessage) {
    const owner = { nodeId, incarnation: Number(incarnation) };
    const laterCopy = this.#taken.get(keyOf(owner))?.copy ?? this.#kept.get(owner)?.wholeCopy ?? 0;
    return create(ClaimedSchema, {
      isOlder: nodeId !== "" && laterCopy > copy,
      tickets: tickets.filter((it) => this.#queue.adoptedAs(it) !== undefined),
    });
  }

  #isTaken(owner: WorkPeer, copy: number): boolean {
    return copy <= (this.#taken.get(keyOf(owner))?.copy ?? 0);
  }

  /** Handles Give, the request of a stopping primary to take over its queue. */
  #give(owner: WorkPeer, call: number, give: Give): CopyAnswer | undefined {
    const before = this.#taken.get(keyOf(owner));
    if (before?.copy === give.copy) {
      if (before.here === before.items.length) return this.#answerOf(before);
      before.calls.push(call);
      return undefined;
    }
    const items = this.#kept.take(owner, give);
    if (items === undefined) return refused;
    // A planned hand-over is complete: the pod has issued no ticket that it does not account for.
    this.#queue.origins.add({ ...owner, sequence: Infinity });
    // Other incarnations of that pod will not repeat their Give.
    for (const it of this.#taken.values()) if (it.owner.nodeId === owner.nodeId) it.leases = [];
    this.#take({ owner, copy: give.copy, items, calls: [call], here: 0, leases: [] });
    return undefined;
  }

  #take(taken: TakenQueue): void {
    const key = keyOf(taken.owner);
    this.#arriving.push(taken);
    this.#taken.delete(key);
    this.#taken.set(key, taken);
    const [oldest = ""] = this.#taken.keys();
    if (this.#taken.size > remembered) this.#taken.delete(oldest);
  }

  /** Detached receipts have a limit of their own, however small the queue is. */
  #isFull(owner: WorkPeer): boolean {
    const { items, hasReceipts = false } = this.#kept.get(owner) ?? {};
    const most = mostQueues * this.#queue.mostItems + (hasReceipts ? receiptLimits.perQueue : 0);
    return this.#queue.itemCount + (items?.size ?? 0) > most;
  }
}
