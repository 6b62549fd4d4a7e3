/** With a sample at least every 10 s, these cover at most 5 minutes. */
const maxSamples = 30;

/** The increase of a counter over its last samples. */
export class RecentGrowth {
  /** Never empty after the first sample. */
  #counts: number[] = [];

  sample(count: number): void {
    // The counter was reset, as happens with a new table.
    if (count < (this.#counts.at(-1) ?? 0)) this.#counts = [0];
    this.#counts.push(count);
    if (this.#counts.length > maxSamples) this.#counts.shift();
  }

  /** The increase from the oldest sample to `count`. 0 before the first sample. */
  increaseTo(count: number): number {
    return Math.max(0, count - (this.#counts[0] ?? count));
  }
}
