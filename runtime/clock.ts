/**
 * The real clocks, timers and random numbers. A main file (or the SDK's embedded node) injects
 * them, so that tests can advance time instead of sleeping.
 */
import type { Clock, Random } from "./pure/ports.ts";

/** Wall-clock time. Never use it to measure elapsed time. */
export interface WallClock {
  /** @returns ms since 1970-01-01 UTC. The value may jump. */
  nowEpochMs(): number;
}

/** One-shot timers. */
export interface Timers {
  /**
   * Calls `callback` once after a delay.
   * @param delayMs is clamped to 0 … 2^31 − 1. A caller that waits longer must check the clock in
   *   its callback.
   * @returns an idempotent function that cancels the timer.
   */
  after(delayMs: number, callback: () => void): () => void;
}

/** Node stores delays as signed 32-bit numbers. A longer delay would fire at once. */
const maxDelayMs = 2 ** 31 - 1;

/** Monotonic time of this process. */
export const realClock: Clock = { nowMs: () => performance.now() };

/**
 * The monotonic clock that all processes of a host share. `realClock` starts at 0 in each process.
 */
export const realHostClock: Clock = {
  nowMs() {
    const time = process.hrtime();
    return time[0] * 1_000 + time[1] / 1_000_000;
  },
};

export const realWallClock: WallClock = { nowEpochMs: () => Date.now() };

/** For jitter and random choices, not for secrets. */
export const realRandom: Random = { next: () => Math.random() };

/** Node's timers. A pending timer keeps the process alive. */
export const realTimers: Timers = {
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), maxDelayMs));
    return () => {
      clearTimeout(timer);
    };
  },
};
