/**
 * Detects that the host was suspended. The monotonic clock stops while a virtual machine is
 * suspended, but the clocks of other candidates run on, so a Lease can expire unnoticed. The wall
 * clock is correct again after the suspension, and so jumps ahead by its length.
 */
import type { Clock } from "../../runtime/pure/ports.ts";
import type { WallClock } from "../../runtime/clock.ts";

/** A smaller step of the wall clock counts as a correction, not as a suspension. */
const toleratedMs = 1_000;

/**
 * Compares the two clocks. Setting the wall clock forward looks like a suspension, which errs on
 * the safe side. Setting it back is ignored.
 */
export class SleepDetector {
  readonly #clock: Clock;
  readonly #wallClock: WallClock;
  #aheadMs: number;

  constructor(clock: Clock, wallClock: WallClock) {
    this.#clock = clock;
    this.#wallClock = wallClock;
    this.#aheadMs = this.#readMs();
  }

  /** How long the host was suspended since the last call, or 0. */
  sleptMs(): number {
    const before = this.#aheadMs;
    this.#aheadMs = this.#readMs();
    const sleptMs = this.#aheadMs - before;
    return sleptMs > toleratedMs ? sleptMs : 0;
  }

  #readMs(): number {
    return this.#wallClock.nowEpochMs() - this.#clock.nowMs();
  }
}
