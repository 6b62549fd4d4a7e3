/**
 * The hash that assigns keys to partitions: the first 64 bits of MurmurHash3_x64_128. It computes
 * in 32-bit halves, because V8 takes three times as long with `bigint`.
 *
 * Source: A. Appleby, `MurmurHash3.cpp`, public domain.
 */

/** 64 bits. The halves of intermediate results may be negative. */
export interface Word {
  readonly high: number;
  readonly low: number;
}

const c1: Word = { high: 0x87c37b91, low: 0x114253d5 };
const c2: Word = { high: 0x4cf5ad43, low: 0x2745937f };
/** All nodes must use the same seed, or they would disagree about the owners of a key. */
const seed: Word = { high: 0, low: 0xc0a1e5ce };
const five: Word = { high: 0, low: 5 };

function xor(one: Word, other: Word): Word {
  return { high: one.high ^ other.high, low: one.low ^ other.low };
}

function add(one: Word, other: Word): Word {
  const low = (one.low >>> 0) + (other.low >>> 0);
  return { high: (one.high + other.high + (low > 0xffff_ffff ? 1 : 0)) | 0, low: low | 0 };
}

function multiply(one: Word, other: Word): Word {
  const a0 = one.low & 0xffff;
  const a1 = one.low >>> 16;
  const b0 = other.low & 0xffff;
  const b1 = other.low >>> 16;
  const first = a0 * b0;
  const second = a1 * b0 + (first >>> 16);
  const third = a0 * b1 + (second & 0xffff);
  const carried = a1 * b1 + (second >>> 16) + (third >>> 16);
  const crossed = Math.imul(one.high, other.low) + Math.imul(one.low, other.high);
  return { high: (carried + crossed) | 0, low: (third << 16) | (first & 0xffff) };
}

/** @param bits 1 … 31. */
function rotateLeft({ high, low }: Word, bits: number): Word {
  const rest = 32 - bits;
  return { high: (high << bits) | (low >>> rest), low: (low << bits) | (high >>> rest) };
}

/** A rotation by 32 bits. */
function swapHalves({ high, low }: Word): Word {
  return { high: low, low: high };
}

/** Little-endian. Bytes beyond the end count as 0. */
function halfAt(bytes: Uint8Array, from: number): number {
  let half = 0;
  for (let at = Math.min(from + 4, bytes.length) - 1; at >= from; at -= 1) {
    half = (half << 8) | (bytes[at] ?? 0);
  }
  return half;
}

function wordAt(bytes: Uint8Array, at: number): Word {
  return { high: halfAt(bytes, at + 4), low: halfAt(bytes, at) };
}

/** `x ^= x >>> 33`. */
function shiftXor(it: Word): Word {
  return { high: it.high, low: it.low ^ (it.high >>> 1) };
}

function mix(it: Word): Word {
  const once = shiftXor(multiply(shiftXor(it), { high: 0xff51afd7, low: 0xed558ccd }));
  return shiftXor(multiply(once, { high: 0xc4ceb9fe, low: 0x1a85ec53 }));
}

/** MurmurHash3's `fmix32`: each bit of a word affects all bits of the signed result. */
export function mix32(word: number): number {
  const once = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return twice ^ (twice >>> 16);
}

/** Returns unsigned halves. It takes less than 1 µs for 32 bytes. */
export function keyHash(bytes: Uint8Array): Word {
  let h1 = seed;
  let h2 = seed;
  const blockBytes = bytes.length & ~15;
  for (let at = 0; at <= blockBytes; at += 16) {
    h1 = xor(h1, multiply(rotateLeft(multiply(wordAt(bytes, at), c1), 31), c2));
    const second = multiply(rotateLeft(swapHalves(multiply(wordAt(bytes, at + 8), c2)), 1), c1);
    if (at < blockBytes)
      h1 = add(multiply(add(rotateLeft(h1, 27), h2), five), { high: 0, low: 0x52dce729 });
    h2 = xor(h2, second);
    if (at < blockBytes)
      h2 = add(multiply(add(rotateLeft(h2, 31), h1), five), { high: 0, low: 0x38495ab5 });
  }
  const length = { high: 0, low: bytes.length };
  const sum = add(xor(h1, length), xor(h2, length));
  const { high, low } = add(mix(sum), mix(add(sum, xor(h2, length))));
  return { high: high >>> 0, low: low >>> 0 };
}
