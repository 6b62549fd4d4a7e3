/** One FIFO queue. Entries before `head` have been consumed, because `shift` would be slow. */
interface Line<Waiting> {
  waiting: Waiting[];
  first: number;
}

/** A fair queue: one FIFO queue for each key, served round robin. */
export class FairLines<Waiting> {
  /** In round-robin order. None is empty. */
  readonly #lines = new Map<string, Line<Waiting>>();
  #size = 0;

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** The number of entries in all queues. */
  get size(): number {
    return this.#size;
  }

  add(name: string, waiting: Waiting): void {
    const line = this.#lines.get(name);
    if (line === undefined) this.#lines.set(name, { waiting: [waiting], first: 0 });
    else line.waiting.push(waiting);
    this.#size += 1;
  }

  /** Removes and returns the next entry, or undefined if there is none. */
  next(): Waiting | undefined {
    const [first] = this.#lines;
    if (first === undefined) return undefined;
    const [name, line] = first;
    const next = line.waiting[line.first];
    line.first += 1;
    this.#size -= 1;
    this.#lines.delete(name);
    if (line.first === line.waiting.length) return next;
    this.#lines.set(name, line);
    // Compact once half of the array is consumed, so that each entry moves once on average.
    if (line.first >= 32 && line.first * 2 >= line.waiting.length) {
      line.waiting = line.waiting.slice(line.first);
      line.first = 0;
    }
    return next;
  }
}
