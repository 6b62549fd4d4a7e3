/** An application that polls may pause this long between two pulls, and still counts as free. */
const maxPauseMs = 15_000;

/**
 * Measures for how long an application has asked for more jobs than it has got. It ignores credit
 * and channels, so that `spillway status` also shows faults in those.
 */
export class FreeSlots {
  #sinceMs = 0;
  #askedAtMs = -Infinity;
  #isAsking = false;

  /** Call this at the end of each tick. @param isAsking A pull waits, and a slot is free. */
  observe(isAsking: boolean, nowMs: number): void {
    if (isAsking && this.seconds(nowMs) === undefined) this.#sinceMs = nowMs;
    if (isAsking || this.#isAsking) this.#askedAtMs = nowMs;
    this.#isAsking = isAsking;
  }

  /** The application has all the jobs that it wants, or that it may have. */
  fill(): void {
    this.#askedAtMs = -Infinity;
    this.#isAsking = false;
  }

  /** Undefined unless a slot is free. */
  seconds(nowMs: number): number | undefined {
    const isFree = this.#isAsking || nowMs - this.#askedAtMs <= maxPauseMs;
    return isFree ? (nowMs - this.#sinceMs) / 1_000 : undefined;
  }
}
