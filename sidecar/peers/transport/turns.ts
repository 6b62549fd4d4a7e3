/**
 * Batches the work of one tick, which is one event and the callbacks that follow from it. Inputs
 * that arrive in one chunk reach an engine together, and the output is sent in one write.
 */
export interface Turns {
  /** Calls back when the running code has returned, before the next event. */
  afterTurn(callback: () => void): void;
  /**
   * Calls back when the tick has no work left: all `afterTick` callbacks have run, as have the
   * promises that they settled and the callbacks that those scheduled.
   */
  atEnd(callback: () => void): void;
}

/**
 * After this many passes, the scheduler yields to timers, signals and I/O. Work inside one node
 * could otherwise starve the event loop.
 */
const maxTicks = 64;

/**
 * Runs callbacks in passes, each in one `process.nextTick`. A pass runs before the promises that it
 * settles, so the work that those cause needs another pass. `atTickEnd` callbacks wait until a pass
 * finds no other work.
 */
class NodeTurns implements Turns {
  readonly #work: (() => void)[] = [];
  readonly #ends: (() => void)[] = [];
  #scheduled = false;
  #ticks = 0;

  afterTurn(callback: () => void): void {
    this.#work.push(callback);
    this.#schedule();
  }

  atEnd(callback: () => void): void {
    this.#ends.push(callback);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    if (this.#mayTick()) process.nextTick(this.#run);
    else setImmediate(this.#run);
  }

  /** Counts a pass. Returns false when it is time to yield to the event loop. */
  #mayTick(): boolean {
    this.#ticks += 1;
    if (this.#ticks < maxTicks) return true;
    this.#ticks = 0;
    return false;
  }

  readonly #run = (): void => {
    const callbacks = (this.#work.length > 0 ? this.#work : this.#ends).splice(0);
    let done = 0;
    try {
      for (const callback of callbacks) {
        done += 1;
        callback();
      }
    } finally {
      // If a callback threw, the remaining ones run first in the next pass.
      if (done < callbacks.length) this.#work.unshift(...callbacks.slice(done));
      this.#scheduled = this.#work.length > 0 || this.#ends.length > 0;
      if (this.#scheduled) this.#goOn();
    }
  };

  #goOn(): void {
    if (this.#mayTick()) {
      queueMicrotask(this.#nextTick);
      return;
    }
    // Flush the output in the next pass, even if work is left.
    this.#work.push(...this.#ends.splice(0));
    setImmediate(this.#run);
  }

  readonly #nextTick = (): void => {
    process.nextTick(this.#run);
  };
}

export const realTurns: Turns = new NodeTurns();
