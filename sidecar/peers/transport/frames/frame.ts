/**
 * A frame is: u32 LE length | u8 type | varint channel | body. The length counts the bytes after
 * it. Control frames travel on the signalling stream and have channel 0. Data frames travel on the
 * data stream.
 */

/** The type byte of a frame. */
export const frameType = {
  /** Control: a SessionHello message. */
  hello: 1,
  /** Control: a Goodbye message. It is the last frame. */
  goodbye: 2,
  /** Control: a u32 LE sequence number, to be answered with `pong`. */
  ping: 3,
  /** Control: the sequence number of the ping. */
  pong: 4,
  /** Data: opens a channel for the named service. Each side uses ascending channel numbers. */
  open: 16,
  /** Data: closes a channel. Frames that arrive for it later are dropped. */
  close: 17,
  /** Data: a complete message. */
  message: 18,
  /** Data: varint total size | the first segment of a message. */
  first: 19,
  /** Data: the next segment of the message that `first` began. */
  next: 20,
  /** Data: a varint with the additional bytes that the receiver of this frame may send. */
  credit: 21,
} as const;

/** The size of the length prefix. */
export const lengthBytes = 4;

/** Varints hold at most 32 bits, which take 5 bytes. */
export const maxVarintBytes = 5;

/** @returns the size of an unsigned 32-bit integer as a varint, from 1 to 5 bytes. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  return value < 0x1000_0000 ? 4 : 5;
}

/** Writes an unsigned 32-bit integer (LEB128). @returns the position after it. */
export function writeVarint(target: Uint8Array, position: number, value: number): number {
  let rest = value;
  let at = position;
  while (rest >= 0x80) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}

/**
 * Reads a varint that must end before `end`.
 * @returns the value, or −1 if the varint is truncated, not minimal or above 32 bits. Because it
 *   must be minimal, its size is `varintSize(value)`.
 */
export function readVarint(source: Uint8Array, position: number, end: number): number {
  let value = 0;
  let factor = 1;
  for (let i = 0; i < maxVarintBytes; i++) {
    const at = position + i;
    if (at >= end) return -1;
    const byte = source[at] ?? 0;
    value += (byte & 0x7f) * factor;
    if (byte < 0x80) {
      const isOverlong = byte === 0 && i > 0;
      return isOverlong || value > 0xffff_ffff ? -1 : value;
    }
    factor *= 128;
  }
  return -1;
}

/** Writes an unsigned 32-bit integer, little-endian. */
export function writeU32(target: Uint8Array, position: number, value: number): void {
  target[position] = value & 0xff;
  target[position + 1] = (value >>> 8) & 0xff;
  target[position + 2] = (value >>> 16) & 0xff;
  target[position + 3] = value >>> 24;
}

/** Reads an unsigned 32-bit integer, little-endian. The caller checks the bounds. */
export function readU32(source: Uint8Array, position: number): number {
  const low = (source[position] ?? 0) | ((source[position + 1] ?? 0) << 8);
  const high = (source[position + 2] ?? 0) | ((source[position + 3] ?? 0) << 8);
  return high * 0x1_0000 + low;
}
