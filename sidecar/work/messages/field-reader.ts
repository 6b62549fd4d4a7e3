import type { SlabAllocator } from "../../../runtime/pure/slab-allocator.ts";
import { readVarint, varintSize } from "../../peers/transport/frames/frame.ts";

const noBytes = new Uint8Array(0);

/**
 * Reads the protobuf fields that `FieldWriter` writes, in order, up to `end`. Anything unexpected
 * stays unread, so that `done` remains false. Values that are read after that are meaningless.
 */
export class FieldReader {
  readonly #bytes: Uint8Array;
  readonly #slabs: SlabAllocator | undefined;
  readonly #size: number;
  at = 0;
  end: number;

  /** @param slabs receives a copy of each payload. Without it, payloads are views of `bytes`. */
  constructor(bytes: Uint8Array, slabs?: SlabAllocator) {
    this.#bytes = bytes;
    this.#slabs = slabs;
    this.#size = bytes.length;
    this.end = bytes.length;
  }

  /** Whether the whole message was read. */
  get done(): boolean {
    return this.at === this.#size;
  }

  /** The next tag, or -1 at the end. */
  get next(): number {
    const first = this.at < this.end ? (this.#bytes[this.at] ?? -1) : -1;
    return first < 0x80 ? first : readVarint(this.#bytes, this.at, this.end);
  }

  /**
   * Enters a length-delimited field, and sets `end` to the end of that field.
   * @returns false if the field is not next.
   */
  chunk(tag: number): boolean {
    if (this.next !== tag) return false;
    const length = readVarint(this.#bytes, this.at + varintSize(tag), this.end);
    const start = this.at + varintSize(tag) + varintSize(length);
    if (length < 0 || start + length > this.end) return false;
    this.at = start;
    this.end = start + length;
    return true;
  }

  /** @param min smaller values stay unread, because the writer never writes a default value. */
  number(tag: number, min = 1): number {
    if (this.next !== tag) return 0;
    const value = readVarint(this.#bytes, this.at + varintSize(tag), this.end);
    if (value < min) return 0;
    this.at += varintSize(tag) + varintSize(value);
    return value;
  }

  /** A field with explicit presence. */
  optionalNumber(tag: number): number | undefined {
    return this.next === tag ? this.number(tag, 0) : undefined;
  }

  payload(tag: number): Uint8Array {
    const { end } = this;
    return this.#nonEmptyChunk(tag) ? this.#readRest(end) : noBytes;
  }

  /** A member of a oneof, which may be empty. */
  oneofPayload(tag: number): Uint8Array | undefined {
    const { end } = this;
    return this.chunk(tag) ? this.#readRest(end) : undefined;
  }

  /**
   * Reads the rest of the entered field, and returns to the enclosing message, which ends at `end`.
   */
  #readRest(end: number): Uint8Array {
    const bytes = this.#bytes;
    const payload =
      this.#slabs?.copy(bytes, this.at, this.end) ??
      new Uint8Array(bytes.buffer, bytes.byteOffset + this.at, this.end - this.at);
    this.at = this.end;
    this.end = end;
    return payload;
  }

  ascii(tag: number): string {
    const { at, end } = this;
    if (!this.#nonEmptyChunk(tag)) return "";
    const bytes = this.#bytes;
    for (let index = this.at; index < this.end; index += 1) {
      if ((bytes[index] ?? 0) >= 0x80) {
        this.at = at;
        this.end = end;
        return "";
      }
    }
    const text = latin1(bytes, this.at, this.end);
    this.at = this.end;
    this.end = end;
    return text;
  }

  /** Like `chunk`, but an empty field stays unread, because the writer never writes one. */
  #nonEmptyChunk(tag: number): boolean {
    const { at, end } = this;
    if (!this.chunk(tag)) return false;
    if (this.at < this.end) return true;
    this.at = at;
    this.end = end;
    return false;
  }
}

/** Up to this length, building a string from single characters is faster than using a Buffer. */
const maxShortLength = 12;

function latin1(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > maxShortLength) {
    return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
  }
  let text = "";
  for (let at = start; at < end; at += 1) text += String.fromCharCode(bytes[at] ?? 0);
  return text;
}
