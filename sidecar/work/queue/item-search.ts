/**
 * Lists the items of a node's queues, the newest first. Each queue has an index for each state, and
 * a search merges those that it needs. So a rare state is found at once, however busy the queue is.
 * Payloads are never read.
 */
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import { type Age, isOlder } from "../items/age-index.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { failureOf, lastAttempts } from "../items/item-attempts.ts";
import { type ItemFilter, matchesFilter, maxScannedItems } from "../items/item-filter.ts";
import { itemStates, type KnownItem } from "../core/item.ts";

/** A filter, and what else a person may search for. */
export interface ItemSearch extends Omit<ItemFilter, "tickets"> {
  /** Any key. */
  readonly key?: string | undefined;
  /** The node id of a worker that has run one of its last attempts. */
  readonly worker?: string | undefined;
  /** A key, a kind, a Demand, the end of a ticket, or a part of an error in any case. */
  readonly search?: string | undefined;
  /** Only items that are older than this. */
  readonly after?: Age | undefined;
  readonly limit: number;
}

export interface FoundItems<Q> {
  readonly items: readonly { readonly owner: Q; readonly age: Age }[];
  /** The last item that was looked at. Undefined if no other follows. */
  readonly next: Age | undefined;
}

/** One index, and the newest of its items that has not been looked at. */
interface Source<Q> {
  readonly owner: Q;
  readonly queue: DemandQueue;
  readonly rest: Iterator<KnownItem, undefined>;
  item: KnownItem;
  heapIndex: number;
}

/** @param queues by their owners, which the result names. */
export function searchItems<Q>(
  queues: ReadonlyMap<Q, DemandQueue>,
  search: ItemSearch,
  nowMs: number,
): FoundItems<Q> {
  const sources = new IndexedHeap<Source<Q>>({
    before: (left, right) => isOlder(right.item, left.item),
    indexOf: (source) => source.heapIndex,
    setIndex: (source, index) => {
      source.heapIndex = index;
    },
  });
  const { after = { createdAtMs: Infinity, sequence: 0 } } = search;
  for (const [owner, queue] of queues) {
    for (const state of search.state === undefined ? itemStates : [search.state]) {
      const rest = queue.olderThan(state, after);
      const item = rest.next().value;
      if (item !== undefined) sources.put({ owner, queue, rest, item, heapIndex: -1 });
    }
  }
  const items: FoundItems<Q>["items"][number][] = [];
  const isMatch = matcherOf(search, nowMs);
  let next: Age | undefined;
  for (let scanned = 0; scanned < maxScannedItems && items.length < search.limit; scanned++) {
    const source = sources.peek();
    if (source === undefined) break;
    next = source.item;
    if (isMatch(source.item, source.queue)) items.push({ owner: source.owner, age: source.item });
    const older = source.rest.next().value;
    source.item = older ?? source.item;
    if (older === undefined) sources.remove(source);
    else sources.put(source);
  }
  return { items, next: sources.size === 0 ? undefined : next };
}

/** Tests an item for all fields of a search that say what is wanted. */
export function matcherOf(
  search: ItemSearch,
  nowMs: number,
): (item: KnownItem, queue: DemandQueue) => boolean {
  const hasText = search.search === undefined ? () => true : textMatcher(search.search);
  return (item, queue) =>
    matchesFilter(item, search, nowMs) && matches(item, search) && hasText(item, queue);
}

function matches(item: KnownItem, { key, worker }: ItemSearch): boolean {
  return (
    (key === undefined || hasKey(item, key)) &&
    (worker === undefined || lastAttempts(item, 0).some((it) => it.worker === worker))
  );
}

function textMatcher(text: string): (item: KnownItem, queue: DemandQueue) => boolean {
  const lowered = text.toLowerCase();
  // The console shows the last 10 characters of a ticket, after an ellipsis.
  const ticketEnd = /^(?:…|\.{3})?([-\w]{8,})$/.exec(text)?.[1];
  return (item, queue) => {
    if (queue.name === text || item.kind === text || hasKey(item, text)) return true;
    if (ticketEnd !== undefined && queue.item(item.sequence)?.ticket.endsWith(ticketEnd))
      return true;
    const failure = failureOf(item);
    return (
      failure !== undefined && `${failure.code} ${failure.message}`.toLowerCase().includes(lowered)
    );
  };
}

function hasKey(item: KnownItem, key: string): boolean {
  if (item.idempotencyKey === key || item.orderingKey === key) return true;
  return item.fairnessKey === key || item.uniqueKey === key;
}
