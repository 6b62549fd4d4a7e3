/** The protobuf wire format, as the codecs of compiled-codec.ts read and write it. */
import { SlabAllocator } from "../../../runtime/pure/slab-allocator.ts";

/** Up to this length, a loop over the characters is faster than a call into `Buffer`. */
const maxShortLength = 12;
const initialBytes = 65_536;
/** A buffer that has grown beyond this is not retained for the next message. */
const maxRetainedBytes = 1_048_576;
/** The limit on the fields and list entries of one message, as in read-message.ts. */
const maxValues = 1_000_000;

const noBytes = new Uint8Array(0);
/** Decoded payloads share these slabs, because they are freed in about the order of arrival. */
const payloads = new SlabAllocator();

/** Writes one message after another. A number that does not fit its field is a `RangeError`. */
export class WireWriter {
  readonly #messages = new SlabAllocator();
  #buffer = Buffer.allocUnsafeSlow(initialBytes);
  #view = new DataView(this.#buffer.buffer);
  #at = 0;

  reset(): void {
    this.#at = 0;
  }

  /** @returns a copy of what was written. */
  finish(): Uint8Array {
    const bytes = this.#messages.copy(this.#buffer, 0, this.#at);
    if (this.#buffer.length > maxRetainedBytes) this.#use(Buffer.allocUnsafeSlow(initialBytes));
    return bytes;
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) throw new RangeError(`${String(value)} is not a uint32`);
    this.#reserve(5);
    let rest = value;
    for (; rest > 0x7f; rest >>>= 7) this.#buffer[this.#at++] = rest | 0x80;
    this.#buffer[this.#at++] = rest;
  }

  uint64(value: bigint): void {
    let rest = Number(value);
    if (rest < 0 || !Number.isSafeInteger(rest)) throw new RangeError("not a safe integer");
    this.#reserve(8);
    for (; rest > 0x7f; rest = Math.floor(rest / 0x80)) this.#buffer[this.#at++] = rest | 0x80;
    this.#buffer[this.#at++] = rest;
  }

  bool(value: boolean): void {
    this.uint32(Number(value));
  }

  double(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#at, value, true);
    this.#at += 8;
  }

  bytes(value: Uint8Array): void {
    this.uint32(value.length);
    this.#reserve(value.length);
    this.#buffer.set(value, this.#at);
    this.#at += value.length;
  }

  string(text: string): void {
    const start = this.begin();
    this.#reserve(3 * text.length);
    let bits = text.length > maxShortLength ? 0x80 : 0;
    for (let index = 0; index < text.length && bits < 0x80; index += 1) {
      const code = text.charCodeAt(index);
      this.#buffer[start + index] = code;
      bits |= code;
    }
    this.#at += bits < 0x80 ? text.length : this.#buffer.write(text, start);
    this.end(start);
  }

  /** Begins a field whose length is not known yet. @returns the argument for `end`. */
  begin(): number {
    this.#reserve(1);
    return ++this.#at;
  }

  end(start: number): void {
    const length = this.#at - start;
    const moreBytes = Math.floor((31 - Math.clz32(length | 1)) / 7);
    this.#reserve(moreBytes + 5);
    if (moreBytes > 0) this.#buffer.copyWithin(start + moreBytes, start, this.#at);
    this.#at = start - 1;
    this.uint32(length);
    this.#at += length;
  }

  #reserve(sizeBytes: number): void {
    if (this.#at + sizeBytes <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(2 * this.#at + sizeBytes + initialBytes);
    this.#buffer.copy(grown, 0, 0, this.#at);
    this.#use(grown);
  }

  #use(buffer: Buffer<ArrayBuffer>): void {
    this.#buffer = buffer;
    this.#view = new DataView(buffer.buffer);
  }
}

/** Reads one message. Malformed bytes are a `RangeError`. What it returns is copied. */
export class WireReader {
  readonly #bytes: Uint8Array;
  readonly #buffer: Buffer;
  readonly #view: DataView;
  #values = 0;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Whether the message or packed list that ends at `end` has more. */
  isBefore(end: number): boolean {
    if (this.#at > end) throw new RangeError("a field is longer than its message");
    return this.#at < end;
  }

  /** Accounts for values that are about to be created. */
  count(values: number): void {
    this.#values += values;
    if (this.#values > maxValues) throw new RangeError("the message has too many values");
  }

  uint32(): number {
    const value = this.#varint();
    if (value > 0xffff_ffff) throw new RangeError("not a uint32");
    return value;
  }

  uint64(): bigint {
    const value = this.#varint();
    if (!Number.isSafeInteger(value)) throw new RangeError("not a safe integer");
    return BigInt(value);
  }

  bool(): boolean {
    return this.#varint() !== 0;
  }

  double(): number {
    this.#at += 8;
    return this.#view.getFloat64(this.#at - 8, true);
  }

  bytes(): Uint8Array {
    const end = this.end();
    const value = end === this.#at ? noBytes : payloads.copy(this.#bytes, this.#at, end);
    this.#at = end;
    return value;
  }

  string(): string {
    const end = this.end();
    const start = this.#at;
    this.#at = end;
    let text = "";
    let bits = end - start > maxShortLength ? 0x80 : 0;
    for (let at = start; at < end && bits < 0x80; at += 1) {
      const code = this.#bytes[at] ?? 0;
      text += String.fromCharCode(code);
      bits |= code;
    }
    return bits < 0x80 ? text : this.#buffer.toString(undefined, start, end);
  }

  /** Reads the length of a field. @returns where the field ends. */
  end(): number {
    const end = this.#varint() + this.#at;
    if (end > this.#bytes.length) throw new RangeError("a field is longer than the message");
    return end;
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    const wireType = tag < 8 ? undefined : tag & 7;
    if (wireType === 0) this.#varint();
    else if (wireType === 1) this.#at += 8;
    else if (wireType === 2) this.#at = this.end();
    else if (wireType === 5) this.#at += 4;
    else throw new RangeError("not a field");
  }

  #varint(): number {
    let value = 0;
    for (let factor = 1; factor < 2 ** 64; factor *= 0x80) {
      const byte = this.#bytes[this.#at++];
      if (byte === undefined) break;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new RangeError("a varint has no end");
  }
}
