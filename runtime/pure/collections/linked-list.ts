/** A member of a `LinkedList`. Only the list changes these fields. */
export interface Linked<T> {
  older: T | undefined;
  newer: T | undefined;
}

/** A FIFO queue whose members store their links, so that any of them can be removed in O(1). */
export class LinkedList<T extends Linked<T>> {
  #oldest: T | undefined;
  #newest: T | undefined;

  /** The oldest member. */
  peek(): T | undefined {
    return this.#oldest;
  }

  /** Appends a member that is in no list. */
  put(member: T): void {
    member.older = this.#newest;
    if (this.#newest === undefined) this.#oldest = member;
    else this.#newest.newer = member;
    this.#newest = member;
  }

  /** Removes a member of this list. */
  remove(member: T): void {
    const { older, newer } = member;
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    member.older = member.newer = undefined;
  }
}
