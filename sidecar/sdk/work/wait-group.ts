/** Counts operations in flight, like Go's `sync.WaitGroup`. */
export class WaitGroup {
  #count = 0;
  #waiters: (() => void)[] = [];

  /** Each call must be matched by one `end`. */
  add(): void {
    this.#count += 1;
  }

  done(): void {
    this.#count -= 1;
    if (this.#count === 0) {
      const waiters = this.#waiters;
      this.#waiters = [];
      waiters.forEach((resolve) => resolve());
    }
  }

  /** Resolves with true when nothing is in flight, or with false after `graceMs`. */
  async wait(graceMs: number): Promise<boolean> {
    if (this.#count === 0) {
      return true;
    }
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(() => resolve(false), graceMs);
    this.#waiters.push(() => resolve(true));
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
    }
  }
}
