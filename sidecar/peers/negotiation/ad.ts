/**
 * The encoding of a feature advertisement. All integers are little-endian:
 *
 *     "CAP" 0x01 | u32 count | count × entry
 *     entry = u16 nameLen | ASCII name | u16 valueCount | valueCount × { u32 len | bytes }
 *
 * The decoder has the same limits and order of checks as the registry of dynomite-engine 0.0.2. The
 * encoder is stricter than that one, which silently clamped lengths.
 */
import { FeatureError } from "./feature.ts";

/**
 * An advertised feature: its name and its encoded values, from least to most preferred.
 * @inline
 */
export interface FeatureAdEntry {
  /** 1 to 256 ASCII characters. */
  readonly name: string;
  /** Each has at most 16 KiB. */
  readonly values: readonly Uint8Array[];
}

/** An advertisement: the features that a node supports. @inline */
export interface FeatureAd {
  /** At most 1,024. */
  readonly entries: readonly FeatureAdEntry[];
}

/** Why bytes are not an advertisement. `count` is the number of entries or the length at fault. */
export type AdDecodeError =
  | { readonly code: "TRUNCATED" }
  | { readonly code: "BAD_MAGIC" }
  | { readonly code: "NON_ASCII_NAME" }
  | { readonly code: "TOO_MANY_ENTRIES"; readonly count: number };

/** The advertisement, or why the bytes are not one. */
export type AdDecodeResult =
  | { readonly ok: true; readonly ad: FeatureAd }
  | { readonly ok: false; readonly error: AdDecodeError };

/** Only the encoder checks `maxAdBytes`. A receiver limits the size before it decodes. */
export const adLimits = {
  maxEntries: 1024,
  maxNameBytes: 256,
  maxValueBytes: 16 * 1024,
  maxValues: 0xffff,
  maxAdBytes: 64 * 1024,
} as const;

/** "CAP" and the format version. An unknown version is treated like a wrong magic. */
const magic = [0x43, 0x41, 0x50, 0x01] as const;
const headerBytes = 8;

/**
 * Encodes an advertisement into a new buffer of at most 64 KiB.
 * @throws {FeatureError} `TOO_MANY_ENTRIES`, `TOO_MANY_VALUES`, `EMPTY_NAME`, `NAME_TOO_LONG`,
 *   `NON_ASCII_NAME`, `DUPLICATE_NAME`, `VALUE_TOO_LONG` or `AD_TOO_LARGE`.
 */
export function encodeAd(ad: FeatureAd): Uint8Array {
  const bytes = new Uint8Array(checkedSizeBytes(ad));
  const view = new DataView(bytes.buffer);
  bytes.set(magic, 0);
  view.setUint32(4, ad.entries.length, true);
  let at = headerBytes;
  for (const entry of ad.entries) {
    view.setUint16(at, entry.name.length, true);
    at += 2;
    for (let i = 0; i < entry.name.length; i++) bytes[at + i] = entry.name.charCodeAt(i);
    at += entry.name.length;
    view.setUint16(at, entry.values.length, true);
    at += 2;
    for (const value of entry.values) {
      view.setUint32(at, value.length, true);
      bytes.set(value, at + 4);
      at += 4 + value.length;
    }
  }
  return bytes;
}

/**
 * Decodes a peer's advertisement, and copies its values. It never throws. Trailing bytes are
 * ignored. A name that occurs twice is kept twice, and the last one counts.
 */
export function decodeAd(bytes: Uint8Array): AdDecodeResult {
  if (bytes.length < headerBytes) return failed({ code: "TRUNCATED" });
  if (magic.some((byte, i) => bytes[i] !== byte)) return failed({ code: "BAD_MAGIC" });
  const cursor = new Cursor(bytes, magic.length);
  const count = cursor.u32();
  if (count === undefined) return failed({ code: "TRUNCATED" });
  if (count > adLimits.maxEntries) return failed({ code: "TOO_MANY_ENTRIES", count });
  const entries: FeatureAdEntry[] = [];
  for (let i = 0; i < count; i++) {
    const entry = decodeEntry(cursor);
    if ("code" in entry) return failed(entry);
    entries.push(entry);
  }
  return { ok: true, ad: { entries } };
}

/** @returns the values of the last entry with this name, or undefined if there is none. */
export function adValues(ad: FeatureAd, name: string): readonly Uint8Array[] | undefined {
  return ad.entries.findLast((entry) => entry.name === name)?.values;
}

/** @throws {FeatureError} `EMPTY_NAME`, `NAME_TOO_LONG` or `NON_ASCII_NAME`. */
export function checkFeatureName(name: string): void {
  if (name.length === 0) throw new FeatureError("EMPTY_NAME", "a capability name is empty");
  if (name.length > adLimits.maxNameBytes) {
    const detail = `${name.length} characters, at most ${adLimits.maxNameBytes}`;
    throw new FeatureError("NAME_TOO_LONG", `capability name: ${detail}`);
  }
  for (let i = 0; i < name.length; i++) {
    if (name.charCodeAt(i) > 0x7f) {
      throw new FeatureError(
        "NON_ASCII_NAME",
        `capability name ${JSON.stringify(name)}: ASCII only`,
      );
    }
  }
}

/** Checks in the order of dynomite-engine: name length, name bytes, ASCII, and then each value. */
function decodeEntry(cursor: Cursor): FeatureAdEntry | AdDecodeError {
  const nameLength = cursor.u16();
  if (nameLength === undefined) return { code: "TRUNCATED" };
  if (nameLength > adLimits.maxNameBytes) return { code: "TOO_MANY_ENTRIES", count: nameLength };
  const nameBytes = cursor.slice(nameLength);
  if (nameBytes === undefined) return { code: "TRUNCATED" };
  if (nameBytes.some((byte) => byte > 0x7f)) return { code: "NON_ASCII_NAME" };
  const valueCount = cursor.u16();
  if (valueCount === undefined) return { code: "TRUNCATED" };
  const values: Uint8Array[] = [];
  for (let i = 0; i < valueCount; i++) {
    const length = cursor.u32();
    if (length === undefined) return { code: "TRUNCATED" };
    if (length > adLimits.maxValueBytes) return { code: "TOO_MANY_ENTRIES", count: length };
    const value = cursor.slice(length);
    if (value === undefined) return { code: "TRUNCATED" };
    values.push(value);
  }
  return { name: String.fromCharCode(...nameBytes), values };
}

function checkedSizeBytes(ad: FeatureAd): number {
  if (ad.entries.length > adLimits.maxEntries) {
    const detail = `${ad.entries.length} entries, at most ${adLimits.maxEntries}`;
    throw new FeatureError("TOO_MANY_ENTRIES", `capability advertisement: ${detail}`);
  }
  const names = new Set<string>();
  let sizeBytes = headerBytes;
  for (const entry of ad.entries) {
    checkFeatureName(entry.name);
    if (names.has(entry.name)) {
      throw new FeatureError("DUPLICATE_NAME", `capability ${entry.name}: advertised twice`);
    }
    names.add(entry.name);
    sizeBytes += entrySizeBytes(entry);
  }
  if (sizeBytes > adLimits.maxAdBytes) {
    const detail = `${sizeBytes} bytes, at most ${adLimits.maxAdBytes}`;
    throw new FeatureError("AD_TOO_LARGE", `capability advertisement: ${detail}`);
  }
  return sizeBytes;
}

function entrySizeBytes(entry: FeatureAdEntry): number {
  if (entry.values.length > adLimits.maxValues) {
    const detail = `${entry.values.length} values, at most ${adLimits.maxValues}`;
    throw new FeatureError("TOO_MANY_VALUES", `capability ${entry.name}: ${detail}`);
  }
  let sizeBytes = 2 + entry.name.length + 2;
  for (const value of entry.values) {
    if (value.length > adLimits.maxValueBytes) {
      const detail = `a value of ${value.length} bytes, at most ${adLimits.maxValueBytes}`;
      throw new FeatureError("VALUE_TOO_LONG", `capability ${entry.name}: ${detail}`);
    }
    sizeBytes += 4 + value.length;
  }
  return sizeBytes;
}

function failed(error: AdDecodeError): AdDecodeResult {
  return { ok: false, error };
}

/** A sequential reader. Its methods return undefined if the input ends too early. */
class Cursor {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#at = at;
  }

  u16(): number | undefined {
    const at = this.#take(2);
    return at === undefined ? undefined : this.#view.getUint16(at, true);
  }

  u32(): number | undefined {
    const at = this.#take(4);
    return at === undefined ? undefined : this.#view.getUint32(at, true);
  }

  slice(length: number): Uint8Array | undefined {
    const at = this.#take(length);
    // `slice` of a Node Buffer would not copy.
    return at === undefined ? undefined : new Uint8Array(this.#bytes.subarray(at, at + length));
  }

  #take(length: number): number | undefined {
    if (this.#bytes.length - this.#at < length) return undefined;
    const at = this.#at;
    this.#at += length;
    return at;
  }
}
