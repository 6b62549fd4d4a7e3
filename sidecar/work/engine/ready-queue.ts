/**
 * The ready items of a queue in grant order: highest priority first, and first in, first out within
 * a priority. An item gains one point of priority for each 30 s that it waits.
 *
 * An ordering key lists all its open items by position, whether they are ready, delayed or leased.
 * Only the first, its head, can be granted, and it stays the head until it ends. So the order
 * depends on positions alone, which move with the items to another pod and through a restart.
 */
import { IndexedHeap, type HeapAccess } from "../../../runtime/pure/indexed-heap.ts";
import type { Item } from "./item.ts";

/** Waiting this long raises an item's priority by one. */
export const agingStepMs = 30_000;

const priorityCount = 10;

const byOrder: HeapAccess<Item> = {
  before: (left, right) => left.order < right.order,
  indexOf: (item) => item.readyIndex,
  setIndex: (item, index) => {
    item.readyIndex = index;
  },
};

const byPosition: HeapAccess<Item> = {
  before: (left, right) => left.position < right.position,
  indexOf: (item) => item.keyIndex,
  setIndex: (item, index) => {
    item.keyIndex = index;
  },
};

/** Each change costs O(log n). */
export class ReadyQueue {
  readonly #levels: readonly IndexedHeap<Item>[];
  /** The open items of each ordering key. No heap is empty. */
  readonly #keys = new Map<string, IndexedHeap<Item>>();
  #grantable = 0;

  constructor() {
    this.#levels = Array.from({ length: priorityCount }, () => new IndexedHeap<Item>(byOrder));
  }

  /** The number of items that could be granted now. */
  get grantable(): number {
    return this.#grantable;
  }

  /** Lists a new or redriven item under its ordering key. Its position is the highest so far. */
  joinKey(item: Item): void {
    const name = item.orderingKey;
    if (name === undefined) return;
    const key = this.#keys.get(name) ?? new IndexedHeap<Item>(byPosition);
    this.#keys.set(name, key);
    key.put(item);
  }

  /** Adds an item that has become ready. */
  add(item: Item): void {
    if (this.blockedBy(item) !== undefined) return;
    this.#level(item).put(item);
    this.#grantable += 1;
  }

  /**
   * Removes an item that is granted, delayed or ended.
   * @param hasEnded the item will not return in this run, so its ordering key moves to the next
   *   item.
   */
  remove(item: Item, hasEnded: boolean): void {
    if (item.readyIndex >= 0) {
      this.#level(item).remove(item);
      this.#grantable -= 1;
    }
    if (hasEnded) this.#leaveKey(item);
  }

  /** The next item to grant, without removing it. Takes at most ten comparisons. */
  next(nowMs: number): Item | undefined {
    if (this.#grantable === 0) return undefined;
    let best: Item | undefined;
    let bestPriority = -1;
    for (const level of this.#levels) {
      const item = level.peek();
      if (item === undefined) continue;
      const priority = agedPriority(item, nowMs);
      if (
        best === undefined ||
        priority > bestPriority ||
        (priority === bestPriority && item.order < best.order)
      ) {
        best = item;
        bestPriority = priority;
      }
    }
    return best;
  }

  /** When the oldest grantable item became ready. Undefined if there is none. */
  oldestSinceMs(): number | undefined {
    let oldest: number | undefined;
    for (const level of this.#levels) {
      const item = level.peek();
      if (item !== undefined && (oldest === undefined || item.readySinceMs < oldest)) {
        oldest = item.readySinceMs;
      }
    }
    return oldest;
  }

  /** The head of the item's ordering key, if that is another item. */
  blockedBy(item: Item): Item | undefined {
    const name = item.orderingKey;
    const head = name === undefined ? undefined : this.#keys.get(name)?.peek();
    return head === item ? undefined : head;
  }

  #leaveKey(item: Item): void {
    const name = item.orderingKey;
    const key = name === undefined ? undefined : this.#keys.get(name);
    if (name === undefined || key === undefined) return;
    const wasHead = key.peek() === item;
    key.remove(item);
    const head = key.peek();
    if (head === undefined) this.#keys.delete(name);
    else if (wasHead && head.state === "ready") this.add(head);
  }

  #level(item: Item): IndexedHeap<Item> {
    const level = this.#levels[item.priority];
    if (level === undefined) throw new RangeError(`priority ${String(item.priority)}`);
    return level;
  }
}

/** The item's priority plus aging, which counts from when it first became ready. */
function agedPriority(item: Item, nowMs: number): number {
  return item.priority + Math.floor((nowMs - item.readySinceMs) / agingStepMs);
}
