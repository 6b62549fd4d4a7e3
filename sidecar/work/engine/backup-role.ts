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
import type { AdoptableItem } from "./adoption.ts";
import { Claim } from "./claim.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { type Replica, ReplicaStore, incarnationKey } from "./replica-store.ts";
import type {
  SendRequest,
  ReplicationResponse,
  ReplicationRequest,
  ReplicatedQueueEffect,
  OtherPod,
} from "./replication-events.ts";
import { type AddedTicket, addedTicketOf, isReceipt, receiptLimits } from "./receipts.ts";
import { isStateRecord } from "./state-records.ts";

/** How many takeovers are remembered, for repeated Gives, claims and fencing. */
const maxRememberedTakeovers = 100;
/** The number of items adopted in one tick, so that other work can run in between. */
const adoptionBatchSize = 1_000;
/** A replica and this pod's own queue together may hold this many times the limit of one queue. */
const capacityFactor = 4;

const acknowledged: ReplicationResponse = {
  case: "kept",
  value: { $typeName: "spillway.queues.v1.Kept" },
};
const refusedAs = (code: string): ReplicationResponse => ({
  case: "refused",
  value: { $typeName: "spillway.queues.v1.Refused", code, detail: "" },
});
const refused = refusedAs("");
const takenOver = refusedAs("TAKEN_OVER");

/** A request from another pod. */
export interface PodRequest {
  readonly peer: WorkPeer;
  readonly call: number;
  readonly request: ReplicationRequest;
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
  /** The Give calls that wait for a response. Empty in a failover. */
  calls: number[];
  /** How many of `items` have been adopted. */
  adopted: number;
  /** The old and new identifiers of the running leases. */
  leases: MovedLease[];
}

/**
 * This pod's role as the backup of other pods of the Demand. It stores their replicas, and takes
 * over a queue in a hand-over or a failover. replicated-queue.ts explains the protocol.
 */
export class BackupRole {
  readonly #queue: DemandQueue;
  readonly #self: WorkPeer;
  readonly #sendRequest: SendRequest;
  readonly #replicas = new ReplicaStore();
  readonly #takeovers = new Map<string, Takeover>();
  /** The failovers that are still asking the other pods which items they have. */
  readonly #claims = new Map<string, { readonly primary: WorkPeer; readonly claim: Claim }>();
  /** The takeovers whose items are not all adopted yet. */
  #adopting: Takeover[] = [];
  #pods: readonly OtherPod[] = [];

  constructor(queue: DemandQueue, self: WorkPeer, sendRequest: SendRequest) {
    this.#queue = queue;
    this.#self = self;
    this.#sendRequest = sendRequest;
  }

  /** Whether this pod holds the replica of a connected primary, or is adopting a queue. */
  get isNeeded(): boolean {
    return this.#replicas.isNeeded || this.#adopting.length > 0;
  }

  /** Whether items of a lost pod are waiting in a replica here, or are being adopted. */
  get hasOrphans(): boolean {
    return this.#adopting.length > 0 || this.#claims.size > 0 || this.lostPods().length > 0;
  }

  /** Whether a queue is being adopted, which takes several ticks if it is large. */
  get isAdopting(): boolean {
    return this.#adopting.length > 0;
  }

  /** The other pods of the Demand. */
  get nodeIds(): readonly NodeId[] {
    return this.#pods.map(({ nodeId }) => nodeId);
  }

  /** The sidecars whose queues were taken over, the latest last. */
  get predecessors(): readonly WorkPeer[] {
    return [...this.#takeovers.values()].map(({ primary }) => primary);
  }

  get hasReplicas(): boolean {
    return this.#replicas.size > 0;
  }

  /** The pods that have a complete replica here, and have left the Demand or are unreachable. */
  lostPods(): readonly NodeId[] {
    const isLost = ({ primary, lostAtMs }: Replica): boolean =>
      lostAtMs < Infinity || this.#pods.every(({ nodeId }) => nodeId !== primary.nodeId);
    const lost = this.#replicas.complete().filter(isLost);
    return lost.map(({ primary }) => primary.nodeId);
  }

  nextDeadlineMs(): number {
    if (this.#adopting.length > 0) return 0;
    const claims = [...this.#claims.values()].map(({ claim }) => claim.nextDeadlineMs());
    return Math.min(this.#replicas.nextDeadlineMs(), ...claims);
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
   * Sets the other pods of the Demand. A newer incarnation proves that the previous one has ended.
   */
  setPods(pods: readonly OtherPod[], nowMs: number): void {
    this.#pods = pods;
    for (const { claim } of this.#claims.values()) claim.retainPods(this.nodeIds);
    const incarnations = new Map(pods.map(({ nodeId, incarnation = 0 }) => [nodeId, incarnation]));
    this.#startFailovers(
      ({ primary }) => (incarnations.get(primary.nodeId) ?? 0) > primary.incarnation,
      nowMs,
    );
  }

  /** Starts the failover of those terminated pods that are also disconnected. */
  podsEnded(nodeIds: readonly NodeId[], nowMs: number): void {
    this.#startFailovers(
      ({ primary, lostAtMs }) => lostAtMs < Infinity && nodeIds.includes(primary.nodeId),
      nowMs,
    );
  }

  /** @returns whether the call belongs to one of the claims. */
  handleResponse(call: number, response: ReplicationResponse | undefined, nowMs: number): boolean {
    return [...this.#claims.values()].some(({ claim }) =>
      claim.handleResponse(call, response, nowMs),
    );
  }

  /**
   * Advances the claims, and adopts the next batch of items. A failover only adopts the items that
   * no other pod has.
   * @returns effects only if this batch completed a takeover.
   */
  advanceTakeovers(nowMs: number): readonly ReplicatedQueueEffect[] {
    for (const [key, { primary, claim }] of this.#claims) {
      claim.flush(this.#sendRequest, nowMs);
      if (!claim.isFinished(nowMs)) continue;
      this.#claims.delete(key);
      const { completeNumber: replicaNumber = 0 } = this.#replicas.get(primary) ?? {};
      const items = this.#replicas.take(primary);
      if (items === undefined || claim.isSuperseded) continue;
      const unclaimed = items.filter(({ record }) => !claim.heldElsewhere.has(record.ticket));
      this.#startTakeover({
        primary,
        replicaNumber,
        items: unclaimed,
        calls: [],
        adopted: 0,
        leases: [],
      });
    }
    const [takeover] = this.#adopting;
    return takeover === undefined ? [] : this.#adoptBatch(takeover, nowMs);
  }

  #adoptBatch(takeover: Takeover, nowMs: number): readonly ReplicatedQueueEffect[] {
    const { primary, items, leases, calls } = takeover;
    const batch = items.slice(takeover.adopted, takeover.adopted + adoptionBatchSize);
    leases.push(...this.#queue.adopt(batch, nowMs));
    takeover.adopted += batch.length;
    if (takeover.adopted < items.length) return [];
    this.#adopting.shift();
    Object.assign(takeover, { calls: [], items: [], adopted: 0 });
    if (calls.length === 0) {
      const realItems = items.filter(({ record }) => !isReceipt(record) && !isStateRecord(record));
      this.#queue.countRescued(
        realItems.filter(({ record }) => record.outcome === undefined).length,
      );
      return [{ type: "tookOver", from: primary.nodeId, items: realItems.length }];
    }
    return calls.map((call) => ({
      type: "sendResponse",
      call,
      response: this.#takenResponse(takeover),
    }));
  }

  #takenResponse({ leases }: Takeover): ReplicationResponse {
    const incarnation = BigInt(this.#self.incarnation);
    // Avoids `create`, which copies the list: a pod may send thousands of Gives at once.
    return { case: "taken", value: { $typeName: "spillway.queues.v1.Taken", incarnation, leases } };
  }

  /**
   * Handles a request from another pod.
   * @returns undefined if `advanceTakeovers` will respond later.
   */
  handleRequest(
    { peer, call, request, memory }: PodRequest,
    { isStopping, canAdopt, isDropping }: OwnState,
    nowMs: number,
  ): ReplicationResponse | undefined {
    const needsCapacity = request.case === "records" || request.case === "give";
    if (needsCapacity && (memory === "critical" || this.#isFull(peer))) return refused;
    switch (request.case) {
      case "offer": {
        const isWilling = !isStopping && memory === "ok";
        const offered = { isWilling, runningMs: nowMs, isEnding: isStopping };
        return { case: "offered", value: { $typeName: "spillway.queues.v1.Offered", ...offered } };
      }
      case "records":
        if (this.#isTakenOver(peer, request.value.copy)) return takenOver;
        // The primary is alive after all, so cancel its failover.
        this.#claims.delete(incarnationKey(peer));
        this.#replicas.apply(peer, request.value, nowMs);
        return acknowledged;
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
        return { case: "claimed", value: this.#handleClaim(request.value) };
      case "findReceipts":
        return { case: "receipts", value: this.#receipts(request.value) };
    }
  }

  /**
   * A producer's receipts in the replicas that are complete or being adopted. Scans all of them.
   */
  replicatedReceipts(producerId: string): AddedTicket[] {
    const replicas = [...this.#replicas.complete(), ...this.#adopting];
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
  #startFailovers(hasEnded: (queue: Replica) => boolean, nowMs: number): void {
    for (const queue of this.#replicas.complete().filter(hasEnded)) {
      const { primary, items, completeNumber: replicaNumber } = queue;
      if (this.#claims.has(incarnationKey(primary))) continue;
      const tickets = [...items.values()].map(({ record }) => record.ticket);
      const others = this.#pods.filter(
        ({ nodeId, incarnation = 0 }) =>
          nodeId !== primary.nodeId || incarnation > primary.incarnation,
      );
      const nodeIds = others.map(({ nodeId }) => nodeId);
      const claim = new Claim({ tickets, of: { ...primary, copy: replicaNumber } }, nodeIds, nowMs);
      this.#claims.set(incarnationKey(primary), { primary, claim });
    }
  }

  #handleClaim({ nodeId, incarnation, copy: replicaNumber, tickets }: ClaimMessage) {
    const primary = { nodeId, incarnation: Number(incarnation) };
    const knownReplica =
      this.#takeovers.get(incarnationKey(primary))?.replicaNumber ??
      this.#replicas.get(primary)?.completeNumber ??
      0;
    return create(ClaimedSchema, {
      isOlder: nodeId !== "" && knownReplica > replicaNumber,
      tickets: tickets.filter((it) => this.#queue.adoptedSequence(it) !== undefined),
    });
  }

  #isTakenOver(primary: WorkPeer, replicaNumber: number): boolean {
    return replicaNumber <= (this.#takeovers.get(incarnationKey(primary))?.replicaNumber ?? 0);
  }

  /** Handles Give, the request of a stopping primary to take over its queue. */
  #handleGive(primary: WorkPeer, call: number, give: Give): ReplicationResponse | undefined {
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
