/**
 * HalfSipHash: a keyed hash for short inputs that uses 32-bit words. An attacker who does not know
 * the seed cannot choose keys that collide in one set.
 *
 * Source: J.-P. Aumasson, SipHash reference code, `halfsiphash.c`; Linux, `lib/siphash.c`.
 */

/** 64 secret bits. */
export interface HashSeed {
  readonly low: number;
  readonly high: number;
}

/** Finalization rounds for each half of the hash. Each input word gets one compression round. */
const finalRounds = 3;

/** HalfSipHash-1-3, the variant for hash tables. `low` and `high` hold the last result, signed. */
export class HalfSipHash {
  low = 0;
  high = 0;
  readonly #seed: HashSeed;

  /** @param seed Must be kept secret from anyone who can choose keys. */
  constructor(seed: HashSeed) {
    this.#seed = seed;
  }

  /**
   * Hashes bytes that are packed into little-endian words. The last word is padded with zeros.
   * @param byteLength At most `words.length * 4`.
   */
  hash(words: Int32Array, byteLength: number): void {
    const { low, high } = this.#seed;
    // The round is written out twice in one function, so that the state stays in registers.
    let v0 = low | 0;
    let v1 = high ^ 0xee;
    let v2 = 0x6c796765 ^ low;
    let v3 = 0x74656462 ^ high;
    const fullWords = byteLength >>> 2;
    const last = (byteLength << 24) | ((byteLength & 3) === 0 ? 0 : (words[fullWords] ?? 0));
    for (let at = 0; at <= fullWords; at += 1) {
      const word = at < fullWords ? (words[at] ?? 0) : last;
      v3 ^= word;
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
      v0 ^= word;
    }
    v2 ^= 0xee;
    for (let round = 0; round < 2 * finalRounds; round += 1) {
      if (round === finalRounds) {
        this.low = v1 ^ v3;
        v1 ^= 0xdd;
      }
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
    }
    this.high = v1 ^ v3;
  }
}
