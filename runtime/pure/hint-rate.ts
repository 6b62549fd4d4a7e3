/** Tells a flood of hints from a trickle. sidecar/work/window/hints.ts explains hints. */

/** At a higher rate each poll finds several rows, which costs much less than a scan for each. */
const maxHintsPerSecond = 64;

export class HintRate {
  #second = 0;
  #count = 0;
  #countBefore = 0;

  /** Counts a hint. @returns false if this second or the one before has had too many. */
  admits(nowMs: number): boolean {
    const second = Math.floor(nowMs / 1_000);
    if (second !== this.#second) {
      this.#countBefore = second === this.#second + 1 ? this.#count : 0;
      this.#second = second;
      this.#count = 0;
    }
    this.#count += 1;
    return Math.max(this.#count, this.#countBefore) <= maxHintsPerSecond;
  }
}
