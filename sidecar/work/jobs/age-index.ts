/** A job's sort key by age. It is unique, because a node's queues share one sequence counter. */
export interface Age {
  readonly createdAtMs: number;
  readonly sequence: number;
}

export function isOlder(one: Age, other: Age): boolean {
  return one.createdAtMs === other.createdAtMs
    ? one.sequence < other.sequence
    : one.createdAtMs < other.createdAtMs;
}

const pageSize = 64;

/**
 * Jobs sorted by age, in pages: the leaves of a B+ tree. Sequences alone would not do, because a
 * forwarded job is older than its sequence. Adding the newest job and removing the oldest need no
 * search.
 */
export class AgeIndex<T extends Age> {
  /** The oldest first. No page is empty. */
  readonly #pages: T[][] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(member: T): void {
    this.#size += 1;
    const last = this.#pages.at(-1);
    const newest = last?.at(-1);
    if (last === undefined || newest === undefined || isOlder(newest, member)) {
      if (last !== undefined && last.length < pageSize) last.push(member);
      else this.#pages.push([member]);
      return;
    }
    const number = this.#pageOf(member);
    const page = this.#pages[number] ?? last;
    page.splice(slotOf(page, member), 0, member);
    if (page.length >= 2 * pageSize) this.#pages.splice(number + 1, 0, page.splice(pageSize));
  }

  remove(member: T): void {
    const isOldest = this.#pages[0]?.[0] === member;
    const number = isOldest ? 0 : this.#pageOf(member);
    const page = this.#pages[number] ?? [];
    const slot = isOldest ? 0 : page.indexOf(member);
    if (slot < 0) return;
    this.#size -= 1;
    if (page.length === 1) this.#pages.splice(number, 1);
    else if (slot === 0) page.shift();
    else page.splice(slot, 1);
  }

  /** The members that are older than `age`, the newest first. Change nothing while iterating. */
  *olderThan(age: Age): Generator<T, undefined> {
    for (let number = this.#pageOf(age); number >= 0; number--) {
      const page = this.#pages[number] ?? [];
      yield* page.slice(0, slotOf(page, age)).reverse();
    }
  }

  /** The first page that has a member which is not older, or the number of pages. */
  #pageOf(age: Age): number {
    let low = 0;
    let high = this.#pages.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (isOlder(this.#pages[middle]?.at(-1) ?? age, age)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** The number of members that are older. */
function slotOf(page: readonly Age[], age: Age): number {
  let low = 0;
  let high = page.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isOlder(page[middle] ?? age, age)) low = middle + 1;
    else high = middle;
  }
  return low;
}
