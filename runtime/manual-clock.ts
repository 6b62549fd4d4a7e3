import type { Timers } from "./clock.ts";
import type { Clock } from "./pure/ports.ts";

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
}

/** A clock with timers for tests. Its time passes only when the test says so. */
export class ManualClock implements Clock, Timers {
  readonly #timers = new Set<Timer>();
  #nowMs: number;

  /** @param startMs is not 0 by default, so that code which takes 0 for "never" is noticed. */
  constructor(startMs = 1_000) {
    this.#nowMs = startMs;
  }

  /** The number of timers that wait. */
  get timerCount(): number {
    return this.#timers.size;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  /** Moves to a time that is not in the past, and fires no timer. @returns that time. */
  advanceTo(nowMs: number): number {
    if (!(nowMs >= this.#nowMs)) throw new Error(`time does not go back: ${nowMs} ms`);
    this.#nowMs = nowMs;
    return nowMs;
  }

  /** Moves to the first timer due by `untilMs`, and fires it. @returns false if there is none. */
  fireNext(untilMs: number): boolean {
    let next: Timer | undefined;
    for (const timer of this.#timers) {
      if (timer.atMs <= untilMs && timer.atMs < (next?.atMs ?? Infinity)) next = timer;
    }
    if (next === undefined) return false;
    this.#timers.delete(next);
    this.#nowMs = Math.max(this.#nowMs, next.atMs);
    next.callback();
    return true;
  }
}
