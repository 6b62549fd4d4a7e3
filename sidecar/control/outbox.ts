/** A bounded queue of outgoing messages, which is read as an async iterable. */
export class Outbox<T> implements AsyncIterable<T> {
  readonly #capacity: number;
  readonly #queue: T[] = [];
  #wake: (() => void) | undefined;
  #closed = false;
  #isFinishing = false;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /**
   * @param isOutdated finds a queued message that is dropped, because this one supersedes it.
   * @returns false, without queuing the message, if the outbox is full or closed.
   */
  push(message: T, isOutdated?: (queued: T) => boolean): boolean {
    const index = isOutdated ? this.#queue.findIndex(isOutdated) : -1;
    if (index >= 0) this.#queue.splice(index, 1);
    if (this.#closed || this.#queue.length >= this.#capacity) return false;
    this.#queue.push(message);
    this.#wake?.();
    return true;
  }

  /** Ends the iteration once all queued messages have been read. */
  finish(): void {
    this.#isFinishing = true;
    this.#wake?.();
  }

  /** Ends the iteration immediately and drops the queued messages. */
  close(): void {
    this.#closed = true;
    this.#queue.length = 0;
    this.#wake?.();
  }

  /** Supports only one reader. */
  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    while (!this.#closed) {
      const next = this.#queue.shift();
      if (next !== undefined) {
        yield next;
        continue;
      }
      if (this.#isFinishing) return;
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#wake = resolve;
      await promise;
      this.#wake = undefined;
    }
  }
}
