/** The fields of the binary messages about sessions. channel-codec.ts describes their format. */
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import type { SessionRecord } from "../../store/records/index.ts";
import {
  keyBytes,
  decodeRecord,
  type RecordLayout,
  recordLayouts,
  recordSize,
} from "../../store/record-bytes.ts";
import { tableLimits } from "../table/index.ts";

/** A tag is a hash of this size. */
export const tagBytes = 8;

/** @returns the messages in `bytes`, or undefined if one is malformed. */
export function decodeAll<T>(bytes: Uint8Array, read: (reader: Reader) => T): T[] | undefined {
  const reader = new Reader(bytes);
  const messages: T[] = [];
  try {
    while (!reader.isAtEnd) messages.push(read(reader));
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
  return messages;
}

/** Throws the error that a `DataView` throws beyond its end. */
export function malformed(): never {
  throw new RangeError("a message about sessions is malformed");
}

/** Writes fields into a buffer that must be large enough. */
export class Writer {
  readonly #bytes: Buffer;
  readonly #view: DataView;
  readonly #layout: RecordLayout;
  #at = 0;

  constructor(maxBytes: number, layout = recordLayouts[0]) {
    this.#layout = layout;
    this.#bytes = Buffer.allocUnsafe(maxBytes);
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, maxBytes);
  }

  get written(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  byte(value: number): void {
    this.#view.setUint8(this.#skip(1), value);
  }

  flag(value: boolean): void {
    this.byte(Number(value));
  }

  double(value: number): void {
    this.#view.setFloat64(this.#skip(8), value, true);
  }

  version({ low, high }: Stamp): void {
    this.word(low);
    this.word(high);
  }

  /** For so few characters a loop is faster than `Buffer.write`. */
  latin1(latin1: string, sizeBytes: number): void {
    const at = this.#skip(sizeBytes);
    for (let index = 0; index < sizeBytes; index += 1) {
      this.#bytes[at + index] = latin1.charCodeAt(index);
    }
  }

  optionalLatin1(latin1: string | undefined, sizeBytes: number): void {
    this.flag(latin1 !== undefined);
    if (latin1 !== undefined) this.latin1(latin1, sizeBytes);
  }

  tags(tags: readonly string[]): void {
    this.byte(tags.length);
    for (const tag of tags) this.latin1(tag, tagBytes);
  }

  keys(keys: readonly string[]): void {
    this.word(keys.length);
    for (const key of keys) this.latin1(key, keyBytes);
  }

  partitions(partitions: readonly number[]): void {
    this.word(partitions.length);
    for (const partition of partitions) this.#view.setUint16(this.#skip(2), partition, true);
  }

  value(value: Uint8Array): void {
    this.word(value.length);
    this.#bytes.set(value, this.#skip(value.length));
  }

  record(record: SessionRecord): void {
    const sizeBytes = recordSize(record);
    this.word(sizeBytes);
    this.#layout.write(this.#bytes, this.#skip(sizeBytes), record);
  }

  word(value: number): void {
    this.#view.setInt32(this.#skip(4), value, true);
  }

  #skip(sizeBytes: number): number {
    this.#at += sizeBytes;
    return this.#at - sizeBytes;
  }
}

/** Every method throws a `RangeError` if its field is cut off or out of bounds. */
export class Reader {
  readonly #bytes: Buffer;
  readonly #view: DataView;
  #at = 0;

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, byteLength);
    this.#view = new DataView(buffer, byteOffset, byteLength);
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  byte(): number {
    return this.#view.getUint8(this.#skip(1));
  }

  flag(): boolean {
    const value = this.byte();
    return value > 1 ? malformed() : value === 1;
  }

  double(): number {
    const value = this.#view.getFloat64(this.#skip(8), true);
    return Number.isNaN(value) ? malformed() : value;
  }

  optionalDuration(): number | undefined {
    const valueMs = this.double();
    if (valueMs === -1) return undefined;
    return valueMs < 0 ? malformed() : valueMs;
  }

  version(): Stamp {
    return { low: this.word(), high: this.word() };
  }

  latin1(sizeBytes: number): string {
    const at = this.#skip(sizeBytes);
    return this.#bytes.toString("latin1", at, at + sizeBytes);
  }

  optionalLatin1(sizeBytes: number): string | undefined {
    return this.flag() ? this.latin1(sizeBytes) : undefined;
  }

  tags(maxCount: number = tableLimits.maxTags): string[] {
    const count = this.byte();
    if (count > maxCount) malformed();
    return this.#list(count, () => this.latin1(tagBytes));
  }

  keys(): string[] {
    return this.list(() => this.latin1(keyBytes));
  }

  partitions(): number[] {
    return this.list(() => this.#view.getUint16(this.#skip(2), true));
  }

  /** @returns a view of the message. */
  value(maxBytes: number = tableLimits.maxEntrySizeBytes): Buffer {
    const sizeBytes = this.word() >>> 0;
    if (sizeBytes > maxBytes) malformed();
    const at = this.#skip(sizeBytes);
    return this.#bytes.subarray(at, at + sizeBytes);
  }

  record(): SessionRecord {
    return decodeRecord(this.value(Infinity)) ?? malformed();
  }

  /** A whole number from 0 to `max`, sent as a double. */
  integer(max = Number.MAX_SAFE_INTEGER): number {
    const value = this.double();
    return Number.isInteger(value) && value >= 0 && value <= max ? value : malformed();
  }

  /** A 32-bit count, followed by that many items. */
  list<T>(read: () => T): T[] {
    return this.#list(this.word() >>> 0, read);
  }

  /** The list grows with the items that are really there, whatever `count` claims. */
  #list<T>(count: number, read: () => T): T[] {
    const items: T[] = [];
    while (items.length < count) items.push(read());
    return items;
  }

  word(): number {
    return this.#view.getInt32(this.#skip(4), true);
  }

  #skip(sizeBytes: number): number {
    this.#at += sizeBytes;
    return this.#at > this.#bytes.length ? malformed() : this.#at - sizeBytes;
  }
}
