/**
 * The binary format of a record, on disk and between nodes: a header of 64 bytes, 8 bytes for each
 * tag, former tag and prefix, 8 for the end of a bar if there is one, 16 for each retained tag with
 * its end, and the value. Numbers are little-endian.
 */
import { type Stamp, stampMs } from "../../../runtime/pure/stamp.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import {
  maxFormerTags,
  maxRetainedTags,
  maxPrefixes,
  maxTags,
  type RetainedTag,
  type SessionRecord,
} from "./records/index.ts";

/** The size of every key. Its last 8 bytes are the hash that tables use. */
export const keyBytes = 24;
/** A node of another release refuses a layout that it cannot read. */
const layoutVersion = 2;
const headerBytes = 64;
const tagBytes = 8;
const barBytes = 8;
const retainedBytes = tagBytes + 8;
/** The maximum size of a record without its value. */
export const maxBytesBeforeValue =
  headerBytes +
  (maxTags + maxFormerTags + maxPrefixes) * tagBytes +
  barBytes +
  maxRetainedTags * retainedBytes;

/** Offsets in the header. */
const at = {
  layout: 0,
  flags: 1,
  tags: 2,
  formerTags: 3,
  prefixes: 4,
  retainedTags: 5,
  /** Two bytes, with one bit for each retained tag. */
  barredTags: 6,
  firstVersion: 8,
  version: 16,
  expiresAt: 24,
  hardExpiresAt: 32,
  ttl: 40,
  term: 48,
  formerExpiry: 56,
} as const;
/** In the year 2200. Later versions are rejected, because a write must always find a higher one. */
const maxVersionMs = 7.258e12;
/** A Redis key without a TTL that lives for longer is persistent, even if it has lost its flag. */
const endlessMs = 50 * 365 * 86_400_000;
/** A reader ignores the flags that it does not know, and does not write them again. */
const flag = {
  tombstone: 1,
  revoked: 2,
  hash: 4,
  barred: 8,
  defaultMaxAge: 16,
  persistent: 32,
  hidesPersistent: 64,
} as const;
const noTags: readonly string[] = [];

/** The number of bytes that `writeRecord` writes. */
export function recordSize(record: SessionRecord): number {
  const { tags = noTags, formerTags = noTags, prefixes = noTags, value } = record;
  const hashCount = tags.length + formerTags.length + prefixes.length;
  const ownBarBytes = record.barredUntilMs === undefined ? 0 : barBytes;
  const moreBytes = ownBarBytes + (record.retainedTags?.length ?? 0) * retainedBytes;
  return headerBytes + hashCount * tagBytes + moreBytes + (value?.length ?? 0);
}

function writeRecord(to: Buffer, first: number, record: SessionRecord): void {
  const { value, tags = noTags, formerTags = noTags, prefixes = noTags } = record;
  const { firstVersion, version, barredUntilMs } = record;
  to[first + at.layout] = layoutVersion;
  to[first + at.flags] =
    (value === undefined ? flag.tombstone : 0) |
    (record.isRevoked === true ? flag.revoked : 0) |
    (record.isHash === true ? flag.hash : 0) |
    (barredUntilMs === undefined ? 0 : flag.barred) |
    (record.hasDefaultMaxAge === true ? flag.defaultMaxAge : 0) |
    (record.isPersistent === true ? flag.persistent : 0) |
    (record.hidesPersistent === true ? flag.hidesPersistent : 0);
  to[first + at.tags] = tags.length;
  to[first + at.formerTags] = formerTags.length;
  to.writeInt32LE(0, first + 4);
  to[first + at.prefixes] = prefixes.length;
  to.writeInt32LE(firstVersion.low | 0, first + at.firstVersion);
  to.writeInt32LE(firstVersion.high | 0, first + at.firstVersion + 4);
  to.writeInt32LE(version.low | 0, first + at.version);
  to.writeInt32LE(version.high | 0, first + at.version + 4);
  to.writeDoubleLE(record.expiresAtMs, first + at.expiresAt);
  to.writeDoubleLE(record.hardExpiresAtMs, first + at.hardExpiresAt);
  to.writeDoubleLE(record.ownTtlMs ?? 0, first + at.ttl);
  to.writeDoubleLE(record.term ?? 0, first + at.term);
  to.writeDoubleLE(record.formerExpiryMs ?? 0, first + at.formerExpiry);
  let next = first + headerBytes;
  for (const tag of [...tags, ...formerTags, ...prefixes]) {
    to.write(tag, next, tagBytes, "latin1");
    next += tagBytes;
  }
  if (barredUntilMs !== undefined) next = to.writeDoubleLE(barredUntilMs, next);
  if (record.retainedTags !== undefined) {
    let barredBits = 0;
    for (const [index, { tag, untilMs, isBarred }] of record.retainedTags.entries()) {
      to.write(tag, next, tagBytes, "latin1");
      next = to.writeDoubleLE(untilMs, next + tagBytes);
      barredBits |= Number(isBarred) << index;
    }
    to[first + at.retainedTags] = record.retainedTags.length;
    to.writeUInt16LE(barredBits, first + at.barredTags);
  }
  if (value !== undefined) to.set(value, next);
}

/** A layout in which records can be written. `decodeRecord` reads each of them. */
export interface RecordLayout {
  /** The first byte of a record. */
  readonly version: number;
  /** Writes `recordSize(record)` bytes at an offset. */
  readonly write: (to: Buffer, first: number, record: SessionRecord) => void;
}

/** The layouts of a release, in ascending order. The first is the baseline. */
export type RecordLayouts = readonly [RecordLayout, ...RecordLayout[]];

/**
 * Relief pods advertise these layouts, and negotiate which one they write. A layout is added one
 * release after `decodeRecord` has learned it, so that a rollback can read what was stored.
 */
export const recordLayouts: RecordLayouts = [{ version: layoutVersion, write: writeRecord }];

/** Returns a new buffer, which the caller owns. */
export function encodeRecord(record: SessionRecord, layout = recordLayouts[0]): Buffer {
  // From Node's pool: a separate allocation would take longer than the encoding.
  const bytes = Buffer.allocUnsafe(recordSize(record));
  layout.write(bytes, 0, record);
  return bytes;
}

/**
 * @param bytes The record's value is a view of them.
 * @returns undefined if they are malformed, or have another layout version.
 */
export function decodeRecord(bytes: Uint8Array): SessionRecord | undefined {
  const view = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const tagCount = view[at.tags] ?? 0;
  const formerAt = headerBytes + tagCount * tagBytes;
  const formerCount = view[at.formerTags] ?? 0;
  const prefixesAt = formerAt + formerCount * tagBytes;
  const prefixCount = view[at.prefixes] ?? 0;
  const flags = view[at.flags] ?? 0;
  const barAt = prefixesAt + prefixCount * tagBytes;
  const retainedAt = (flags & flag.barred) === 0 ? barAt : barAt + barBytes;
  const retainedCount = view[at.retainedTags] ?? 0;
  const valueAt = retainedAt + retainedCount * retainedBytes;
  if (view.length < valueAt || view[at.layout] !== layoutVersion) return undefined;
  if (
    tagCount > maxTags ||
    formerCount > maxFormerTags ||
    retainedCount > maxRetainedTags ||
    prefixCount > maxPrefixes
  )
    return undefined;
  const ownTtlMs = view.readDoubleLE(at.ttl);
  const record = {
    term: view.readDoubleLE(at.term),
    firstVersion: stampAt(view, at.firstVersion),
    version: stampAt(view, at.version),
    expiresAtMs: view.readDoubleLE(at.expiresAt),
    hardExpiresAtMs: view.readDoubleLE(at.hardExpiresAt),
    formerExpiryMs: view.readDoubleLE(at.formerExpiry),
    ownTtlMs: ownTtlMs === 0 ? undefined : ownTtlMs,
    tags: tagsAt(view, headerBytes, formerAt),
    formerTags: tagsAt(view, formerAt, prefixesAt),
    prefixes: prefixCount === 0 ? undefined : tagsAt(view, prefixesAt, barAt),
    retainedTags: retainedCount === 0 ? undefined : retainedTagsAt(view, retainedAt, retainedCount),
    barredUntilMs: retainedAt === barAt ? undefined : view.readDoubleLE(barAt),
    isHash: trueIfSet(flags, flag.hash),
    hasDefaultMaxAge: trueIfSet(flags, flag.defaultMaxAge),
    isPersistent: trueIfSet(flags, flag.persistent),
    hidesPersistent: trueIfSet(flags, flag.hidesPersistent),
    value: (flags & flag.tombstone) === 0 ? view.subarray(valueAt) : undefined,
    isRevoked: (flags & flag.revoked) !== 0,
  };
  const { term, firstVersion, version, expiresAtMs, hardExpiresAtMs, formerExpiryMs } = record;
  const isEndless = ownTtlMs === 0 && expiresAtMs - stampMs(version) > endlessMs;
  if (isEndless && prefixCount > 0 && record.value !== undefined) record.isPersistent = true;
  const isValid =
    Math.max(stampMs(firstVersion), stampMs(version)) <= maxVersionMs &&
    Math.min(term, expiresAtMs, hardExpiresAtMs, formerExpiryMs, ownTtlMs) >= 0 &&
    (record.barredUntilMs ?? 0) >= 0 &&
    Number.isSafeInteger(term);
  return isValid ? record : undefined;
}

/** @throws {UnknownFormatError} if bytes that `decodeRecord` refused are of another release. */
export function checkLayout([version = layoutVersion]: Uint8Array): void {
  const known = recordLayouts.map((it) => it.version);
  if (!known.includes(version)) throw new UnknownFormatError("a stored session", version, known);
}

function trueIfSet(flags: number, bit: number): true | undefined {
  return (flags & bit) === 0 ? undefined : true;
}

function tagsAt(view: Buffer, first: number, end: number): readonly string[] {
  if (first === end) return noTags;
  const tags: string[] = [];
  for (let next = first; next < end; next += tagBytes) {
    // For so few bytes, this is faster than `toString`, which leaves JavaScript.
    const codes = new Array<number>(tagBytes);
    for (let byte = 0; byte < tagBytes; byte += 1) codes[byte] = view[next + byte] ?? 0;
    tags.push(String.fromCharCode(...codes));
  }
  return tags;
}

function retainedTagsAt(view: Buffer, first: number, count: number): RetainedTag[] {
  return Array.from({ length: count }, (_, index) => {
    const tagAt = first + index * retainedBytes;
    return {
      tag: view.toString("latin1", tagAt, tagAt + tagBytes),
      untilMs: view.readDoubleLE(tagAt + tagBytes),
      isBarred: (view.readUInt16LE(at.barredTags) & (1 << index)) !== 0,
    };
  });
}

function stampAt(view: Buffer, first: number): Stamp {
  return { low: view.readInt32LE(first), high: view.readInt32LE(first + 4) };
}
