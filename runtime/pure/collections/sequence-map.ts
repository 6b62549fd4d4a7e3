/**
 * A map whose keys are sequence numbers, such as those of jobs and calls. A key selects a page and
 * a slot in it, and an empty page is removed. Unlike a Map, it does not retain deleted members (see
 * churn-map.ts). Operations take O(1). Memory is one page of 64 slots for each range of 64 keys
 * that has a member.
 */
const pageSize = 64;

interface Page<V> {
  readonly slots: (V | undefined)[];
  count: number;
}

/** Keys are integers, 0 … 2^53 − 1; members are never undefined. */
export class SequenceMap<V extends object> {
  readonly #pages = new Map<number, Page<V>>();
  /** A cache of the page that was accessed last. */
  #page: Page<V> | undefined;
  #pageNumber = -1;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: number): V | undefined {
    return this.#pageOf(key)?.slots[key % pageSize];
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  set(key: number, member: V): void {
    const page = this.#pageOf(key) ?? this.#newPage(key);
    const slot = key % pageSize;
    if (page.slots[slot] === undefined) {
      page.count += 1;
      this.#size += 1;
    }
    page.slots[slot] = member;
  }

  /** @returns false if the key was absent. */
  delete(key: number): boolean {
    const page = this.#pageOf(key);
    const slot = key % pageSize;
    if (page?.slots[slot] === undefined) return false;
    page.slots[slot] = undefined;
    page.count -= 1;
    this.#size -= 1;
    if (page.count === 0) {
      this.#pages.delete(Math.floor(key / pageSize));
      this.#page = undefined;
      this.#pageNumber = -1;
    }
    return true;
  }

  /** The members in key order, provided that the pages were created in that order. */
  *values(): Generator<V> {
    for (const { slots } of this.#pages.values()) {
      for (const member of slots) if (member !== undefined) yield member;
    }
  }

  /** The members whose keys are above `key`, in key order. It sorts the pages first. */
  *after(key: number): Generator<V> {
    const first = Math.floor((key + 1) / pageSize);
    const numbers = Float64Array.from(this.#pages.keys()).filter((it) => it >= first);
    for (const number of numbers.sort()) {
      const slots = this.#pages.get(number)?.slots ?? [];
      for (let slot = number === first ? (key + 1) % pageSize : 0; slot < slots.length; slot++) {
        const member = slots[slot];
        if (member !== undefined) yield member;
      }
    }
  }

  #pageOf(key: number): Page<V> | undefined {
    const number = Math.floor(key / pageSize);
    if (number === this.#pageNumber) return this.#page;
    const page = this.#pages.get(number);
    if (page !== undefined) {
      this.#page = page;
      this.#pageNumber = number;
    }
    return page;
  }

  #newPage(key: number): Page<V> {
    const slots = Array<V | undefined>(pageSize).fill(undefined);
    const page = { slots, count: 0 };
    this.#pageNumber = Math.floor(key / pageSize);
    this.#pages.set(this.#pageNumber, page);
    this.#page = page;
    return page;
  }
}
