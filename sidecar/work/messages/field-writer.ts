/**
 * Writes protobuf fields without the generated codec. A tag is `(field number << 3) | wire type`.
 */
import { varintSize, writeVarint } from "../../peers/transport/frames/frame.ts";

/** Writes a message of a known size. Fields with their default value are omitted, as in proto3. */
export class FieldWriter {
  readonly bytes: Uint8Array;
  #at = 0;

  constructor(sizeBytes: number) {
    this.bytes = allocate(sizeBytes);
  }

  /** Writes a tag and a number or length, even if that is 0. */
  head(tag: number, value: number): void {
    this.#at = writeVarint(this.bytes, writeVarint(this.bytes, this.#at, tag), value);
  }

  number(tag: number, value: number): void {
    if (value !== 0) this.head(tag, value);
  }

  chunk(tag: number, value: Uint8Array): void {
    if (value.length > 0) this.oneofChunk(tag, value);
  }

  /** A member of a oneof is written even if it is empty. */
  oneofChunk(tag: number, value: Uint8Array): void {
    this.head(tag, value.length);
    this.bytes.set(value, this.#at);
    this.#at += value.length;
  }

  ascii(tag: number, text: string): void {
    if (text === "") return;
    this.head(tag, text.length);
    const { bytes } = this;
    let at = this.#at;
    for (let index = 0; index < text.length; index += 1) bytes[at++] = text.charCodeAt(index);
    this.#at = at;
  }
}

/** Small messages share a slab, because allocating a buffer takes longer than filling it. */
const slabBytes = 8 * 1024;
let slab = new ArrayBuffer(0);
let slabUsed = 0;

/** @returns zeroed bytes that are never handed out again. */
function allocate(sizeBytes: number): Uint8Array {
  if (sizeBytes > slabBytes / 8) return new Uint8Array(sizeBytes);
  if (slabUsed + sizeBytes > slab.byteLength) {
    slab = new ArrayBuffer(slabBytes);
    slabUsed = 0;
  }
  const bytes = new Uint8Array(slab, slabUsed, sizeBytes);
  slabUsed += sizeBytes;
  return bytes;
}

/** The number of bytes that `number` writes, with a one-byte tag. */
export function numberFieldSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

/** The number of bytes that `chunk` and `ascii` write, with a one-byte tag. */
export function chunkFieldSize(sizeBytes: number): number {
  return sizeBytes === 0 ? 0 : 1 + varintSize(sizeBytes) + sizeBytes;
}

/** Whether `number` can write the value. */
export function isUint32(value: number): boolean {
  return value >>> 0 === value;
}

/** Whether `ascii` can write the string. */
export function isAscii(text: string): boolean {
  for (let index = 0; index < text.length; index += 1) {
    if (text.charCodeAt(index) >= 0x80) return false;
  }
  return true;
}
