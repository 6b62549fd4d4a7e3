/**
 * The one filter of lists, counts and bulk calls. Payloads are never read.
 *
 * These calls go through a queue by sequence. The next primary has the same sequences, so their
 * cursors outlive a failover, and no item is met twice.
 */
import { validateKind } from "../../../runtime/pure/item-key.ts";
import {
  invalid,
  validateBatchId,
  validateNumber,
  validateString,
} from "../core/field-validation.ts";
import { maxEpochMs } from "../core/limits.ts";
import { invalidTicket, type WorkRefusal } from "../core/refusal.ts";
import { isTicket } from "../core/ticket.ts";
import { Item, type ItemState, type KnownItem } from "../core/item.ts";
import { failedAtMs } from "./failure-counts.ts";
import { failureOf } from "./item-attempts.ts";
import type { ItemStore } from "./item-store.ts";
import { hasCode } from "./message-groups.ts";

/** The most tickets that a filter may name. */
export const maxFilterTickets = 1_000;

/** The most items that one search looks at, because the queues stand still meanwhile. */
export const maxScannedItems = 10_000;

/** Each slice or page sorts the items of an index again. For more than these, a scan is cheaper. */
const maxSortedItems = 1_000;

/** The most ended items that are tested for a key at once: twice the default retention. */
const maxEndedItems = 20_000;

/** Selects the items that match all given fields. work.proto of spillway.app.v1 describes them. */
export interface ItemFilter {
  readonly state?: ItemState | undefined;
  readonly kind?: string | undefined;
  readonly batch?: string | undefined;
  readonly fairnessKey?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly orderingKey?: string | undefined;
  readonly code?: string | undefined;
  readonly olderThanMs?: number | undefined;
  readonly tickets?: readonly string[] | undefined;
}

export function validateFilter(filter: ItemFilter): WorkRefusal | undefined {
  const { kind, batch, fairnessKey, code, olderThanMs = 0, tickets } = filter;
  return (
    invalid(validateKind(kind || undefined)) ??
    (batch === undefined ? undefined : validateBatchId(batch)) ??
    validateString("fairnessKey", fairnessKey || undefined) ??
    validateString("idempotencyKey", filter.idempotencyKey) ??
    validateString("uniqueKey", filter.uniqueKey) ??
    validateString("orderingKey", filter.orderingKey) ??
    validateString("code", code) ??
    validateNumber("olderThan in ms", Math.ceil(olderThanMs), 0, maxEpochMs) ??
    // An empty list would be no filter at all in a message.
    validateNumber("The number of tickets", tickets?.length, 1, maxFilterTickets) ??
    (tickets?.every(isTicket) === false ? invalidTicket : undefined)
  );
}

/**
 * The items that a filter can match and whose sequences are above `after`, in their order.
 * @param onlyOpen the caller ignores the items that have ended.
 */
export function candidatesOf(
  store: ItemStore,
  filter: ItemFilter,
  after: number,
  onlyOpen = false,
): Iterable<KnownItem> {
  const items = indexedItems(store, filter, onlyOpen);
  if (items === undefined) return store.after(after);
  const later = items.filter(({ sequence }) => sequence > after);
  return later.sort((one, other) => one.sequence - other.sequence);
}

/** @returns undefined if no index serves the filter. */
function indexedItems(
  store: ItemStore,
  { tickets, idempotencyKey, uniqueKey, orderingKey, state }: ItemFilter,
  onlyOpen: boolean,
): readonly KnownItem[] | undefined {
  if (tickets !== undefined) return [...new Set(tickets.flatMap((it) => store.byTicket(it) ?? []))];
  if (idempotencyKey !== undefined) return store.byKeyInAllKinds(idempotencyKey);
  const keys = { uniqueKey, orderingKey };
  const open = openItemsOfKey(store, keys);
  if (open === undefined) return undefined;
  if (onlyOpen || state === "ready" || state === "delayed" || state === "leased") return open;
  // An item leaves these indexes when it ends. A scan of the ended ones still skips the backlog.
  if (store.size - store.pendingItems > maxEndedItems) return undefined;
  return [...open, ...endedItemsOfKey(store, keys)];
}

function* endedItemsOfKey(store: ItemStore, keys: ItemFilter): Generator<KnownItem> {
  for (const state of ["done", "dead", "cancelled", "expired"] as const) {
    const items = store.olderThan(state, { createdAtMs: Infinity, sequence: 0 });
    for (let item = items.next().value; item !== undefined; item = items.next().value) {
      if (hasKeys(item, keys)) yield item;
    }
  }
}

function openItemsOfKey({ ready }: ItemStore, { uniqueKey, orderingKey }: ItemFilter) {
  if (uniqueKey !== undefined) return ready.uniqueKeys.inAllKinds(uniqueKey);
  if (orderingKey !== undefined) return ready.ofOrderingKey(orderingKey, maxSortedItems);
  return undefined;
}

/** Tests all fields of a filter but its tickets. */
export function matchesFilter(item: KnownItem, filter: ItemFilter, nowMs: number): boolean {
  const { state, kind, batch, fairnessKey, code, olderThanMs } = filter;
  return (
    (state === undefined || item.state === state) &&
    (kind === undefined || (item.kind ?? "") === kind) &&
    (batch === undefined || item.batch === batch) &&
    (fairnessKey === undefined || (item.fairnessKey ?? "") === fairnessKey) &&
    hasKeys(item, filter) &&
    (!olderThanMs ||
      (item instanceof Item ? failedAtMs(item) : item.atMs) <= nowMs - olderThanMs) &&
    (code === undefined || hasCode(failureOf(item), code))
  );
}

function hasKeys(item: KnownItem, { idempotencyKey, uniqueKey, orderingKey }: ItemFilter): boolean {
  return (
    (idempotencyKey === undefined || item.idempotencyKey === idempotencyKey) &&
    (uniqueKey === undefined || item.uniqueKey === uniqueKey) &&
    (orderingKey === undefined || item.orderingKey === orderingKey)
  );
}
