/**
 * The operations listener's view of this node's own queues. It never queries another pod: the
 * command line queries each pod and merges the responses. All times are Unix time.
 */
import type { Refusal, Result } from "../../refusals/refusal.ts";
import type { FailureGroup, WorkerCount } from "../items/failure-counts.ts";
import type { ItemSearch } from "../queue/item-search.ts";
import type { Attempt, ItemDetails } from "../core/item.ts";
import type { HistoryStep } from "../items/queue-history.ts";
import type { ItemState, ItemInfo } from "./work-service.ts";

export interface QueueActivity {
  readonly demand: string;
  readonly steps: readonly HistoryStep[];
  readonly failures: readonly FailureGroup[];
  readonly retries: readonly FailureGroup[];
  readonly workers: readonly WorkerCount[];
}

/** An item without its result. cli/inspect/queue-reports.ts describes the fields. */
export interface ItemRow {
  readonly ticket: string;
  readonly demand: string;
  readonly state: ItemState;
  readonly kind: string | undefined;
  readonly batch: string | undefined;
  readonly createdAtMs: number;
  readonly priority: number;
  readonly attemptCount: number;
  readonly idempotencyKey: string | undefined;
  readonly orderingKey: string | undefined;
  readonly fairnessKey: string | undefined;
  readonly uniqueKey: string | undefined;
  readonly worker: string | undefined;
  readonly code: string | undefined;
  readonly message: string | undefined;
  readonly waitsForRetry: boolean;
  readonly isSleeping: boolean;
  readonly checkpointBytes: number | undefined;
  readonly preview: string | undefined;
}

export type AttemptRow = Omit<Attempt, "startedAtMs" | "message"> & {
  readonly startAtMs: number;
  readonly message?: string;
};

export interface RowQuery extends Omit<ItemSearch, "after"> {
  readonly demand?: string | undefined;
  readonly cursor?: string | undefined;
}

export interface RowPage {
  readonly items: readonly (ItemRow & { readonly cursor: string })[];
  readonly next: { readonly cursor: string; readonly createdAtMs: number } | undefined;
}

/** `restart` is a redrive that clears the checkpoint. */
export const itemActions = ["cancel", "redrive", "restart", "discard"] as const;

export type ItemAction = (typeof itemActions)[number];

export interface ItemChanges {
  readonly changed: readonly string[];
  readonly refused: readonly (Pick<Refusal, "code" | "detail"> & { readonly ticket: string })[];
}

/** A pod that is not the primary has no items. */
export interface OwnQueueService {
  /** @param demand if absent, all Demands. */
  activity(demand: string | undefined, withSteps: boolean): QueueActivity[];
  /** The messages of the groups in `byMessage`, by their codes. */
  errorMessages(demand: string): Record<string, string>;
  /** The newest first. Refusals: INVALID_ARGUMENT for a cursor of another process. */
  list(query: RowQuery): Promise<Result<RowPage>>;
  /** Refusals: UNKNOWN_TICKET, OUTCOME_DROPPED, and QUEUE_LOST if another pod may have the item. */
  item(ticket: string): Promise<Result<ItemRow & { readonly attempts: readonly AttemptRow[] }>>;
  /** The item, with its checkpoint and what there is of its request. It is refused like `item`. */
  withPayloads(ticket: string): Promise<Result<ItemInfo & Pick<ItemDetails, "checkpoint">>>;
  /** Ignores the tickets whose items may be at another pod. */
  change(action: ItemAction, tickets: readonly string[]): Promise<ItemChanges>;
}
