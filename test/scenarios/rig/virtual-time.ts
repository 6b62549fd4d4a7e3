import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "vitest";
import { ManualClock } from "../../../runtime/manual-clock.ts";

/** A command, the engine's yield, a statement and the event that follows take a turn each. */
const quietTurns = 6;

/** A call that takes longer than this on the clock hangs. */
const maxCallMs = 120_000;

/** A clock that jumps to its next timer when a scenario waits, and nothing else happens. */
export class VirtualTime extends ManualClock {
  readonly #pending = new Set<Promise<unknown>>();
  #quietTurns = 0;
  #waitCount = 0;
  #isRunning = false;

  nowEpochMs(): number {
    return 1_800_000_000_000 + Math.floor(this.nowMs());
  }

  /** Something has happened, and more may follow from it. */
  readonly stir = (): void => {
    this.#quietTurns = 0;
  };

  /** No timer fires before this work has ended. */
  holdFor<T>(work: Promise<T>): Promise<T> {
    this.#pending.add(work);
    return work.finally(() => {
      this.#pending.delete(work);
      this.stir();
    });
  }

  wait(durationMs: number): Promise<void> {
    const passed = new Promise<void>((resolve) => this.after(durationMs, resolve));
    return this.runUntil(passed, durationMs + 1);
  }

  /** Lets time pass until the promise has settled. */
  async runUntil<T>(promise: Promise<T>, limitMs = maxCallMs): Promise<T> {
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const cancel = this.after(limitMs, resolve);
    this.#waitCount += 1;
    this.stir();
    if (!this.#isRunning) void this.#run();
    try {
      const settled = await Promise.race([promise.then((value) => ({ value })), timeout]);
      if (settled === undefined) return expect.fail(`The call has not ended within ${limitMs} ms.`);
      return settled.value;
    } finally {
      cancel();
      this.#waitCount -= 1;
    }
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#waitCount > 0) {
      if (this.#pending.size === 0 && ++this.#quietTurns > quietTurns) {
        this.stir();
        this.fireNext(Infinity);
      }
      await nextTurn();
    }
    this.#isRunning = false;
  }
}
