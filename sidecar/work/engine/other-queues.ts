/**
 * What a pod does for the queues of other pods of the Demand: it keeps copies of them, and goes on
 * with one when its pod gives it away, or has ended without a word.
 */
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

/** Queues that went on here, and may be asked for again. */
const remembered = 100;
/** Items that are taken in at once: others have their turn in between. */
const itemsAtOnce = 1_000;
/** A copy and the queue together have at most so many times what one queue may hold. */
const mostQueues = 4;

const kept: CopyAnswer = { case: "kept", value: { $typeName: "spillway.queues.v1.Kept" } };
const refusedAs = (code: string): CopyAnswer => ({
  case: "refused",
  value: { $typeName: "spillway.queues.v1.Refused", code, detail: "" },
});
const refused = refusedAs("");
const takenOver = refusedAs("TAKEN_OVER");

/** What another pod asks. */
export interface PodAsked {
  readonly peer: WorkPeer;
  readonly call: number;
  readonly request: CopyRequest;
  /** The level of this process's memory alarm. */
  readonly memory: MemoryLevel;
}

/** How the own queue stands. */
interface OwnState {
  readonly isEnding: boolean;
  /** Whether it can take in another one. */
  readonly canTake: boolean;
  /** It is about to drop the items that another pod has. */
  readonly isDropping: boolean;
}

/** A queue that goes on here. */
interface TakenQueue {
  readonly owner: WorkPeer;
  /** Number of the copy that it goes on from. */
  readonly copy: number;
  /** None once they are here. */
  items: readonly GivenItem[];
  /** Calls by which its pod gave it, and that wait for an answer. None: the pod had ended. */
  calls: number[];
  /** Items that are here. */
  here: number;
  /** What running deliveries are called. */
  leases: MovedLease[];
}

/** See the head of the file. */
export class OtherQueues {
  readonly #queue: DemandQueue;
  readonly #self: WorkPeer;
  readonly #ask: AskPod;
  readonly #kept = new KeptQueues();
  readonly #taken = new Map<string, TakenQueue>();
  /** Of pods that have ended: what other pods have of their queues is asked first. */
  readonly #claims = new Map<string, { readonly owner: WorkPeer; readonly claim: Claim }>();
  /** Those whose items are not all here yet. */
  #arriving: TakenQueue[] = [];
  #pods: readonly OtherPod[] = [];

  constructor(queue: DemandQueue, self: WorkPeer, ask: AskPod) {
    this.#queue = queue;
    this.#self = self;
    this.#ask = ask;
  }

  /** Whether something is kept of a pod that can be reached, or is being taken in. */
  get isNeeded(): boolean {
    return this.#kept.isNeeded || this.#arriving.length > 0;
  }

  /** Whether items of a lost pod wait here in a copy, or are being taken in. */
  get hasOrphans(): boolean {
    return this.#arriving.length > 0 || this.#claims.size > 0 || this.lostPods().length > 0;
  }

  /** Whether a queue is being taken in, which takes several turns if it is large. */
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

  /** Pods that have a copy here, and have left the Demand or cannot be reached. */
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

  /** This process needs the memory itself. */
  drop(): void {
    this.#kept.drop();
  }

  /** A pod cannot ask any more. */
  podLost(nodeId: NodeId, nowMs: number): void {
    this.#kept.lost(nodeId, nowMs);
  }

  /** Other pods of the Demand. A newer start of one shows that the one before has ended. */
  usePods(pods: readonly OtherPod[], nowMs: number): void {
    this.#pods = pods;
    for (const { claim } of this.#claims.values()) claim.keepPods(this.nodeIds);
    const starts = new Map(pods.map(({ nodeId, incarnation = 0 }) => [nodeId, incarnation]));
    this.#claim(({ owner }) => (starts.get(owner.nodeId) ?? 0) > owner.incarnation, nowMs);
  }

  /** These pods have certainly ended. */
  podsEnded(nodeIds: readonly NodeId[], nowMs: number): void {
    this.#claim(
      ({ owner, lostAtMs }) => lostAtMs < Infinity && nodeIds.includes(owner.nodeId),
      nowMs,
    );
  }

  /** @returns whether it had asked that. */
  answered(call: number, answer: CopyAnswer | undefined, nowMs: number): boolean {
    return [...this.#claims.values()].some(({ claim }) => claim.answered(call, answer, nowMs));
  }

  /**
   * Goes on with queues: of pods that have ended, as far as nobody else has their items.
   * @returns effects only if the last items of a queue were taken in now.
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
    // Without `create`, which copies the list: a pod may ask thousands of times at once.
    return { case: "taken", value: { $typeName: "spillway.queues.v1.Taken", incarnation, leases } };
  }

  /**
   * Answers another pod.
   * @returns undefined: later, by `goOn`.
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
        // It lives: whoever said that it has ended was wrong.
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
        // It asks again. An answer now could leave an item with both pods, or with neither.
        if (this.#arriving.length > 0 || isDropping) return refused;
        return { case: "claimed", value: this.#claimed(request.value) };
      case "findReceipts":
        return { case: "receipts", value: this.#receipts(request.value) };
    }
  }

  /** Receipts of a producer in replicas that can be taken over, or are. Cost: a walk of them. */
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

  /** Begins to go on with queues of pods that have ended. */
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

  /** A pod that is ending gives its queue away. */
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
    // Other starts of the pod do not ask again.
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
