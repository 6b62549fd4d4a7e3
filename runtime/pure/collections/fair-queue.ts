/** One FIFO queue. Entries before `head` have been consumed, because `shift` would be slow. */
interface Fifo<T> {
  entries: T[];
  head: number;
}

/** A fair queue: one FIFO queue for each key, served round robin. */
export class FairQueue<T> {
  /** In round-robin order. None is empty. */
  readonly #queues = new Map<string, Fifo<T>>();
  #size = 0;

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** The number of entries in all queues. */
  get size(): number {
    return this.#size;
  }

  add(key: string, entry: T): void {
    const queue = this.#queues.get(key);
    if (queue === undefined) this.#queues.set(key, { entries: [entry], head: 0 });
    else queue.entries.push(entry);
    this.#size += 1;
  }

  /** Removes and returns the next entry, or undefined if there is none. */
  next(): T | undefined {
    const [first] = this.#queues;
    if (first === undefined) return undefined;
    const [key, queue] = first;
    const next = queue.entries[queue.head];
    queue.head += 1;
    this.#size -= 1;
    this.#queues.delete(key);
    if (queue.head === queue.entries.length) return next;
    this.#queues.set(key, queue);
    // Compact once half of the array is consumed, so that each entry moves once on average.
    if (queue.head >= 32 && queue.head * 2 >= queue.entries.length) {
      queue.entries = queue.entries.slice(queue.head);
      queue.head = 0;
    }
    return next;
  }
}
