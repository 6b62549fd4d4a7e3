import { type Layout } from "./geometry.ts";
import { cacheWords, slotHeaderBytes } from "./sizes.ts";
import { ways } from "./table-limits.ts";
import type { Revocations, TagHash } from "./revocations.ts";
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import type { TableKey } from "./table-key.ts";
import type { TableMemory } from "./table-memory.ts";

/** The word offsets in a slot's header. */
const field = {
  lengths: 0,
  valueLength: 1,
  versionLow: 2,
  versionHigh: 3,
  hardExpiryLow: 6,
  hardExpiryHigh: 7,
  /** In a cache entry: the partition, the packed time from expiry to hard expiry, and `hashBit`. */
  partition: 6,
  grant: 7,
} as const;
const fieldDouble = { expiresAt: 2 } as const;
/** The bits of `lengths` above the key's length. The highest 18 are the entry's own TTL. */
const flag = {
  cached: 0x100,
  deleted: 0x200,
  tagShift: 10,
  tagMask: 7,
  revoked: 0x2000,
  ttlShift: 14,
} as const;
/**
 * The hard expiry has 43 bits, which last until the year 2248. The 18 bits above them hold the time
 * from creation to hard expiry, packed like a TTL. The next bit is `hasOwnMaxAge`.
 */
const hardExpiry = {
  highMask: 0x7ff,
  lifetimeShift: 11,
  ownBit: 1 << 29,
  maxMs: 2 ** 43 - 1,
} as const;

/** Set if the value of a cache entry is a Redis hash. */
const hashBit = 1 << 28;

const wordRange = 2 ** 32;

/** The units of a packed TTL. */
const ttlUnitsMs = [1, 1_000, 60_000, 86_400_000] as const;
const ttlNumberBits = 16;
const maxTtlNumber = 2 ** ttlNumberBits - 1;

/** An entry to be written, without its key. */
export interface EntryToWrite {
  readonly value: Uint8Array;
  /** In ms since 1970. A touch moves it. */
  readonly expiresAtMs: number;
  /** In ms since 1970. It caps the expiry. */
  readonly hardExpiresAtMs: number;
  /** Whether the program has set the hard expiry, so that no TTL moves it. @default false */
  readonly hasOwnMaxAge?: boolean | undefined;
  /** How far a touch extends the entry. Undefined if it uses the table's TTL. */
  readonly ownTtlMs?: number | undefined;
  /** The tags by which it can be revoked, 0 … 4. */
  readonly tags: readonly TagHash[];
}

/** A tombstone retains the key and version of a removed entry, so that it cannot come back. */
export type Tombstone = "deleted" | "revoked";

/** The content of a slot, without its key. */
export interface SlotContent extends EntryToWrite {
  readonly version: Stamp;
  /** The creation time, in ms since 1970. Replacing the entry does not change it. */
  readonly createdAtMs: number;
  /** Undefined for a live entry. */
  readonly tombstone: Tombstone | undefined;
  /** Makes it a cache entry (`cache.ts`), whose times are on the host's monotonic clock. */
  readonly cached?: {
    readonly partition: number;
    readonly grant: number;
    readonly isHash: boolean;
  };
}

/**
 * Reads and writes slots. A slot has a header of 32 bytes, 8 bytes for each tag, the key and the
 * value. It is identified by `at`, its byte offset. The caller must hold the set's lock, or
 * validate its seqlock before it trusts a result.
 */
export class Slots {
  readonly #memory: TableMemory;
  readonly #layout: Layout;
  readonly #revocations: Revocations;

  constructor(memory: TableMemory, layout: Layout, revocations: Revocations) {
    this.#memory = memory;
    this.#layout = layout;
    this.#revocations = revocations;
  }

  at(set: number, way: number): number {
    const { slotsAt, slotBytes } = this.#layout;
    return slotsAt + (set * ways + way) * slotBytes;
  }

  /** The bytes that a slot has for key, value and tags. */
  get payloadBytes(): number {
    return this.#layout.slotBytes - slotHeaderBytes;
  }

  hasKey(at: number, key: TableKey): boolean {
    const { words } = this.#memory;
    const lengths = words[at / 4] ?? 0;
    const { byteLength } = key;
    if ((lengths & 0xff) !== byteLength) return false;
    const first = (at + slotHeaderBytes + tagBytes(lengths)) / 4;
    const fullWords = byteLength >>> 2;
    for (let index = 0; index < fullWords; index += 1) {
      if (words[first + index] !== key.words[index]) return false;
    }
    const rest = byteLength & 3;
    if (rest === 0) return true;
    const mask = (1 << (rest * 8)) - 1;
    return (((words[first + fullWords] ?? 0) ^ (key.words[fullWords] ?? 0)) & mask) === 0;
  }

  /** Overwrites a slot. No byte of the previous entry remains. */
  write(at: number, key: TableKey, content: SlotContent): void {
    const memory = this.#memory;
    const word = at / 4;
    const { byteLength } = key;
    const { tags, value, version, tombstone } = content;
    const before = this.#usedBytes(at);
    const flags =
      (tombstone === undefined ? 0 : tombstone === "revoked" ? flag.revoked : flag.deleted) |
      (content.cached === undefined ? 0 : flag.cached) |
      (tags.length << flag.tagShift) |
      (packTtl(content.ownTtlMs) << flag.ttlShift);
    let keyAt = at + slotHeaderBytes;
    const end = keyAt + 8 * tags.length + byteLength + value.length;
    // This comes first: once the lengths are overwritten, the extent of the old entry is unknown.
    if (at + before > end) memory.wipe(end, at + before - end);
    memory.setWord(word + field.lengths, byteLength | flags);
    memory.setWord(word + field.valueLength, value.length);
    memory.setWord(word + field.versionLow, version.low);
    memory.setWord(word + field.versionHigh, version.high);
    memory.setDouble(at / 8 + fieldDouble.expiresAt, content.expiresAtMs);
    this.#writeHardExpiry(word, content);
    for (const tag of tags) {
      memory.setWord(keyAt / 4, tag.low);
      memory.setWord(keyAt / 4 + 1, tag.high);
      keyAt += 8;
    }
    memory.setWords(keyAt / 4, key.words, (byteLength + 3) >>> 2);
    memory.setBytes(keyAt + byteLength, value);
  }

  #writeHardExpiry(word: number, content: SlotContent): void {
    const memory = this.#memory;
    const { cached, hardExpiresAtMs } = content;
    if (cached !== undefined) {
      const slack = packTtl(Math.max(0, hardExpiresAtMs - content.expiresAtMs));
      const kind = cached.isHash ? hashBit : 0;
      memory.setWord(word + field.partition, cached.partition + slack * cacheWords.grants + kind);
      memory.setWord(word + field.grant, cached.grant);
      return;
    }
    this.setHardExpiry(word * 4, content);
  }

  /** Not for a cache entry. */
  setHardExpiry(
    at: number,
    times: Pick<SlotContent, "hardExpiresAtMs" | "createdAtMs" | "hasOwnMaxAge">,
  ): void {
    const hardExpiryMs = Math.min(Math.ceil(times.hardExpiresAtMs), hardExpiry.maxMs);
    const lifetime = packTtl(Math.max(1, hardExpiryMs - times.createdAtMs));
    const own = times.hasOwnMaxAge === true ? hardExpiry.ownBit : 0;
    this.#memory.setWord(at / 4 + field.hardExpiryLow, hardExpiryMs % wordRange);
    this.#memory.setWord(
      at / 4 + field.hardExpiryHigh,
      Math.floor(hardExpiryMs / wordRange) | (lifetime << hardExpiry.lifetimeShift) | own,
    );
  }

  /** Zeroes the used part of a slot. */
  wipe(at: number): void {
    const lengthBytes = 8;
    this.#memory.wipe(at + lengthBytes, this.#usedBytes(at) - lengthBytes);
    this.#memory.wipe(at, lengthBytes);
  }

  setExpiry(at: number, expiresAtMs: number): void {
    this.#memory.setDouble(at / 8 + fieldDouble.expiresAt, expiresAtMs);
  }

  /** Whether an entry or tombstone has expired. */
  isExpired(at: number, nowMs: number): boolean {
    return (this.#memory.doubles[at / 8 + fieldDouble.expiresAt] ?? 0) <= nowMs;
  }

  isCached(at: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & flag.cached) !== 0;
  }

  /** Only for a cache entry. */
  partitionOf(at: number): number {
    return (this.#memory.words[at / 4 + field.partition] ?? 0) & (cacheWords.grants - 1);
  }

  /** Only for a cache entry. */
  grantOf(at: number): number {
    return this.#memory.words[at / 4 + field.grant] ?? 0;
  }

  /** Only for a cache entry. */
  isHash(at: number): boolean {
    return ((this.#memory.words[at / 4 + field.partition] ?? 0) & hashBit) !== 0;
  }

  /** How far touches can move the expiry of a cache entry's session, rounded up. */
  slackMs(at: number): number {
    const word = (this.#memory.words[at / 4 + field.partition] ?? 0) & (hashBit - 1);
    return unpackTtl(Math.floor(word / cacheWords.grants)) ?? 0;
  }

  /** Whether the slot has a readable entry. False for a cache entry, which `Cache` validates. */
  isAlive(at: number, nowMs: number): boolean {
    const lengths = this.#memory.words[at / 4] ?? 0;
    const isOther = (lengths & (flag.deleted | flag.revoked | flag.cached)) !== 0;
    if (isOther || this.isExpired(at, nowMs)) return false;
    return tagBytes(lengths) === 0 || !this.hasRevokedTag(at);
  }

  /** Whether the slot has the unexpired tombstone of a revoked id. */
  isRevokedId(at: number, nowMs: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & flag.revoked) !== 0 && !this.isExpired(at, nowMs);
  }

  isTombstone(at: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & (flag.deleted | flag.revoked)) !== 0;
  }

  /** Whether one of the entry's tags was revoked after it was written. */
  hasRevokedTag(at: number): boolean {
    const writtenMs = this.writtenMs(at);
    // Most entries are newer than every revocation, and so need no allocation.
    if (writtenMs > this.#revocations.newestMs) return false;
    return this.tagsOf(at).some((tag) => this.#revocations.covers(tag, writtenMs));
  }

  hasTags(at: number): boolean {
    return tagBytes(this.#memory.words[at / 4] ?? 0) > 0;
  }

  hasTag(at: number, wanted: TagHash): boolean {
    return this.tagsOf(at).some(({ low, high }) => low === wanted.low && high === wanted.high);
  }

  versionLow(at: number): number {
    return this.#memory.words[at / 4 + field.versionLow] ?? 0;
  }

  versionHigh(at: number): number {
    return this.#memory.words[at / 4 + field.versionHigh] ?? 0;
  }

  /** The time of the entry's version, in ms since 1970. */
  writtenMs(at: number): number {
    return (this.versionHigh(at) >>> 0) * 65_536 + (this.versionLow(at) >>> 16);
  }

  versionOf(at: number): Stamp {
    return { low: this.versionLow(at), high: this.versionHigh(at) };
  }

  /** How far a touch extends the entry. Undefined if it uses the table's TTL. */
  ownTtlMs(at: number): number | undefined {
    return unpackTtl((this.#memory.words[at / 4] ?? 0) >>> flag.ttlShift);
  }

  expiresAtMs(at: number): number {
    return this.#memory.doubles[at / 8 + fieldDouble.expiresAt] ?? 0;
  }

  hardExpiresAtMs(at: number): number {
    const { words } = this.#memory;
    const low = (words[at / 4 + field.hardExpiryLow] ?? 0) >>> 0;
    return low + ((words[at / 4 + field.hardExpiryHigh] ?? 0) & hardExpiry.highMask) * wordRange;
  }

  /**
   * The creation time. For a lifetime above a minute it is exact to the second, and above 18 hours
   * to the minute.
   */
  createdAtMs(at: number): number {
    const high = this.#memory.words[at / 4 + field.hardExpiryHigh] ?? 0;
    const packed = (high & ~hardExpiry.ownBit) >>> hardExpiry.lifetimeShift;
    return this.hardExpiresAtMs(at) - (unpackTtl(packed) ?? 0);
  }

  hasOwnMaxAge(at: number): boolean {
    return ((this.#memory.words[at / 4 + field.hardExpiryHigh] ?? 0) & hardExpiry.ownBit) !== 0;
  }

  /** The offset of the value. */
  valueAt(at: number): number {
    return this.#keyAt(at) + this.#keyBytes(at);
  }

  /**
   * The offset after the value. It is clamped to the slot, because a reader may see torn lengths.
   */
  valueEnd(at: number, valueAt: number): number {
    const length = (this.#memory.words[at / 4 + field.valueLength] ?? 0) >>> 0;
    return Math.max(valueAt, Math.min(valueAt + length, at + this.#layout.slotBytes));
  }

  /** Copies the key without allocating, and returns its length in bytes. */
  copyKey(at: number, target: Uint8Array, to: number): number {
    const keyAt = this.#keyAt(at);
    const length = this.#keyBytes(at);
    for (let index = 0; index < length; index += 1) {
      target[to + index] = this.#memory.bytes[keyAt + index] ?? 0;
    }
    return length;
  }

  /** A view of its key, valid while the slot does not change. */
  keyOf(at: number): Uint8Array {
    return this.#memory.bytes.subarray(this.#keyAt(at), this.valueAt(at));
  }

  /** The content from which `write` makes the same entry. The value is a view, as with `keyOf`. */
  contentOf(at: number): SlotContent {
    const isRevoked = ((this.#memory.words[at / 4] ?? 0) & flag.revoked) !== 0;
    const valueAt = this.valueAt(at);
    return {
      value: this.#memory.bytes.subarray(valueAt, this.valueEnd(at, valueAt)),
      tags: this.tagsOf(at),
      expiresAtMs: this.expiresAtMs(at),
      hardExpiresAtMs: this.hardExpiresAtMs(at),
      hasOwnMaxAge: this.hasOwnMaxAge(at),
      ownTtlMs: this.ownTtlMs(at),
      createdAtMs: this.createdAtMs(at),
      version: this.versionOf(at),
      tombstone: isRevoked ? "revoked" : this.isTombstone(at) ? "deleted" : undefined,
    };
  }

  /** Copies of its tags. */
  tagsOf(at: number): TagHash[] {
    const { words } = this.#memory;
    const count = tagBytes(words[at / 4] ?? 0) / 8;
    const first = (at + slotHeaderBytes) / 4;
    return Array.from({ length: count }, (_, index) => ({
      low: words[first + 2 * index] ?? 0,
      high: words[first + 2 * index + 1] ?? 0,
    }));
  }

  #keyAt(at: number): number {
    return at + slotHeaderBytes + tagBytes(this.#memory.words[at / 4] ?? 0);
  }

  #keyBytes(at: number): number {
    return (this.#memory.words[at / 4] ?? 0) & 0xff;
  }

  /** Bytes from the slot's beginning to the end of its value; never more than the slot. */
  #usedBytes(at: number): number {
    const { words } = this.#memory;
    const valueLength = (words[at / 4 + field.valueLength] ?? 0) >>> 0;
    const used = this.#keyAt(at) - at + this.#keyBytes(at) + valueLength;
    return Math.min(used, this.#layout.slotBytes);
  }
}

/**
 * The hard expiry of an entry that is to last until `endMs` at least. It is rounded up as a slot
 * stores it, or the creation time would drift with each call.
 */
export function hardExpiryFor(
  { hardExpiresAtMs, createdAtMs }: Pick<SlotContent, "hardExpiresAtMs" | "createdAtMs">,
  endMs: number,
): number {
  if (endMs <= hardExpiresAtMs) return hardExpiresAtMs;
  return createdAtMs + (unpackTtl(packTtl(endMs - createdAtMs)) ?? 0);
}

function tagBytes(lengths: number): number {
  return ((lengths >>> flag.tagShift) & flag.tagMask) * 8;
}

/**
 * Packs a session's own TTL into 18 bits: a 16-bit number and its unit. The TTL is rounded up to
 * whole seconds above one minute, to minutes above 18 hours, and to days above 45 days.
 * @param ttlMs Greater than 0, or undefined if the session uses the table's TTL.
 * @returns 0 for undefined.
 */
export function packTtl(ttlMs: number | undefined): number {
  if (ttlMs === undefined) return 0;
  const fitting = ttlUnitsMs.findIndex((unitMs) => ttlMs <= maxTtlNumber * unitMs);
  const unit = fitting < 0 ? ttlUnitsMs.length - 1 : fitting;
  const number = Math.min(Math.ceil(ttlMs / (ttlUnitsMs[unit] ?? 1)), maxTtlNumber);
  return number | (unit << ttlNumberBits);
}

/** Returns milliseconds, or undefined for 0. */
export function unpackTtl(packed: number): number | undefined {
  if (packed === 0) return undefined;
  return (packed & maxTtlNumber) * (ttlUnitsMs[packed >>> ttlNumberBits] ?? 1);
}
