/**
 * The ready items of a queue in the order of granting: most urgent first, a point of priority for
 * each 30 s waited, original order inside a priority.
 *
 * An ordering key lists all its open items by position, whether they are ready, delayed or leased.
 * Only the first, its head, can be granted, and it stays the head until it ends. So the order
 * depends on positions alone, which move with the items to another pod and through a restart.
 */
import { IndexedHeap, type HeapAccess } from "../../../runtime/pure/indexed-heap.ts";
import type { Item } from "./item.ts";

/** Waiting this long is worth one point of priority, ms. */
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

/** Ready items. Cost: O(log n) for each change. */
export class ReadyQueue {
  readonly #levels: readonly IndexedHeap<Item>[];
  /** The open items of each ordering key. No heap is empty. */
  readonly #keys = new Map<string, IndexedHeap<Item>>();
  #grantable = 0;

  constructor() {
    this.#levels = Array.from({ length: priorityCount }, () => new IndexedHeap<Item>(byOrder));
  }

  /** Items that could be granted now. */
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

  /** Takes in an item that became ready. */
  add(item: Item): void {
    if (this.blockedBy(item) !== undefined) return;
    this.#level(item).put(item);
    this.#grantable += 1;
  }

  /**
   * Takes an item out because it is granted, delayed or over.
   * @param over true when the item will not come back in this run: its key goes on to the next.
   */
  remove(item: Item, over: boolean): void {
    if (item.readyIndex >= 0) {
      this.#level(item).remove(item);
      this.#grantable -= 1;
    }
    if (over) this.#leaveKey(item);
  }

  /**
   * The next item to grant; it stays in the queue.
   * Cost: at most ten comparisons.
   */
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

  /** When the item that has been ready longest became so; undefined when none is. */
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

  /** The item that an ordering key waits for; undefined when the item is not held up by its key. */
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

/**
 * Priority of an item with what waiting has added. Waiting counts from when it first became ready.
 */
function agedPriority(item: Item, nowMs: number): number {
  return item.priority + Math.floor((nowMs - item.readySinceMs) / agingStepMs);
}
