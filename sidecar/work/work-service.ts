/**
 * Work as HTTP routes, the embedded SDK and push delivery ask for it. Payloads are bytes: JSON ↔
 * binary happens at the HTTP edge.
 */
import type { ResolvedContract } from "../contract/contract.ts";
import type { Capabilities } from "./capabilities.ts";
import type { Demands } from "./demands.ts";
import type { AddOrigin, ItemState } from "./engine/index.ts";
import type { ReasonCode } from "./http/reason-code.ts";
import type { QueueSharing } from "./sharing/queue-sharing.ts";
import type { CopyStatus } from "./work-status.ts";
import type { Result } from "../http/refusal.ts";

export type { ItemState } from "./engine/index.ts";

/** How an item is to be handled. All durations in ms, relative to now. */
export interface AddOptions {
  /** The same key gives the same ticket. 1 … 256 characters; absent: none. */
  readonly idempotencyKey?: string;
  /** 0 … 9, 9 most urgent. @default 4 */
  readonly priority?: number;
  /** Not granted before, 0 … 7 days. @default 0 */
  readonly delayMs?: number;
  /** Must have a result within this, up to 7 days; checked at grant and at result. Absent: none. */
  readonly deadlineMs?: number;
  /** At most one item in flight per key, in order. As idempotencyKey; absent: no order. */
  readonly orderingKey?: string;
  /** W3C trace context that travels with the item; absent: none. */
  readonly traceparent?: string;
  /** Who added it: outcome streams can be narrowed to one submitter. */
  readonly submitter?: string;
  /** Makes the add safe to repeat. Absent: each call makes an item. */
  readonly origin?: AddOrigin;
}

/** An error of the application that did the work. */
export interface ApplicationErrorView {
  readonly code: string;
  readonly message: string;
  readonly retryable: boolean;
  /** JSON text, or empty. */
  readonly details: string;
}

/** What a run of a ticket came to: exactly one of the three. */
export type OutcomeView =
  | { readonly run: number; readonly kind: "result"; readonly result: Uint8Array }
  | { readonly run: number; readonly kind: "error"; readonly error: ApplicationErrorView }
  | {
      readonly run: number;
      readonly kind: "system";
      /** `CANCELLED`, `DEADLINE_EXCEEDED`, `ATTEMPTS_EXHAUSTED`, `QUEUE_FULL`, … */
      readonly system: { readonly code: string; readonly message: string };
    };

/** How far an application says that it is with an item. */
export interface ProgressView {
  /** One line, in its own words. */
  readonly text: string;
  /** Since it said so. */
  readonly ageSeconds: number;
}

/** An item as its producer sees it. */
export interface ItemView {
  readonly ticket: string;
  readonly demand: string;
  readonly state: ItemState;
  readonly attempts: { readonly acquired: number; readonly failed: number };
  readonly priority: number;
  /** Wall clock, ms since 1970. */
  readonly createdAtMs: number;
  /** Node id of the provider that holds or finished it. */
  readonly provider?: string;
  /** Of the attempt that runs, once it was told. */
  readonly progress?: ProgressView;
  readonly outcome?: OutcomeView;
  /** Of a dead item that is read by its ticket. */
  readonly deadLetter?: DeadLetterView;
}

/** What a dead item shows, to find out why it is dead. */
export interface DeadLetterView {
  readonly request: Uint8Array;
  /** Why the last attempts of the run failed, the oldest first; no code: by time or loss. */
  readonly errors: readonly { readonly code: string | undefined; readonly message: string }[];
}

/** Which dead items of a demand are meant: those for which all of it holds. */
export interface DeadItemsQuery {
  readonly tickets?: readonly string[];
  /** Code of the outcome. */
  readonly code?: string;
  /** Dead for this long at least. */
  readonly olderThanMs?: number;
  /** 0 … 1,000; those that have been dead longest. */
  readonly limit: number;
}

/** What came of a call about dead items. */
export interface DeadItemsResult {
  /** Redriven or discarded. */
  readonly done: number;
  /** Others that the query means, which are still dead. */
  readonly left: number;
  /** Node ids of pods that did not respond. Their items are in neither number. Absent: none. */
  readonly unavailablePods?: readonly string[];
}

/** Whether a call covers the queues of all pods of a Demand, or only the queue of this pod. */
export type QueueScope = "demand" | "pod";

/** Which items of a demand are listed. */
export interface ItemsQuery {
  /** 1 … 1,000. */
  readonly limit: number;
  /** Absent: of every state. */
  readonly state?: ItemState;
  /** Ticket of the last item of the page before; it need not be known any more. */
  readonly after?: string;
}

/** A part of a demand's items. */
export interface ItemsPage {
  /** In the order of `compareTickets`. */
  readonly items: readonly ItemView[];
  /** Whether others follow the last of them. */
  readonly more: boolean;
  /** Node ids of pods that did not respond. Their items are missing. Absent: none. */
  readonly unavailablePods?: readonly string[];
}

/** Why an item is where it is. */
export interface ExplanationView {
  readonly state: ItemState;
  /** The nearest first. Empty in the moment between two turns of its queue. */
  readonly reasons: readonly {
    readonly code: ReasonCode;
    /** One clause for a person. */
    readonly message: string;
    /** What the message says, by name. */
    readonly facts: { readonly [name: string]: string | number | boolean };
  }[];
}

/** Items of a demand by state. */
export type CountsByState = { readonly [S in ItemState]: number };

/** A connected provider as its demand sees it. */
export interface ProviderView {
  readonly id: string;
  readonly rttMs?: number;
  readonly leased: number;
  readonly credit: number;
}

/** A demand of this node. */
export interface DemandView {
  readonly name: string;
  readonly request: string;
  readonly response: string;
  readonly counts: CountsByState;
  readonly oldestReadySeconds: number;
  readonly desiredProviders: number;
  readonly maxProviders: number;
  /** Providers missing to reach desired. */
  readonly deficit: number;
  readonly providers: readonly ProviderView[];
  /** Of the item that is worked on longest of those with a progress. */
  readonly progress?: ProgressView & { readonly ticket: string; readonly runningSeconds: number };
  /** Adds that were refused lately for want of room, in words; absent: none. */
  readonly lacksRoom?: string;
  /** The item that died last, if that was lately and it is still dead. */
  readonly lastDead?: {
    readonly ticket: string;
    readonly code: string;
    readonly ageSeconds: number;
  };
  /** Dead items that were dropped lately for want of room, in words; absent: none. */
  readonly deadDropped?: string;
  /**
   * The configuration no longer has the demand. Its items are dropped after this time, unless it
   * comes back before.
   */
  readonly droppedInSeconds?: number;
  /** At another pod, which can go on with the queue. */
  readonly copy?: CopyStatus;
  /** The pod is ending, and another one is to go on with its queue. */
  readonly isEnding?: boolean;
  /** Items with an idempotency key or ordering key were added in the last 5 minutes. */
  readonly usesKeys?: boolean;
  readonly paused: boolean;
}

/** A link of a capability to a demand. */
export interface CapabilityLinkView {
  readonly demand: string;
  readonly node: string;
  /** `joined`, `asking`, `full`, `incompatible`, `draining`. */
  readonly state: string;
  readonly score?: number;
  readonly rttMs?: number;
  /** Why it is not joined, one sentence. */
  readonly reason?: string;
}

/** A capability of this node. */
export interface CapabilityView {
  readonly name: string;
  readonly request: string;
  readonly response: string;
  readonly running: number;
  readonly slots: number;
  readonly demands: readonly CapabilityLinkView[];
  /** Why the application gets nothing, one sentence; absent when it can. */
  readonly notDelivering?: string;
  /** Leases that ran out lately before a result came, in words; absent: none. */
  readonly lostLeases?: string;
  /** Results that were refused lately, in words; absent: none. */
  readonly refusedResults?: string;
}

/** An item as its provider gets it. */
export interface PulledItem {
  readonly ticket: string;
  /** Opaque; names the delivery in the four verbs. */
  readonly lease: string;
  readonly attempt: number;
  readonly request: Uint8Array;
  /** What remains of the item's deadline. */
  readonly deadlineMs?: number;
  readonly traceparent?: string;
}

/** The four verbs, and the heartbeat. */
export type LeaseVerb =
  | { readonly verb: "complete"; readonly result: Uint8Array }
  | { readonly verb: "fail"; readonly error: ApplicationErrorView; readonly delayMs?: number }
  | { readonly verb: "reject"; readonly error: ApplicationErrorView }
  | {
      readonly verb: "release";
      readonly reason: string;
      /** Others are to be tried before it. @default 0 */
      readonly delayMs?: number;
    }
  | { readonly verb: "heartbeat"; readonly progress?: string };

/** Answer to a verb that took effect. */
export interface VerbResult {
  readonly state: ItemState;
  /** The producer cancelled the item: stop. */
  readonly cancelled: boolean;
}

/** One outcome on an outcome stream. */
export interface OutcomeEvent {
  /** Resumes a stream after this event. Opaque, at most 64 characters. */
  readonly id: string;
  readonly item: ItemView;
  /** Who added the item. */
  readonly submitter?: string | undefined;
}

/** Ends a subscription; extra calls are harmless. */
export type Unsubscribe = () => void;

/** The producer's half. */
export interface ProducerService {
  demands(): readonly DemandView[];
  demand(name: string): Result<DemandView>;
  /**
   * Adds an item. With overflow `wait` it resolves when there is room or `signal` aborts.
   * The caller has checked `request` against the Demand's current contract.
   *
   * A repeat (`options.origin`) gets the ticket of its first add, wherever that item is. Its
   * `state` then says nothing: read the item. If other pods do not respond for 20 s, or the queue
   * ends first, the refusal is QUEUE_AWAY, which means that the item may exist.
   * Others include UNKNOWN_DEMAND, QUEUE_FULL, PAYLOAD_TOO_LARGE, IDEMPOTENCY_CONFLICT, DRAINING.
   */
  add(
    demand: string,
    request: Uint8Array,
    options: AddOptions,
    signal?: AbortSignal,
  ): Promise<Result<{ readonly ticket: string; readonly state: ItemState }>>;
  /**
   * Wherever it is: another pod of the Demand may have it.
   * Refusals: UNKNOWN_DEMAND, UNKNOWN_TICKET, OUTCOME_DROPPED, QUEUE_LOST, QUEUE_AWAY.
   */
  item(ticket: string): Promise<Result<ItemView>>;
  /** Whether this pod's own queue has the item, so that `subscribeOutcomes` reports its outcome. */
  hasItem(ticket: string): boolean;
  /** Whether the Demand has `overflow: Wait`. */
  addsMayWait(demand: string): boolean;
  /**
   * Items of a demand, from all of its pods. Cost: a walk of each queue.
   * Refusals: UNKNOWN_DEMAND, INVALID_ARGUMENT when `after` is no ticket of this demand.
   */
  items(demand: string, query: ItemsQuery): Promise<Result<ItemsPage>>;
  /** Why the item is not moving. Refusals: as `item`. */
  explain(ticket: string): Promise<Result<ExplanationView>>;
  /**
   * Resolves when the item has an outcome, after `waitMs`, or when `signal` aborts: whichever is
   * first.
   */
  waitForItem(ticket: string, waitMs: number, signal?: AbortSignal): Promise<Result<ItemView>>;
  /** Idempotent. Refusals as `item`, and ALREADY_ENDED. */
  cancel(ticket: string): Promise<Result<ItemView>>;
  /**
   * Starts the next run of a dead item. Refusals as `item`; INVALID_ARGUMENT when it is not dead,
   * QUEUE_FULL, DRAINING.
   */
  redrive(ticket: string): Promise<Result<ItemView>>;
  /**
   * Redrives dead items as far as the queue has room, or forgets them.
   * Refusals: UNKNOWN_DEMAND, DRAINING, UNKNOWN_TICKET.
   */
  deadItems(
    demand: string,
    action: "redrive" | "discard",
    query: DeadItemsQuery,
    scope: QueueScope,
  ): Promise<Result<DeadItemsResult>>;
  /**
   * Every outcome of a demand from now on, or from after `afterId` as far as outcomes are kept.
   * @param options.submitter only outcomes of items added with this submitter.
   * @param options.onEnd the demand was dropped: nothing follows, also when it is configured again.
   * @param options.onMoved another pod continues some or all items, so their outcomes do not come.
   * @param listener must not block; called in order.
   */
  subscribeOutcomes(
    demand: string,
    options: {
      readonly submitter?: string;
      readonly afterId?: string;
      readonly onEnd?: () => void;
      readonly onMoved?: () => void;
    },
    listener: (event: OutcomeEvent) => void,
  ): Result<Unsubscribe>;
  /**
   * The submitter has handled the item's outcome: from now on `subscribeOutcomes` with `submitter`
   * leaves the item out, also after a redrive. Unknown tickets, unfinished items and items of other
   * pods are ignored. A crash can lose an acknowledgement, so an outcome may still come twice.
   */
  acknowledge(demand: string, ticket: string): void;
  /** A reader begins (1) or ends (-1) to wait for the item's result. Workers slow down for it. */
  countReader(item: ItemView, change: 1 | -1): void;
}

/** What keeps an application that items are pushed to from taking any. */
export interface ApplicationObstacle {
  readonly kind: "notListening" | "notReady";
  readonly port: number;
  /** One clause for a person. */
  readonly detail: string;
}

/** The provider's half. */
export interface ProviderService {
  capabilities(): readonly CapabilityView[];
  capability(name: string): Result<CapabilityView>;
  /**
   * Takes up to `max` items, waiting up to `waitMs` for the first. When `signal` aborts before the
   * answer, what was taken goes back without an attempt counted. Every request fits the
   * Capability's contract: an item that does not is rejected with INVALID_PAYLOAD instead.
   */
  pull(
    capability: string,
    options: { readonly max: number; readonly waitMs: number; readonly presence?: string },
    signal?: AbortSignal,
  ): Promise<Result<readonly PulledItem[]>>;
  /**
   * The capability that got this lease, for its contract; undefined when the lease is not known.
   */
  capabilityOfLease(lease: string): string | undefined;
  /**
   * The caller has checked a result against the Capability's current contract.
   * Refusals: STALE_LEASE, UNKNOWN_LEASE, INVALID_PAYLOAD. Resolves once the demand has recorded
   * it.
   */
  settle(lease: string, verb: LeaseVerb): Promise<Result<VerbResult>>;
  /**
   * Announces an application process: leases of pulls that name it are renewed by the sidecar until
   * `close`, which ends them as failed attempts (started) or releases them.
   * @param onEnd called when the capability is removed. One that comes back needs a new presence.
   */
  openPresence(
    capability: string,
    onEnd?: () => void,
  ): Result<{ readonly id: string; readonly close: () => void }>;
  /**
   * Demands are told of it, to explain; undefined: nothing any more. An unknown capability is
   * ignored.
   */
  tellObstacle(capability: string, obstacle: ApplicationObstacle | undefined): void;
  /**
   * The application sent a result that was refused; its lease goes on. The view of the capability
   * tells it. An unknown lease is ignored.
   * @param reason sentences that hold nothing of the payload.
   */
  tellRefusedResult(lease: string, reason: string): void;
  /** Calls `listener` when the producer cancels an item or a lease is lost, until unsubscribed. */
  onLeaseEnded(lease: string, listener: (reason: string) => void): Unsubscribe;
}

/** Demands and capabilities of this node, and their items. */
export interface WorkService extends ProducerService, ProviderService {
  /** The contract of a demand or capability of the configuration; the node keeps it resolved. */
  contractOf(kind: "demand" | "capability", name: string): ResolvedContract | undefined;
}

/**
 * Joins the queues and the pools of a node into the one service.
 * @param sharing reaches the items of other pods too.
 */
export function workServiceOf(
  demands: Demands,
  { items, allQueues }: Pick<QueueSharing, "items" | "allQueues">,
  capabilities: Capabilities,
): WorkService {
  return {
    contractOf(kind, name) {
      const hosts = kind === "demand" ? demands.hosts : capabilities.hosts;
      return hosts.get(name)?.contract.resolved;
    },
    demands: () => demands.demands(),
    demand: (name) => demands.demand(name),
    add: (...args) => demands.add(...args),
    item: (ticket) => items.item(ticket),
    hasItem: (ticket) => demands.item(ticket).ok,
    addsMayWait: (demand) => demands.hosts.get(demand)?.queueBounds.overflow === "wait",
    items: (...args) => allQueues.items(...args),
    explain: (ticket) => items.explain(ticket),
    waitForItem: (...args) => items.waitForItem(...args),
    cancel: (ticket) => items.cancel(ticket),
    redrive: (ticket) => items.redrive(ticket),
    deadItems: (demand, action, query, scope) =>
      (scope === "pod" ? demands : allQueues).deadItems(demand, action, query),
    subscribeOutcomes: (...args) => demands.subscribeOutcomes(...args),
    acknowledge: (...args) => demands.acknowledge(...args),
    countReader: (...args) => demands.countReader(...args),
    capabilities: () => capabilities.capabilities(),
    capability: (name) => capabilities.capability(name),
    pull: (...args) => capabilities.pull(...args),
    settle: (...args) => capabilities.settle(...args),
    capabilityOfLease: (lease) => capabilities.capabilityOfLease(lease),
    openPresence: (...args) => capabilities.openPresence(...args),
    tellObstacle: (...args) => {
      capabilities.tellObstacle(...args);
    },
    tellRefusedResult: (...args) => {
      capabilities.tellRefusedResult(...args);
    },
    onLeaseEnded: (...args) => capabilities.onLeaseEnded(...args),
  };
}
