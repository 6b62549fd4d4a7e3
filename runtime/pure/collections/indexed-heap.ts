/** How a heap orders its members, and where it stores their indexes. */
export interface HeapAccess<T> {
  /** True when `left` comes out first. */
  before(left: T, right: T): boolean;
  /** @returns the index that `setIndex` stored, or -1 if the member is not in the heap. */
  indexOf(member: T): number;
  setIndex(member: T, index: number): void;
}

/**
 * A binary heap whose members store their index, so that any member can be removed or moved. Every
 * change takes O(log n), and an insertion O(1) if members arrive in order.
 */
export class IndexedHeap<T> {
  readonly #members: T[] = [];
  readonly #access: HeapAccess<T>;

  constructor(access: HeapAccess<T>) {
    this.#access = access;
  }

  get size(): number {
    return this.#members.length;
  }

  /** A copy of all members, in no particular order. */
  values(): T[] {
    return [...this.#members];
  }

  /** The member that comes out first. */
  peek(): T | undefined {
    return this.#members[0];
  }

  /** The member at an index. Index 0 comes out first, and low indexes tend to follow. */
  at(index: number): T | undefined {
    return this.#members[index];
  }

  /** Whether the member is in this heap, and not in another one that stores its index alike. */
  has(member: T): boolean {
    return this.#members[this.#access.indexOf(member)] === member;
  }

  /** Adds a member, or moves one whose priority has changed. */
  put(member: T): void {
    const index = this.#access.indexOf(member);
    if (index < 0) {
      this.#members.push(member);
      this.#siftUp(member, this.#members.length - 1);
    } else {
      this.#siftDown(member, this.#siftUp(member, index));
    }
  }

  /** Removes a member, if it is in the heap. */
  remove(member: T): void {
    const index = this.#access.indexOf(member);
    if (index < 0) return;
    this.#access.setIndex(member, -1);
    const last = this.#members.pop();
    if (last === undefined || last === member) return;
    this.#siftDown(last, this.#siftUp(last, index));
  }

  /** Removes and returns the first member. */
  pop(): T | undefined {
    const first = this.#members[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  #siftUp(member: T, from: number): number {
    let index = from;
    while (index > 0) {
      const parentIndex = (index - 1) >> 1;
      const parent = this.#members[parentIndex];
      if (parent === undefined || !this.#access.before(member, parent)) break;
      this.#set(parent, index);
      index = parentIndex;
    }
    this.#set(member, index);
    return index;
  }

  #siftDown(member: T, from: number): void {
    let index = from;
    for (;;) {
      let childIndex = 2 * index + 1;
      let child = this.#members[childIndex];
      if (child === undefined) break;
      const other = this.#members[childIndex + 1];
      if (other !== undefined && this.#access.before(other, child)) {
        child = other;
        childIndex += 1;
      }
      if (!this.#access.before(child, member)) break;
      this.#set(child, index);
      index = childIndex;
    }
    this.#set(member, index);
  }

  #set(member: T, index: number): void {
    this.#members[index] = member;
    this.#access.setIndex(member, index);
  }
}
