const windowSize = 256;

/**
 * The sequence numbers seen from one sender: the highest, and a bitmap of the 256 up to it. A late
 * packet is still accepted, but only once. Source: RFC 4303 §3.4.3.
 */
export class ReplayWindow {
  #highest = 0;
  readonly #seen = new Uint8Array(windowSize);

  /**
   * Marks a sequence number as seen.
   * @param sequence An integer from 1 to 2^53 − 1.
   * @returns `new` the first time, `duplicate` after that, and `old` if it is 256 or more behind.
   */
  accept(sequence: number): "new" | "duplicate" | "old" {
    if (sequence + windowSize <= this.#highest) return "old";
    if (sequence > this.#highest) {
      // The slots in between now belong to numbers that have not been seen.
      if (sequence - this.#highest >= windowSize) this.#seen.fill(0);
      else for (let n = this.#highest + 1; n < sequence; n++) this.#seen[n % windowSize] = 0;
      this.#highest = sequence;
    } else if (this.#seen[sequence % windowSize] === 1) {
      return "duplicate";
    }
    this.#seen[sequence % windowSize] = 1;
    return "new";
  }
}
