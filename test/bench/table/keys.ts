/** Keys as an application has them: each a fresh string, cut from a cookie or a header. */
import { SeededRandom } from "../../support/seeded-random.ts";

/** Length of a key, bytes. */
export const keyBytes = 24;
/** How uneven requests are: the usual figure for sessions and pages. */
const skew = 0.99;

/** A key space, and sequences of its keys. */
export class Keys {
  readonly count: number;
  readonly #text: Buffer;
  readonly #random = new SeededRandom(1);

  constructor(count: number) {
    this.count = count;
    this.#text = Buffer.alloc(count * keyBytes, ".");
    for (let key = 0; key < count; key += 1) {
      this.#text.write(`session-${key.toString(36).padStart(8, "0")}`, key * keyBytes, "latin1");
    }
  }

  /** A new string each time: one that was looked up before is found by its pointer alone. */
  fresh(key: number): string {
    return this.#text.toString("latin1", key * keyBytes, (key + 1) * keyBytes);
  }

  /** Keys, each as likely as the others. */
  uniform(length: number): Uint32Array {
    return new Uint32Array(length).map(() => Math.floor(this.#random.next() * this.count));
  }

  /** Keys of which the n-th most frequent comes 1 ÷ n^0.99 as often as the first. */
  zipf(length: number): Uint32Array {
    const weights = new Float64Array(this.count);
    let sum = 0;
    for (let rank = 0; rank < this.count; rank += 1) {
      sum += (rank + 1) ** -skew;
      weights[rank] = sum;
    }
    const order = this.#shuffled();
    return new Uint32Array(length).map(
      () => order[firstAtLeast(weights, this.#random.next() * sum)] ?? 0,
    );
  }

  #shuffled(): Uint32Array {
    const order = new Uint32Array(this.count).map((_, index) => index);
    for (let index = this.count - 1; index > 0; index -= 1) {
      const other = Math.floor(this.#random.next() * (index + 1));
      const kept = order[index] ?? 0;
      order[index] = order[other] ?? 0;
      order[other] = kept;
    }
    return order;
  }
}

function firstAtLeast(sorted: Float64Array, wanted: number): number {
  let low = 0;
  let high = sorted.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? 0) < wanted) low = middle + 1;
    else high = middle;
  }
  return low;
}
