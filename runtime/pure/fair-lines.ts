/** Waits in one line. Places before `first` are used up: to move up all others takes long. */
interface Line<Waiting> {
  waiting: Waiting[];
  first: number;
}

/** What waits for its turn, in several lines. Lines take turns. */
export class FairLines<Waiting> {
  /** In the order of their turns; none is empty. */
  readonly #lines = new Map<string, Line<Waiting>>();
  #size = 0;

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** How many wait, over all lines. */
  get size(): number {
    return this.#size;
  }

  add(name: string, waiting: Waiting): void {
    const line = this.#lines.get(name);
    if (line === undefined) this.#lines.set(name, { waiting: [waiting], first: 0 });
    else line.waiting.push(waiting);
    this.#size += 1;
  }

  /** Takes out whose turn it is; undefined: nobody waits. */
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
    // Once half of the places are used up: each is moved once on average.
    if (line.first >= 32 && line.first * 2 >= line.waiting.length) {
      line.waiting = line.waiting.slice(line.first);
      line.first = 0;
    }
    return next;
  }
}
