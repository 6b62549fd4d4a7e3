/**
 * An item, its leases and what comes of it. States and what leaves them:
 * `ready` may be granted (grant → leased; cancel → cancelled; deadline → expired; late complete →
 * done) · `delayed` waits for its time (time → ready; and as ready) ·
 * `leased` one provider holds it (complete → done; fail, lapse → delayed or dead; reject → dead;
 * release, lapse before the start → ready; cancel → cancelled; deadline → expired) ·
 * `done`, `dead`, `cancelled`, `expired` are ends; only `dead` can be driven again (→ ready).
 */
import type { SequenceMap } from "../../../runtime/pure/sequence-map.ts";
import type { Lease } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import type { ApplicationObstacle } from "./application-obstacle.ts";
import type { Progress } from "./progress.ts";
import { WorkError } from "./refusal.ts";

/** States of an item. */
export const itemStates = [
  "ready",
  "leased",
  "delayed",
  "done",
  "dead",
  "cancelled",
  "expired",
] as const;

/** One of them. */
export type ItemState = (typeof itemStates)[number];

/** Codes of system outcomes. */
export type SystemCode =
  | "CANCELLED"
  | "DEADLINE_EXCEEDED"
  | "ATTEMPTS_EXHAUSTED"
  | "DEMAND_REMOVED"
  | "SHUTDOWN";

/** An error that the application raised. */
export interface ApplicationErrorFacts {
  /** At most 64 characters. */
  readonly code: string;
  /** At most 4,096 characters. */
  readonly message: string;
  readonly retryable: boolean;
  /** JSON text of at most 16 KiB, or empty. */
  readonly details: string;
}

/** Why an attempt failed, as a dead item tells it. */
export interface AttemptError {
  /** Of the application; undefined: the attempt ended by time or loss. */
  readonly code: string | undefined;
  readonly message: string;
}

/** What a dead item has beside its outcome, to find out why, and to redrive it. */
export interface DeadLetter {
  readonly request: Uint8Array;
  /** Of the last attempts of this run, the oldest first. */
  readonly errors: readonly AttemptError[];
}

/** What a run of a ticket came to: exactly one of the three. */
export type Outcome =
  | { readonly run: number; readonly kind: "result"; readonly result: Uint8Array }
  | { readonly run: number; readonly kind: "error"; readonly error: ApplicationErrorFacts }
  | {
      readonly run: number;
      readonly kind: "system";
      /** `SystemCode`; another pod, which the item is from, may know others. */
      readonly system: { readonly code: string; readonly message: string };
    };

/** An item as its producer sees it. Times are those of the engine's clock. */
export interface ItemSnapshot {
  readonly sequence: number;
  readonly ticket: string;
  readonly state: ItemState;
  readonly acquired: number;
  readonly failed: number;
  readonly priority: number;
  readonly createdAtMs: number;
  /** When a delayed item becomes ready. */
  readonly delayedUntilMs: number | undefined;
  /** Node that holds it or held it last. */
  readonly provider: string | undefined;
  /** Of the delivery that is under way. */
  readonly progress: Progress | undefined;
  readonly submitter: string | undefined;
  readonly outcome: Outcome | undefined;
}

/** How a delivery ended; `lapsed` by time or loss, so that a late complete may still count. */
export type LeaseEnd = "complete" | "fail" | "reject" | "release" | "lapsed" | "withdrawn";

/**
 * One delivery of one item to one provider. Live while the item is `leased` and this is its lease.
 */
export interface ItemLease {
  /** The name both sides use; its delivery number grows with each grant of the item. */
  readonly wire: Lease;
  readonly provider: DemandProvider;
  /** The link that it was granted on. Undefined: another pod granted it. */
  readonly link: number | undefined;
  /** Another pod granted it: its provider may yet have to hear that it is here. */
  readonly isMoved: boolean;
  /** When STARTED came. Its end counts as a failed attempt only when this is set. */
  startedAtMs: number | undefined;
  /** Ends at this time unless renewed. */
  untilMs: number;
  /** Ends at this time in any case; Infinity before the start. */
  runtimeUntilMs: number;
  /** Ends at this time unless progress is reported; Infinity when off. */
  progressUntilMs: number;
  /** Undefined until the application says how far it is. */
  progress: Progress | undefined;
  /** Undefined exactly while it is live. */
  end: LeaseEnd | undefined;
  /** The delivery before, one deep: copies of its verb are still known. */
  previous: ItemLease | undefined;
}

/** One node's Capability as a demand knows it, in one incarnation. */
export interface DemandProvider {
  readonly nodeId: NodeId;
  readonly capability: string;
  readonly incarnation: Incarnation;
  /** Its open link; undefined while the transport is lost. */
  link: number | undefined;
  /** True while it counts towards maxProviders. Invariant: only with a link. */
  admitted: boolean;
  /** Items whose live lease it holds, by their sequences. */
  readonly leased: SequenceMap<Item>;
  /** Bytes of those requests of which it has not said STARTED: they may still be on their way. */
  unstartedBytes: number;
  rttMs: number | undefined;
  /** Worker slots, as its last Hello said. */
  slots: number;
  /** What keeps its application from taking items, as it said; for explanations. */
  obstacle: ApplicationObstacle | undefined;
}

/** What is fixed when an item is accepted. */
export interface ItemFacts {
  readonly sequence: number;
  readonly ticket: string;
  readonly priority: number;
  /** Whole ms. */
  readonly createdAtMs: number;
  /** Infinity: none. */
  readonly deadlineAtMs: number;
  /** From the start of a run to its deadline, ms; Infinity: none. */
  readonly lifetimeMs: number;
  readonly orderingKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  /** Of the request, for copies with the same idempotency key; empty without a key. */
  readonly digest: string;
  readonly traceparent: string;
  /** `contractTagOf` the contract that the request was checked against. 0: none. */
  readonly contractTag: number;
  readonly submitter: string | undefined;
  /** Its queue was in another pod, or another start of this one, which gave its ticket. */
  readonly isAdopted?: boolean;
}

const noErrors: readonly AttemptError[] = [];

/** An item that may be granted, now or after a redrive. Only `ItemStore` changes `state`. */
export class Item implements ItemFacts {
  readonly sequence: number;
  readonly ticket: string;
  readonly priority: number;
  readonly createdAtMs: number;
  /** Of this run: each run has the whole time. */
  deadlineAtMs: number;
  readonly orderingKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly digest: string;
  readonly traceparent: string;
  readonly contractTag: number;
  /** Removed when the submitter acknowledges the outcome. */
  submitter: string | undefined;
  readonly request: Uint8Array;
  readonly lifetimeMs: number;
  readonly isAdopted: boolean;
  state: ItemState = "ready";
  acquired = 0;
  failed = 0;
  /**
   * Deliveries of this run that were in flight when their queue was lost or restarted. Each raises
   * the attempt number, but does not count towards `maxAttempts`: the item was not at fault.
   */
  interrupted = 0;
  run = 1;
  /** Deliveries so far. */
  delivery = 0;
  /** The latest delivery. Invariant: its end is undefined exactly while state is `leased`. */
  lease: ItemLease | undefined;
  /** Rank in the queue by when it was added or last redriven. Ordering keys follow it. */
  position = 0;
  /** Place among items of its priority, given when it first became ready; kept for the run. */
  order = 0;
  readySinceMs = 0;
  /** Meaningful while `delayed`. */
  delayedUntilMs = 0;
  outcome: Outcome | undefined;
  /** Why the last attempts of this run failed, the oldest first. */
  errors = noErrors;
  /** Number of the outcome in the queue's log; 0 before the first. */
  outcomeNumber = 0;
  /** Indexes in the three heaps; -1 outside. */
  readyIndex = -1;
  keyIndex = -1;
  timerIndex = -1;
  /** When the timer heap looks at it; may be earlier than needed, never later. */
  dueMs = Infinity;

  constructor(facts: ItemFacts, request: Uint8Array) {
    this.sequence = facts.sequence;
    this.ticket = facts.ticket;
    this.priority = facts.priority;
    this.createdAtMs = facts.createdAtMs;
    this.deadlineAtMs = facts.deadlineAtMs;
    this.orderingKey = facts.orderingKey;
    this.idempotencyKey = facts.idempotencyKey;
    this.digest = facts.digest;
    this.traceparent = facts.traceparent;
    this.contractTag = facts.contractTag;
    this.submitter = facts.submitter;
    this.request = request;
    this.lifetimeMs = facts.lifetimeMs;
    this.isAdopted = facts.isAdopted ?? false;
  }
}

/** States that nothing leaves. */
export type FinalState = "done" | "cancelled" | "expired";

/**
 * What is kept of an item that is over. Ten thousand of them live at once, each longer than any
 * small garbage collection lets go by: one object instead of the item, its lease and its entry.
 */
export class EndedItem {
  readonly sequence: number;
  readonly state: FinalState;
  readonly run: number;
  readonly position: number;
  readonly acquired: number;
  readonly failed: number;
  readonly priority: number;
  readonly createdAtMs: number;
  readonly idempotencyKey: string | undefined;
  readonly digest: string;
  submitter: string | undefined;
  /** Undefined: it follows from the sequence. */
  readonly adoptedTicket: string | undefined;
  readonly outcome: Outcome;
  readonly outcomeNumber: number;
  /** When it ended, whole ms, rounded up. */
  readonly atMs: number;
  /** Who got the last delivery, its number and how it ended; undefined: it was never granted. */
  readonly provider: DemandProvider | undefined;
  readonly #delivery: number;
  readonly #end: LeaseEnd | undefined;
  readonly #previous: ItemLease | undefined;

  /** @param item in a final state, with its outcome. */
  constructor(item: Item, nowMs: number) {
    const { state, outcome, lease } = item;
    if (outcome === undefined || !isFinal(state)) {
      throw new WorkError("BROKEN_INVARIANT", `item ${String(item.sequence)} is not over`);
    }
    this.sequence = item.sequence;
    this.state = state;
    this.run = item.run;
    this.position = item.position;
    this.acquired = item.acquired;
    this.failed = item.failed;
    this.priority = item.priority;
    this.createdAtMs = item.createdAtMs;
    this.idempotencyKey = item.idempotencyKey;
    this.digest = item.digest;
    this.submitter = item.submitter;
    this.adoptedTicket = item.isAdopted ? item.ticket : undefined;
    this.outcome = outcome;
    this.outcomeNumber = item.outcomeNumber;
    this.atMs = Math.ceil(nowMs);
    this.provider = lease?.provider;
    this.#delivery = lease?.wire.delivery ?? 0;
    this.#end = lease?.end;
    this.#previous = lease?.previous;
  }

  /** The delivery of this number, one of the last two. */
  deliveryOf(delivery: number): PastDelivery | undefined {
    if (this.provider !== undefined && this.#delivery === delivery) {
      return { provider: this.provider, end: this.#end };
    }
    const previous = this.#previous;
    return previous?.wire.delivery === delivery ? previous : undefined;
  }
}

/** A delivery that is over. */
export type PastDelivery = Pick<ItemLease, "provider" | "end">;

/** An item that the queue still knows. */
export type KnownItem = Item | EndedItem;

function isFinal(state: Item["state"]): state is FinalState {
  return state === "done" || state === "cancelled" || state === "expired";
}
