import { IndexedHeap } from "../../runtime/pure/collections/indexed-heap.ts";

/** A member of a `DelayQueue`. Its fields may be changed only while it is not queued. */
export interface DelayQueueMember {
  /** The Unix time before which it is not returned. */
  readyAtMs: number;
  /** The ready member with the lowest rank is returned first. */
  rank: number;
  /** Maintained by the queue. -1 if the member is not queued. */
  heapIndex: number;
}

/**
 * A priority queue whose members become ready at a given time. A member may be in only one queue.
 * Every change takes O(log n).
 */
export class DelayQueue<T extends DelayQueueMember> {
  readonly #ready = new IndexedHeap<T>({
    before: (left, right) => left.rank < right.rank,
    indexOf: ({ heapIndex }) => heapIndex,
    setIndex: setHeapIndex,
  });
  readonly #waiting = new IndexedHeap<T>({
    before: (left, right) => left.readyAtMs < right.readyAtMs,
    indexOf: ({ heapIndex }) => heapIndex,
    setIndex: setHeapIndex,
  });
  /** All members that are ready at this time are in `#ready`. */
  #readyUpToMs = Number.NEGATIVE_INFINITY;

  /** Adds a member that is not queued. `nowMs` must never decrease. */
  add(member: T, nowMs: number): void {
    this.#advance(nowMs);
    this.#heapOf(member).put(member);
  }

  /** The member must be in this queue. */
  remove(member: T): void {
    this.#heapOf(member).remove(member);
  }

  /** Removes and returns the first ready member, if there is one. */
  take(nowMs: number): T | undefined {
    this.#advance(nowMs);
    return this.#ready.pop();
  }

  /** When the next member is ready, but not before now. Infinity if the queue is empty. */
  nextMs(nowMs: number): number {
    this.#advance(nowMs);
    if (this.#ready.size > 0) return nowMs;
    return this.#waiting.peek()?.readyAtMs ?? Number.POSITIVE_INFINITY;
  }

  #advance(nowMs: number): void {
    this.#readyUpToMs = Math.max(this.#readyUpToMs, nowMs);
    for (;;) {
      const first = this.#waiting.peek();
      if (first === undefined || first.readyAtMs > this.#readyUpToMs) return;
      this.#waiting.remove(first);
      this.#ready.put(first);
    }
  }

  #heapOf({ readyAtMs }: T): IndexedHeap<T> {
    return readyAtMs > this.#readyUpToMs ? this.#waiting : this.#ready;
  }
}

function setHeapIndex(member: DelayQueueMember, index: number): void {
  member.heapIndex = index;
}
