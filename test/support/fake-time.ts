import type { TickScheduler } from "../../sidecar/peers/transport/index.ts";
import { FakeClock } from "./fake-clock.ts";

/** A fake clock with timers and a tick scheduler. Timers fire only when a test advances it. */
export class FakeTime extends FakeClock implements TickScheduler {
  #tickEndCallbacks: (() => void)[] = [];

  afterTick(callback: () => void): void {
    queueMicrotask(callback);
  }

  atTickEnd(callback: () => void): void {
    this.#tickEndCallbacks.push(callback);
  }

  /** Advances the clock. Ticks, promises and timers run in order, each timer at its due time. */
  async elapse(ms: number): Promise<void> {
    const endMs = this.nowMs() + ms;
    await this.#settle();
    while (this.fireNext(endMs)) await this.#settle();
    this.advanceTo(endMs);
  }

  /** Lets time pass in steps of 1 ms until the condition holds; fails after `withinMs`. */
  async until(condition: () => boolean, withinMs: number, what: string): Promise<void> {
    for (let passedMs = 0; passedMs <= withinMs; passedMs++) {
      await this.elapse(passedMs === 0 ? 0 : 1);
      if (condition()) return;
    }
    throw new Error(`not within ${withinMs} ms: ${what}`);
  }

  async #settle(): Promise<void> {
    this.#endTick();
    // Promises that wait for promises: a few rounds are enough for everything in this repository.
    for (let round = 0; round < 10; round++) {
      await Promise.resolve();
      this.#endTick();
    }
  }

  #endTick(): void {
    for (
      let callbacks = this.#tickEndCallbacks;
      callbacks.length > 0;
      callbacks = this.#tickEndCallbacks
    ) {
      this.#tickEndCallbacks = [];
      for (const callback of callbacks) callback();
    }
  }
}
