/** Counts operations in flight, like Go's `sync.WaitGroup`. */
export class WaitGroup {
  /** Whether operations in flight keep the process alive, because their sockets do not. */
  keepsProcessAlive = false;
  #count = 0;
  #keepAlive: NodeJS.Timeout | undefined;
  #waiters: (() => void)[] = [];

  /** Each call must be matched by one `done`. */
  add(): void {
    this.#count += 1;
    if (this.keepsProcessAlive) this.#keepAlive ??= setInterval(() => undefined, 3_600_000);
  }

  done(): void {
    this.#count -= 1;
    if (this.#count === 0) {
      clearInterval(this.#keepAlive);
      this.#keepAlive = undefined;
      const waiters = this.#waiters;
      this.#waiters = [];
      waiters.forEach((resolve) => resolve());
    }
  }

  /**
   * Resolves with true when nothing is in flight, or with false after `graceMs`.
   * @param testMode ends the wait when all that is due has run, because its clock stands still.
   */
  async wait(graceMs: number, testMode?: { advance(ms: number): Promise<void> }): Promise<boolean> {
    if (this.#count === 0) {
      return true;
    }
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const giveUp = () => resolve(false);
    const timer = setTimeout(giveUp, graceMs);
    this.#waiters.push(() => resolve(true));
    if (graceMs > 0) testMode?.advance(0).then(giveUp, giveUp);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
    }
  }
}
