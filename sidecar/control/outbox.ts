/** A bounded queue of outgoing messages, which is read as an async iterable. */
export class Outbox<T> implements AsyncIterable<T> {
  readonly #bound: number;
  readonly #waiting: T[] = [];
  #wake: (() => void) | undefined;
  #closed = false;
  #isFinishing = false;

  constructor(bound: number) {
    this.#bound = bound;
  }

  /** @returns false, without queuing the message, if the outbox is full or closed. */
  push(message: T): boolean {
    if (this.#closed || this.#waiting.length >= this.#bound) return false;
    this.#waiting.push(message);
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
    this.#waiting.length = 0;
    this.#wake?.();
  }

  /** Supports only one reader. */
  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    while (!this.#closed) {
      const next = this.#waiting.shift();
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
