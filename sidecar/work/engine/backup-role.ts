import type {
  FindReceipts,
  Give,
  MovedLease,
  Receipts,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { MemoryLevel, NodeId } from "../../../runtime/pure/ports.ts";
import type { AdoptableItem } from "./adoption.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { ReplicaStore, incarnationKey } from "./replica-store.ts";
import type { HandOverResponse, HandOverRequest, HandOverEffect } from "./hand-over-events.ts";
import { type AddedTicket, addedTicketOf, receiptLimits } from "./receipts.ts";

/** How many takeovers are remembered, for a Give or Forget that comes later. */
const maxRememberedTakeovers = 100;
/** The number of items adopted in one tick, so that other work can run in between. */
const adoptionBatchSize = 1_000;
/** A replica and this pod's own queue together may hold this many times the limit of one queue. */
const capacityFactor = 4;

const acknowledged: HandOverResponse = {
  case: "kept",
  value: { $typeName: "spillway.queues.v1.Kept" },
};
const refusedAs = (code: string): HandOverResponse => ({
  case: "refused",
  value: { $typeName: "spillway.queues.v1.Refused", code, detail: "" },
});
const refused = refusedAs("");
const takenOver = refusedAs("TAKEN_OVER");

/** A request from another pod. */
export interface PodRequest {
  readonly peer: WorkPeer;
  readonly call: number;
  readonly request: HandOverRequest;
  /** The level of this process's memory alarm. */
  readonly memory: MemoryLevel;
}

/** The state of this pod's own queue. */
interface OwnState {
  readonly isStopping: boolean;
  /** Whether the queue can adopt another one. */
  readonly canAdopt: boolean;
  /** The queue is about to drop the items that another pod has. */
  readonly isDropping: boolean;
}

/** A queue that this pod has taken over, or is taking over. */
interface Takeover {
  readonly primary: WorkPeer;
  /** The number of the replica that was taken over. */
  readonly replicaNumber: number;
  /** Emptied once all items are adopted. */
  items: readonly AdoptableItem[];
  /** The Give calls that wait for a response. */
  calls: number[];
  /** How many of `items` have been adopted. */
  adopted: number;
  /** The old and new identifiers of the running leases. */
  leases: MovedLease[];
}

/**
 * This pod's role as the backup of stopping pods. It stores their replicas, and takes over the
 * queues that they give. hand-over-queue.ts explains the protocol.
 */
export class BackupRole {
  readonly #queue: DemandQueue;
  readonly #self: WorkPeer;
  readonly #replicas = new ReplicaStore();
  readonly #takeovers = new Map<string, Takeover>();
  /** The takeovers whose items are not all adopted yet. */
  readonly #adopting: Takeover[] = [];

  constructor(queue: DemandQueue, self: WorkPeer) {
    this.#queue = queue;
    this.#self = self;
  }

  /** Whether this pod holds the replica of a connected primary, or is adopting a queue. */
  get isNeeded(): boolean {
    return this.#replicas.isNeeded || this.#adopting.length > 0;
  }

  /** Whether a queue is being adopted, which takes several ticks if it is large. */
  get isAdopting(): boolean {
    return this.#adopting.length > 0;
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return [...this.#takeovers.values()].map(({ primary }) => primary);
  }

  get hasReplicas(): boolean {
    return this.#replicas.size > 0;
  }

  nextDeadlineMs(): number {
    return this.isAdopting ? 0 : this.#replicas.nextDeadlineMs();
  }

  expire(nowMs: number): void {
    this.#replicas.expire(nowMs);
  }

  /** Drops replicas, because this process needs the memory. */
  drop(): void {
    this.#replicas.drop();
  }

  /** Called when the connection from a primary is lost. */
  primaryLost(nodeId: NodeId, nowMs: number): void {
    this.#replicas.primaryLost(nodeId, nowMs);
  }

  /**
   * Adopts the next batch of items.
   * @returns the responses to Give, if this batch completed a takeover.
   */
  adoptBatch(nowMs: number): readonly HandOverEffect[] {
    const [takeover] = this.#adopting;
    if (takeover === undefined) return [];
    const { items, leases, calls } = takeover;
    const batch = items.slice(takeover.adopted, takeover.adopted + adoptionBatchSize);
    leases.push(...this.#queue.adopt(batch, nowMs));
    takeover.adopted += batch.length;
    if (takeover.adopted < items.length) return [];
    this.#adopting.shift();
    Object.assign(takeover, { calls: [], items: [], adopted: 0 });
    return calls.map((call) => ({
      type: "sendResponse",
      call,
      response: this.#takenResponse(takeover),
    }));
  }

  #takenResponse({ leases }: Takeover): HandOverResponse {
    const incarnation = BigInt(this.#self.incarnation);
    // Avoids `create`, which copies the list: a pod may send thousands of Gives at once.
    return { case: "taken", value: { $typeName: "spillway.queues.v1.Taken", incarnation, leases } };
  }

  /**
   * Handles a request from another pod.
   * @returns undefined if `adoptBatch` will respond later.
   */
  handleRequest(
    { peer, call, request, memory }: PodRequest,
    { isStopping, canAdopt, isDropping }: OwnState,
    nowMs: number,
  ): HandOverResponse | undefined {
    const needsCapacity = request.case === "records" || request.case === "give";
    if (needsCapacity && (memory === "critical" || this.#isFull(peer))) return refused;
    switch (request.case) {
      case "offer": {
        const isWilling = !isStopping && memory === "ok";
        const offered = { isWilling, runningMs: nowMs, isEnding: isStopping };
        return { case: "offered", value: { $typeName: "spillway.queues.v1.Offered", ...offered } };
      }
      case "records":
        return this.#replicas.apply(peer, request.value, nowMs) ? acknowledged : refused;
      case "forget":
        if (this.#isTakenOver(peer, request.value.copy)) return takenOver;
        this.#replicas.forget(peer, request.value);
        return acknowledged;
      case "give":
        return canAdopt ? this.#handleGive(peer, call, request.value) : refused;
      case "claim":
        // The pod will ask again. A response now could leave an item with both pods, or with
        // neither.
        if (this.#adopting.length > 0 || isDropping) return refused;
        return { case: "claimed", value: this.#claimed(request.value.tickets) };
      case "findReceipts":
        return { case: "receipts", value: this.#receipts(request.value) };
    }
  }

  /** A producer's receipts in the queues that are being adopted. Scans all of them. */
  arrivingReceipts(producerId: string): AddedTicket[] {
    return this.#adopting.flatMap(({ items }) =>
      items
        .filter(({ record }) => record.producerId === producerId)
        .map(({ record }) => addedTicketOf(record)),
    );
  }

  #receipts({ producerId, confirmedThrough }: FindReceipts): Receipts {
    const all = [...this.#queue.receiptsOf(producerId), ...this.arrivingReceipts(producerId)];
    const tickets = new Map(all.map(({ number, ticket }) => [number, ticket]));
    const $typeName = "spillway.queues.v1.Receipt";
    const receipts = [...tickets]
      .filter(([number]) => number > confirmedThrough)
      .sort(([one], [other]) => one - other)
      .slice(-receiptLimits.perProducer)
      .map(([number, ticket]) => ({ $typeName, number, ticket }) as const);
    return { $typeName: "spillway.queues.v1.Receipts", receipts };
  }

  #claimed(claimed: readonly string[]) {
    const tickets = claimed.filter((it) => this.#queue.adoptedSequence(it) !== undefined);
    return { $typeName: "spillway.queues.v1.Claimed", tickets } as const;
  }

  #isTakenOver(primary: WorkPeer, replicaNumber: number): boolean {
    return replicaNumber <= (this.#takeovers.get(incarnationKey(primary))?.replicaNumber ?? 0);
  }

  /** Handles Give, the request of a stopping primary to take over its queue. */
  #handleGive(primary: WorkPeer, call: number, give: Give): HandOverResponse | undefined {
    const before = this.#takeovers.get(incarnationKey(primary));
    if (before?.replicaNumber === give.copy) {
      if (before.adopted === before.items.length) return this.#takenResponse(before);
      before.calls.push(call);
      return undefined;
    }
    const items = this.#replicas.take(primary, give);
    if (items === undefined) return refused;
    // A planned hand-over is complete: the pod has issued no ticket that it does not account for.
    this.#queue.origins.add({ ...primary, sequence: Infinity });
    // Other incarnations of that pod will not repeat their Give.
    for (const it of this.#takeovers.values())
      if (it.primary.nodeId === primary.nodeId) it.leases = [];
    this.#startTakeover({
      primary,
      replicaNumber: give.copy,
      items,
      calls: [call],
      adopted: 0,
      leases: [],
    });
    return undefined;
  }

  #startTakeover(takeover: Takeover): void {
    const key = incarnationKey(takeover.primary);
    this.#adopting.push(takeover);
    this.#takeovers.delete(key);
    this.#takeovers.set(key, takeover);
    const [oldest = ""] = this.#takeovers.keys();
    if (this.#takeovers.size > maxRememberedTakeovers) this.#takeovers.delete(oldest);
  }

  /** Detached receipts have a limit of their own, however small the queue is. */
  #isFull(primary: WorkPeer): boolean {
    const { items, hasReceipts = false } = this.#replicas.get(primary) ?? {};
    const maxItems =
      capacityFactor * this.#queue.maxRetainedItems + (hasReceipts ? receiptLimits.perQueue : 0);
    return this.#queue.itemCount + (items?.size ?? 0) > maxItems;
  }
}
