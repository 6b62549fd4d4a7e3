/**
 * SipHash-2-4 of a number: 64 bits that cannot be predicted without the key, even from many known
 * pairs of number and hash. It is computed in 32-bit words for speed, because it runs at least once
 * for each job.
 *
 * Source: J.-P. Aumasson, D. J. Bernstein, "SipHash: a fast short-input PRF", 2012.
 */

/** The length of the input in bytes, 8, in the highest byte of the last block. */
const lastBlock = 8 << 24;
const compressionRounds = 2;
const finalRounds = 4;

/** `hash` leaves its result in `low` and `high`, as signed 32-bit words. */
export class SipHash {
  low = 0;
  high = 0;
  readonly #key: readonly [number, number, number, number];

  /** @param key 16 secret bytes. */
  constructor(key: Uint8Array) {
    const words = new DataView(key.buffer, key.byteOffset, key.length);
    const word = (index: number): number => words.getInt32(4 * index, true);
    this.#key = [word(0), word(1), word(2), word(3)];
  }

  /** @param value an integer from 0 to 2^53 − 1, hashed as 8 little-endian bytes. */
  hash(value: number): void {
    const [k0, k1, k2, k3] = this.#key;
    const low = value | 0;
    const high = (value / 0x1_0000_0000) | 0;
    // The paper's v0 … v3, as low (v) and high (w) words. They are locals so as to stay in
    // registers.
    let v0 = k0 ^ 0x70736575;
    let w0 = k1 ^ 0x736f6d65;
    let v1 = k2 ^ 0x6e646f6d;
    let w1 = k3 ^ 0x646f7261;
    let v2 = k0 ^ 0x6e657261;
    let w2 = k1 ^ 0x6c796765;
    let v3 = k2 ^ 0x79746573 ^ low;
    let w3 = k3 ^ 0x74656462 ^ high;
    for (let round = 0; round < 2 * compressionRounds + finalRounds; round += 1) {
      if (round === compressionRounds) {
        v0 ^= low;
        w0 ^= high;
        w3 ^= lastBlock;
      } else if (round === 2 * compressionRounds) {
        w0 ^= lastBlock;
        v2 ^= 0xff;
      }
      v0 = (v0 + v1) | 0;
      w0 = (w0 + w1 + carryOf(v0, v1)) | 0;
      let word = v1;
      v1 = ((v1 << 13) | (w1 >>> 19)) ^ v0;
      w1 = ((w1 << 13) | (word >>> 19)) ^ w0;
      word = v0;
      v0 = w0;
      w0 = word;
      v2 = (v2 + v3) | 0;
      w2 = (w2 + w3 + carryOf(v2, v3)) | 0;
      word = v3;
      v3 = ((v3 << 16) | (w3 >>> 16)) ^ v2;
      w3 = ((w3 << 16) | (word >>> 16)) ^ w2;
      v0 = (v0 + v3) | 0;
      w0 = (w0 + w3 + carryOf(v0, v3)) | 0;
      word = v3;
      v3 = ((v3 << 21) | (w3 >>> 11)) ^ v0;
      w3 = ((w3 << 21) | (word >>> 11)) ^ w0;
      v2 = (v2 + v1) | 0;
      w2 = (w2 + w1 + carryOf(v2, v1)) | 0;
      word = v1;
      v1 = ((v1 << 17) | (w1 >>> 15)) ^ v2;
      w1 = ((w1 << 17) | (word >>> 15)) ^ w2;
      word = v2;
      v2 = w2;
      w2 = word;
    }
    this.low = v0 ^ v1 ^ v2 ^ v3;
    this.high = w0 ^ w1 ^ w2 ^ w3;
  }
}

/** The carry of an addition of two low words: 1 if the sum has wrapped around. */
function carryOf(sum: number, addend: number): number {
  return sum >>> 0 < addend >>> 0 ? 1 : 0;
}
