/**
 * Hand-written varints and unpadded base64url for job ids and lease tokens. They run once for each
 * job, and take 0.3 µs where the generated codec takes about 5 µs. A test checks that both produce
 * the same bytes.
 */

const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

const sextets = new Int8Array(128).fill(-1);
for (let index = 0; index < alphabet.length; index++) sextets[alphabet.charCodeAt(index)] = index;

/**
 * Appends an unsigned varint.
 * @param value integer, 0 … 2^53 − 1.
 */
export function pushVarint(bytes: number[], value: number): void {
  let rest = value;
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  bytes.push(rest);
}

/**
 * The end offset of a varint field that has this tag and a value from 1 to 2^49 − 1.
 * @returns NaN if no such field begins at `from`.
 */
export function endOfVarint(bytes: Uint8Array, from: number, tag: number): number {
  if (bytes[from] !== tag) return NaN;
  let last = from + 1;
  while (at(bytes, last) >= 0x80) last += 1;
  return last - from <= 7 && at(bytes, last) > 0 ? last + 1 : NaN;
}

/** Reads a varint that `endOfVarint` has accepted. */
export function varintAt(bytes: Uint8Array, from: number): number {
  const byte = at(bytes, from);
  return byte < 0x80 ? byte : byte - 0x80 + 0x80 * varintAt(bytes, from + 1);
}

/** Appends a 32-bit word in little-endian order. */
export function pushWord(bytes: number[], word: number): void {
  bytes.push(word & 0xff, (word >>> 8) & 0xff, (word >>> 16) & 0xff, word >>> 24);
}

/** Encodes the bytes from offset `from` as unpadded base64url. */
export function encodeBase64Url(bytes: ArrayLike<number>, from = 0): string {
  let text = "";
  let index = from;
  for (; index + 2 < bytes.length; index += 3) {
    const word = (at(bytes, index) << 16) | (at(bytes, index + 1) << 8) | at(bytes, index + 2);
    text +=
      base64Char(word >> 18) + base64Char(word >> 12) + base64Char(word >> 6) + base64Char(word);
  }
  const rest = bytes.length - index;
  if (rest === 1) {
    const word = at(bytes, index) << 16;
    text += base64Char(word >> 18) + base64Char(word >> 12);
  } else if (rest === 2) {
    const word = (at(bytes, index) << 16) | (at(bytes, index + 1) << 8);
    text += base64Char(word >> 18) + base64Char(word >> 12) + base64Char(word >> 6);
  }
  return text;
}

/** @returns undefined if the string is not canonical, unpadded base64url. */
export function decodeBase64Url(text: string): Uint8Array | undefined {
  if (text.length % 4 === 1) return undefined;
  const bytes = new Uint8Array(Math.floor((text.length * 3) / 4));
  let word = 0;
  let bits = 0;
  let length = 0;
  for (let index = 0; index < text.length; index++) {
    const sextet = sextets[text.charCodeAt(index)] ?? -1;
    if (sextet < 0) return undefined;
    word = ((word << 6) | sextet) & 0xffffff;
    bits += 6;
    if (bits >= 8) {
      bits -= 8;
      bytes[length++] = (word >> bits) & 0xff;
    }
  }
  // Leftover bits must be zero, or two strings would decode to the same job id.
  return (word & ((1 << bits) - 1)) === 0 ? bytes : undefined;
}

/** Whether the string is not empty and has only base64url characters. */
export function isBase64Url(text: string): boolean {
  for (let index = 0; index < text.length; index++) {
    if ((sextets[text.charCodeAt(index)] ?? -1) < 0) return false;
  }
  return text.length > 0;
}

function at(bytes: ArrayLike<number>, index: number): number {
  return bytes[index] ?? 0;
}

function base64Char(sextet: number): string {
  return alphabet.charAt(sextet & 63);
}
