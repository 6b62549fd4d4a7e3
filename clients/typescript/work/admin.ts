/** The calls of a Demand that read or change items, whichever pod has added them. */
import type {
  Bulk,
  BulkSlice,
  ItemFilter as FilterMessage,
  ItemStatus as StatusMessage,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { MessageCodec } from "../../../sidecar/contract/message-codec.ts";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { parseBatchId } from "../../../sidecar/work/core/batch-id.ts";
import { type ItemState, itemStates } from "../../../sidecar/work/core/item.ts";
import type { ItemBatch } from "../../../sidecar/work/core/item-batches.ts";
import type { WorkResult } from "../../../sidecar/work/core/refusal.ts";
import { noItems } from "../../../sidecar/work/items/kinds.ts";
import { readBulk, readQuery } from "../../../sidecar/work/wire/call-messages.ts";
import { checkOptions, type OptionTypes } from "../option-types.ts";
import { SdkError } from "../sdk-error.ts";
import { type Caller, refusalOf, refused, refuseTicket } from "./calls.ts";
import { ItemError } from "./item-error.ts";
import { decodeOutcome, type Outcome } from "./outcome.ts";

/** An item at the moment of a `lookup` or a `list`. */
export interface ItemStatus<Res, Req = unknown> {
  /** Its id, for `result`, `cancel` and the filter `ids`. */
  readonly id: string;
  /** It waits for a worker if it is `ready`, for its time if `delayed`, and runs if `leased`. */
  readonly state: ItemState;
  readonly kind: string | undefined;
  /** The id of the batch that has added it. */
  readonly batchId: string | undefined;
  /** The batches that it has begun as a parent, also once it has ended. It is empty in a list. */
  readonly batches: readonly ItemBatch[];
  /** Only a list has it, for open and dead items. */
  readonly fairnessKey: string | undefined;
  readonly createdAt: Date;
  /** The attempts that have begun since it was added or last redriven. */
  readonly attempts: number;
  /** How many of them have failed since the last one that saved a new checkpoint. */
  readonly failedAttempts: number;
  /** The text of the running attempt's last `heartbeat`. */
  readonly progress: string | undefined;
  /** A list has it for open and dead items, and a lookup for dead ones, if it can be decoded. */
  readonly request: Req | undefined;
  /** Only in a list: why the item, or its last attempt, has failed. */
  readonly failure: { readonly code: string; readonly message: string } | undefined;
  /** Undefined until the item has finished. */
  readonly outcome: Outcome<Res> | undefined;
}

/** Selects the items that match all of its fields. */
export interface ItemFilter {
  readonly state?: ItemState;
  /** An empty string selects the items without a kind. */
  readonly kind?: string;
  /** The id of the batch that has added the items. */
  readonly batchId?: string;
  /** An empty string selects the items without a fairness key. */
  readonly fairnessKey?: string;
  /** The key of the add that made the item. Without `kind`, it selects items of all kinds. */
  readonly idempotencyKey?: string;
  /** Without `kind`, it selects items of all kinds. Without `state`, also those that have ended. */
  readonly uniqueKey?: string;
  /** Like `idempotencyKey` and `uniqueKey`, it must not be empty. */
  readonly orderingKey?: string;
  /** The code of the item's error, or of its last attempt's. */
  readonly code?: string;
  /** The least time since the item ended, or else last failed, or else was added, in ms. */
  readonly olderThanMs?: number;
  /** The ids of 1 to 1,000 items. */
  readonly ids?: readonly string[];
  /** Confirms an empty filter, `kind` or `fairnessKey` in a call that changes items. */
  readonly all?: boolean;
}

/** The number of items in each state. Items that have ended count while they are retained. */
export type ItemCounts = Readonly<Record<ItemState, number>>;

/** Options of `Demand.list`. */
export interface ListItemsOptions {
  /** 1 to 1,000. A page may have fewer items although another follows. @default 100 */
  readonly limit?: number;
  /** `next` of the page before. @default the first page */
  readonly cursor?: string;
}

/** One page of `Demand.list`. */
export interface ItemPage<Res, Req = unknown> {
  /** The oldest item comes first. */
  readonly items: ItemStatus<Res, Req>[];
  /** The cursor of the next page. Undefined if this is the last. */
  readonly next: string | undefined;
}

/** Options of a call that changes all items of a filter. */
export interface BulkOptions {
  /** The most items that are changed. @default no limit */
  readonly limit?: number;
  /** Is called after each slice, with the number of items that were changed so far. */
  readonly onProgress?: (changed: number) => void;
  /** Ends the call after its current slice. It then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Options of `Demand.redriveMany`. */
export interface RedriveOptions extends BulkOptions {
  /** The items lose their checkpoints, so all their steps run again. @default false */
  readonly restart?: boolean;
}

/** The result of a call that changes all items of a filter. */
export interface BulkResult {
  /** The number of changed items. It may be too low if the call has outlasted a reconnect. */
  readonly changed: number;
}

/** The result of `Demand.redriveMany`. */
export interface RedriveResult extends BulkResult {
  /** The number of items that stay dead, because their unique keys have newer requests. */
  readonly skipped: number;
  /** Items stay dead, because their queue, fairness key or batch has no room. Call again later. */
  readonly isFull: boolean;
}

/** How the items of a batch have ended. */
export interface BatchResult {
  /** The id of the batch, for `Demand.lookupBatch` and the filter `batchId`. */
  readonly id: string;
  /** The number of its items. */
  readonly added: number;
  readonly done: number;
  /** This includes the items that were discarded. */
  readonly dead: number;
  readonly cancelled: number;
  readonly expired: number;
  /** The batch was cancelled as a whole, so some of its requests may never have been added. */
  readonly wasCancelled: boolean;
}

/** A batch at the moment of its lookup. It has ended when it is sealed and no item is open. */
export interface BatchStatus extends BatchResult {
  /** The number of its items that are ready, delayed or leased. */
  readonly open: number;
  /** No further items will be added. */
  readonly isSealed: boolean;
}

const filterTypes: OptionTypes<ItemFilter> = {
  state: "string",
  kind: "string",
  batchId: "string",
  fairnessKey: "string",
  idempotencyKey: "string",
  uniqueKey: "string",
  orderingKey: "string",
  code: "string",
  olderThanMs: "number",
  ids: "unchecked",
  all: "boolean",
};

const bulkTypes: OptionTypes<BulkOptions> = {
  limit: "number",
  onProgress: "function",
  signal: "unchecked",
};

/**
 * `Demand` documents these calls. Each is validated with the queue's own rules before it is sent,
 * because a message that is too large or cannot be encoded would end the stream for all its items.
 */
export class Admin<Req, Res> {
  readonly #call: Caller;
  readonly #request: Pick<MessageCodec<Req>, "fromBinary">;
  readonly #response: MessageCodec<Res>;

  constructor(call: Caller, request: MessageCodec<Req>, response: MessageCodec<Res>) {
    this.#call = call;
    this.#request = request;
    this.#response = response;
  }

  async cancel(id: string): Promise<boolean> {
    const response = await this.#callWithId("cancel", id);
    if (response.case === "item") return true;
    const refusal = refusalOf(response);
    if (refusal.code === "ALREADY_ENDED" || refusal.code === "OUTCOME_DROPPED") return false;
    throw new ItemError(refusal);
  }

  async lookup(id: string): Promise<ItemStatus<Res, Req> | undefined> {
    const response = await this.#callWithId("lookup", id);
    if (response.case === "item") return this.#statusOf(response.value);
    const refusal = refusalOf(response);
    if (refusal.code === "UNKNOWN_TICKET" || refusal.code === "OUTCOME_DROPPED") return undefined;
    throw new ItemError(refusal);
  }

  async list(given: ItemFilter, options: ListItemsOptions): Promise<ItemPage<Res, Req>> {
    checkOptions("list", options, { limit: "number", cursor: "string" });
    const { limit = apiLimits.defaultPageSize, cursor } = options;
    const filter = filterMessage("list", given);
    const value = { $typeName: "spillway.app.v1.ListItems", filter, limit, cursor } as const;
    checkValid(readQuery(value));
    if (!Number.isInteger(limit)) throw invalid(`limit is ${limit}. It must be a whole number.`);
    if (refuseTicket(cursor ?? "")) throw invalid("cursor is not the `next` of a page.");
    const response = await this.#call({ case: "list", value });
    if (response.case !== "page") throw new ItemError(refusalOf(response));
    const { items, next } = response.value;
    return { items: items.map((it) => this.#statusOf(it)), next };
  }

  async counts(given: ItemFilter): Promise<ItemCounts> {
    const bulk = bulkMessage("count", filterMessage("counts", given));
    const counts = noItems();
    do {
      const slice = await this.#slice(bulk, 0);
      for (const state of itemStates) counts[state] += slice.counts?.[state] ?? 0;
      bulk.cursor = slice.next;
    } while (bulk.cursor !== undefined);
    return counts;
  }

  async change(
    action: "cancel" | "redrive" | "discard",
    given: ItemFilter,
    options: RedriveOptions,
  ): Promise<RedriveResult> {
    const call = `${action}Many`;
    const types = action === "redrive" ? { ...bulkTypes, restart: "boolean" } : bulkTypes;
    checkOptions(call, options, types);
    const { limit, onProgress, signal, restart = false } = options;
    const filter = filterMessage(call, given);
    const [missing] = Object.entries(given).find(([, value]) => value === undefined) ?? [];
    if (missing !== undefined) {
      const message = `${call}: ${missing} is undefined, which would select more items. Give it a value, or leave it out.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    const bulk = { ...bulkMessage(action, filter), all: given.all === true, limit, restart };
    const result = { changed: 0, skipped: 0, isFull: false };
    do {
      signal?.throwIfAborted();
      const { counts, skipped, isFull, next } = await this.#slice(bulk, result.changed);
      for (const state of itemStates) result.changed += counts?.[state] ?? 0;
      result.skipped += skipped;
      result.isFull ||= isFull;
      bulk.cursor = next;
      if (limit !== undefined) bulk.limit = limit - result.changed;
      onProgress?.(result.changed);
    } while (bulk.cursor !== undefined && bulk.limit !== 0);
    return result;
  }

  async setPaused(isPaused: boolean): Promise<boolean> {
    const response = await this.#call({ case: "setPaused", value: isPaused });
    if (response.case !== "hasChanged") throw new ItemError(refusalOf(response));
    return response.value;
  }

  async lookupBatch(id: string): Promise<BatchStatus | undefined> {
    if (typeof id !== "string" || parseBatchId(id) === undefined) return undefined;
    const value = { $typeName: "spillway.app.v1.BatchCall", id, isSaved: false } as const;
    const response = await this.#call({ case: "batch", value });
    if (response.case !== "batch") throw new ItemError(refusalOf(response));
    const { isKnown, added, open, done, dead, cancelled, expired } = response.value;
    const { isSealed, wasCancelled } = response.value;
    if (!isKnown) return undefined;
    return { id, added, open, done, dead, cancelled, expired, isSealed, wasCancelled };
  }

  async #callWithId(call: "lookup" | "cancel", id: string): ReturnType<Caller> {
    const refusal = refuseTicket(id);
    return refusal === undefined ? this.#call({ case: call, value: id }) : refused(refusal);
  }

  /** @param changed the number of items that the slices before it have changed. */
  async #slice(bulk: Bulk, changed: number): Promise<BulkSlice> {
    checkValid(readBulk(bulk));
    const response = await this.#call({ case: "bulk", value: { ...bulk } });
    if (response.case === "slice") return response.value;
    const refusal = refusalOf(response);
    const before = changed > 0 ? ` The call had changed ${changed} items before.` : "";
    throw new ItemError({ ...refusal, message: refusal.message + before });
  }

  #statusOf(item: StatusMessage): ItemStatus<Res, Req> {
    const { kind, attempts, failedAttempts, progress, failure, outcome } = item;
    return {
      id: item.ticket,
      state: itemStates.find((it) => it === item.state) ?? "ready",
      kind,
      batchId: item.batch,
      batches: item.batches.map(({ name, demand, id }) => ({ name, demand, id })),
      fairnessKey: item.fairnessKey,
      createdAt: new Date(item.createdEpochMs),
      attempts,
      failedAttempts,
      progress,
      request: item.request && this.#decodeRequest(item.request),
      failure: failure && { code: failure.code, message: failure.message },
      outcome: outcome && decodeOutcome(this.#response, outcome),
    };
  }

  /** An item of an earlier contract must not hide the rest of its page. */
  #decodeRequest(bytes: Uint8Array): Req | undefined {
    try {
      return this.#request.fromBinary(bytes);
    } catch {
      return undefined;
    }
  }
}

/** @throws {SdkError} `INVALID_OPTION`. */
function filterMessage(call: string, filter: ItemFilter): FilterMessage {
  checkOptions(call, filter, filterTypes);
  const { state, kind, batchId: batch, code, olderThanMs, ids } = filter;
  const { fairnessKey, idempotencyKey, uniqueKey, orderingKey } = filter;
  const isList = Array.isArray(ids) && ids.length > 0 && ids.every((it) => typeof it === "string");
  // In a message, an empty list would be no filter at all.
  if (ids !== undefined && !isList) {
    throw new SdkError("INVALID_OPTION", `${call}: ids must be an array of 1 to 1,000 strings.`);
  }
  const keys = { fairnessKey, idempotencyKey, uniqueKey, orderingKey };
  const fields = { state, kind, batch, ...keys, code, olderThanMs, tickets: [...(ids ?? [])] };
  return { $typeName: "spillway.app.v1.ItemFilter", ...fields };
}

function bulkMessage(action: string, filter: FilterMessage): Bulk {
  return { $typeName: "spillway.app.v1.Bulk", action, filter, all: false, restart: false };
}

function checkValid(read: WorkResult<unknown>): void {
  if (!read.ok) throw new ItemError({ code: read.refusal.code, message: read.refusal.detail });
}

function invalid(message: string): ItemError {
  return new ItemError({ code: "INVALID_ARGUMENT", message });
}
