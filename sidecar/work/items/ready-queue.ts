/**
 * The ready items of a queue in grant order. The highest priority that has a grantable item goes
 * first. A lower one that it has passed over `maxPassedOver` times gets the next grant. This is
 * weighted round robin: while k lower priorities wait, each gets one of 9 + k grants. Time plays no
 * part, so a backlog of any age never delays an urgent item. A new primary counts from 0.
 *
 * Within a priority the fairness keys take turns (fairness.ts), and each key is first in, first
 * out. An item that holds its key goes to the back. That does not help the key's items of lower
 * priorities, so the first grant after a hold goes to the key's oldest item.
 *
 * An ordering key lists all its open items by position, whether they are ready, delayed or leased.
 * Only the first, its head, can be granted, and it stays the head until it ends. So the order
 * depends on positions alone, which stay with the items through a failover and a restart.
 * A unique key has such a list too (unique-keys.ts). Both follow positions, so they never deadlock.
 */
import { IndexedHeap, type HeapAccess } from "../../../runtime/pure/collections/indexed-heap.ts";
import { type FairnessKey, Lane, Level } from "../core/fairness.ts";
import { type Item, laneOf } from "../core/item.ts";
import { UniqueKeys } from "./unique-keys.ts";

/** A waiting priority gets a grant for every so many that go to the highest one. */
const maxPassedOver = 9;

const byPosition: HeapAccess<Item> = {
  before: (left, right) => left.position < right.position,
  indexOf: (item) => item.keyIndex,
  setIndex: (item, index) => {
    item.keyIndex = index;
  },
};

/** Each change costs O(log n). */
export class ReadyQueue {
  readonly uniqueKeys = new UniqueKeys();
  /** The sequences of items that are never grantable. See ../queue/paging.ts. */
  readonly parked = new Set<number>();
  /** The priorities that have been used, the highest first. Most queues have one. */
  readonly #levels: Level<Item>[] = [];
  /** The open items of each ordering key. No heap is empty. */
  readonly #keys = new Map<string, IndexedHeap<Item>>();
  #grantable = 0;

  /** The number of items that could be granted now, unless the whole queue is at a limit. */
  get grantable(): number {
    return this.#grantable;
  }

  /** Lists a new or redriven item under its keys. Its position is the highest so far. */
  join(item: Item, fairnessKey: FairnessKey<Item>): void {
    item.lane = this.#lane(fairnessKey, item.priority);
    this.uniqueKeys.join(item);
    const name = item.orderingKey;
    if (name === undefined) return;
    const key = this.#keys.get(name) ?? new IndexedHeap<Item>(byPosition);
    this.#keys.set(name, key);
    key.put(item);
  }

  /** The open items of an ordering key, in no order. Undefined if there are more than `limit`. */
  ofOrderingKey(name: string, limit: number): readonly Item[] | undefined {
    const key = this.#keys.get(name);
    if (key === undefined) return [];
    return key.size > limit ? undefined : key.values();
  }

  /** The number of lanes of a priority that have an item to grant. */
  lanesOf(priority: number): number {
    return this.#levels.find((it) => it.priority === priority)?.size ?? 0;
  }

  /** Adds an item that has become ready. */
  add(item: Item): void {
    if (this.blockedBy(item) !== undefined) return;
    if (this.parked.size > 0 && this.parked.has(item.sequence)) return;
    if ((this.uniqueKeys.first(item) ?? item) !== item) return;
    const lane = laneOf(item);
    lane.add(item);
    this.#count(lane, 1);
  }

  /**
   * Removes an item that is granted, delayed or ended.
   * @param hasEnded the item will not return in this run, so its ordering key moves to the next
   *   item.
   */
  remove(item: Item, hasEnded: boolean): void {
    if (item.readyIndex >= 0) {
      const lane = laneOf(item);
      lane.remove(item);
      this.#count(lane, -1);
      // A later item must not inherit the count. A level that is only blocked retains it.
      if (hasEnded && !isWaiting(lane.level)) lane.level.passedOver = 0;
    }
    if (!hasEnded) return;
    this.uniqueKeys.leave(item);
    this.#leaveKey(item);
    const next = this.uniqueKeys.first(item);
    if (next?.state === "ready" && next.readyIndex < 0) this.add(next);
  }

  /** Takes the items of a key out of the round, or puts them back, without touching any. */
  setBlocked(key: FairnessKey<Item>, isBlocked: boolean): void {
    if (key.isBlocked === isBlocked) return;
    key.isBlocked = isBlocked;
    this.#grantable += isBlocked ? -key.queuedItems : key.queuedItems;
    for (const lane of key.lanes) lane.level.update(lane);
  }

  /** Chooses the next item, which the caller must grant. It looks at no more than ten levels. */
  choose(): Item | undefined {
    const item = this.#next();
    item?.lane?.level.endTurn(item.lane);
    return item;
  }

  /**
   * The next item of the highest priority that has not failed before. Its grant takes no turn of
   * its key or priority, because a retry that it passes could otherwise lose every turn.
   */
  nextFirstAttempt(): Item | undefined {
    for (const level of this.#levels) {
      const item = level.nextFirstAttempt();
      if (item !== undefined) return item;
    }
    return undefined;
  }

  /** @returns n if this priority gets one of n grants, or undefined if no higher one waits. */
  shareOf(priority: number): number | undefined {
    const [highest, ...lower] = this.#levels.filter(isWaiting);
    return (highest?.priority ?? 0) > priority ? maxPassedOver + lower.length : undefined;
  }

  /** When the oldest grantable item became ready. Undefined if there is none. */
  oldestSinceMs(): number | undefined {
    let oldest: number | undefined;
    for (const level of this.#levels) {
      const item = level.oldest();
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

  #next(): Item | undefined {
    if (this.#levels.length === 1) return this.#levels[0]?.next();
    const due = this.#levels.find(isDue);
    const chosen = due ?? this.#levels.find(isWaiting);
    if (chosen === undefined) return undefined;
    if (due === undefined) for (const it of this.#levels) if (isWaiting(it)) it.passedOver += 1;
    chosen.passedOver = 0;
    const item = chosen.next();
    const key = item?.lane?.key;
    if (key?.owesTurn !== true) return item;
    key.owesTurn = false;
    const firsts = key.lanes.flatMap((lane) => lane.first() ?? []);
    return firsts.sort((one, other) => one.order - other.order)[0];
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

  #count(lane: Lane<Item>, change: 1 | -1): void {
    lane.level.update(lane);
    lane.key.queuedItems += change;
    if (!lane.key.isBlocked) this.#grantable += change;
  }

  #lane(key: FairnessKey<Item>, priority: number): Lane<Item> {
    for (const lane of key.lanes) if (lane.level.priority === priority) return lane;
    const level = this.#levels.find((it) => it.priority === priority) ?? new Level<Item>(priority);
    if (!this.#levels.includes(level)) {
      this.#levels.push(level);
      this.#levels.sort((one, other) => other.priority - one.priority);
    }
    const lane = new Lane(key, level);
    // `push` would reserve room for 16 more lanes in every key.
    key.lanes = key.lanes.concat(lane);
    return lane;
  }
}

function isWaiting(level: Level<Item>): boolean {
  return level.size > 0;
}

function isDue(level: Level<Item>): boolean {
  return level.passedOver >= maxPassedOver && isWaiting(level);
}
