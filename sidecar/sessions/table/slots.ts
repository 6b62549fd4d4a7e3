/**
 * What stands in a slot, read and written. Whoever calls holds the set's lock, or believes nothing
 * before another look at it. Behind 32 bytes of its own follow 8 for each tag, the key, the value.
 */
import { type Layout } from "./geometry.ts";
import { packTtl, unpackTtl } from "./packed-ttl.ts";
import { cacheWords, slotHeaderBytes } from "./sizes.ts";
import { ways } from "./table-limits.ts";
import type { Revocations, TagHash } from "./revocations.ts";
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import type { TableKey } from "./table-key.ts";
import type { TableMemory } from "./table-memory.ts";

/** Words, doubles and bytes of a slot. */
const field = {
  lengths: 0,
  valueLength: 1,
  versionLow: 2,
  versionHigh: 3,
  hardEndLow: 6,
  hardEndHigh: 7,
  /** In a cache entry, the partition and above it the packed time from expiry to hard end. */
  partition: 6,
  grant: 7,
} as const;
const fieldDouble = { expiresAt: 2 } as const;
/** Bits of `lengths`, behind the key's length; the highest 18 are the entry's own ttl. */
const flag = {
  cached: 0x100,
  deleted: 0x200,
  tagShift: 10,
  tagMask: 7,
  revoked: 0x2000,
  ttlShift: 14,
} as const;
/**
 * The hard end has 43 bits, which last until the year 2248. The 18 above them say how long before
 * it the entry began, as a ttl is packed.
 */
const hardEnd = { highMask: 0x7ff, lifeShift: 11, maxMs: 2 ** 43 - 1 } as const;

/** Values of a word. */
const wordSize = 2 ** 32;

/** An entry to be written, besides its key. */
export interface EntryToWrite {
  readonly value: Uint8Array;
  /** Since 1970; touch moves it. */
  readonly expiresAtMs: number;
  /** Since 1970; nothing moves it. */
  readonly hardExpiresAtMs: number;
  /** What a touch prolongs it by, ms; undefined: as its table has it. */
  readonly ownTtlMs?: number | undefined;
  /** What it may be revoked by, 0 … 4. */
  readonly tags: readonly TagHash[];
}

/** What is kept of an entry that is gone: its key and version, so that it does not come back. */
export type Tombstone = "deleted" | "revoked";

/** What a slot has besides the key. */
export interface SlotContent extends EntryToWrite {
  readonly version: Stamp;
  /** Since 1970: when it came; a write in its place leaves that as it is. */
  readonly beganAtMs: number;
  /** The entry is gone, and this is what is kept of it; undefined: it is there. */
  readonly tombstone: Tombstone | undefined;
  /** Makes it a cache entry (`cache.ts`), whose times are on the machine's monotonic clock. */
  readonly cached?: { readonly partition: number; readonly grant: number };
}

/** See the head of the file. A slot is named by `at`, its first byte. */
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

  /** Bytes that a slot has for key, value and tags. */
  get room(): number {
    return this.#layout.slotBytes - slotHeaderBytes;
  }

  hasKey(at: number, key: TableKey): boolean {
    const { words } = this.#memory;
    const lengths = words[at / 4] ?? 0;
    const { byteLength } = key;
    if ((lengths & 0xff) !== byteLength) return false;
    const first = (at + slotHeaderBytes + tagBytes(lengths)) / 4;
    const whole = byteLength >>> 2;
    for (let index = 0; index < whole; index += 1) {
      if (words[first + index] !== key.words[index]) return false;
    }
    const rest = byteLength & 3;
    if (rest === 0) return true;
    const mask = (1 << (rest * 8)) - 1;
    return (((words[first + whole] ?? 0) ^ (key.words[whole] ?? 0)) & mask) === 0;
  }

  /** What was in the slot is gone, to the last byte. */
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
    // First of all: once the lengths are new nobody knows how far the old ones went.
    if (at + before > end) memory.wipe(end, at + before - end);
    memory.setWord(word + field.lengths, byteLength | flags);
    memory.setWord(word + field.valueLength, value.length);
    memory.setWord(word + field.versionLow, version.low);
    memory.setWord(word + field.versionHigh, version.high);
    memory.setDouble(at / 8 + fieldDouble.expiresAt, content.expiresAtMs);
    this.#writeHardEnd(word, content);
    for (const tag of tags) {
      memory.setWord(keyAt / 4, tag.low);
      memory.setWord(keyAt / 4 + 1, tag.high);
      keyAt += 8;
    }
    memory.setWords(keyAt / 4, key.words, (byteLength + 3) >>> 2);
    memory.setBytes(keyAt + byteLength, value);
  }

  #writeHardEnd(word: number, content: SlotContent): void {
    const memory = this.#memory;
    const { cached, hardExpiresAtMs } = content;
    if (cached !== undefined) {
      const slack = packTtl(Math.max(0, hardExpiresAtMs - content.expiresAtMs));
      memory.setWord(word + field.partition, cached.partition + slack * cacheWords.grants);
      memory.setWord(word + field.grant, cached.grant);
      return;
    }
    const hardEndMs = Math.min(Math.ceil(hardExpiresAtMs), hardEnd.maxMs);
    const life = packTtl(Math.max(1, hardEndMs - content.beganAtMs));
    memory.setWord(word + field.hardEndLow, hardEndMs % wordSize);
    memory.setWord(
      word + field.hardEndHigh,
      Math.floor(hardEndMs / wordSize) | (life << hardEnd.lifeShift),
    );
  }

  /** Nothing of what was there can be read any more. */
  wipe(at: number): void {
    const lengthBytes = 8;
    this.#memory.wipe(at + lengthBytes, this.#usedBytes(at) - lengthBytes);
    this.#memory.wipe(at, lengthBytes);
  }

  moveEnd(at: number, expiresAtMs: number): void {
    this.#memory.setDouble(at / 8 + fieldDouble.expiresAt, expiresAtMs);
  }

  /** Whether its end has come, be it that of an entry or of what is kept of one. */
  isOver(at: number, nowMs: number): boolean {
    return (this.#memory.doubles[at / 8 + fieldDouble.expiresAt] ?? 0) <= nowMs;
  }

  isCached(at: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & flag.cached) !== 0;
  }

  /** Of a cache entry. */
  partitionOf(at: number): number {
    return (this.#memory.words[at / 4 + field.partition] ?? 0) & (cacheWords.grants - 1);
  }

  /** Of a cache entry. */
  grantOf(at: number): number {
    return this.#memory.words[at / 4 + field.grant] ?? 0;
  }

  /** How far touches can move the expiry of a cache entry's session, rounded up. */
  slackMs(at: number): number {
    const word = (this.#memory.words[at / 4 + field.partition] ?? 0) >>> 0;
    return unpackTtl(Math.floor(word / cacheWords.grants)) ?? 0;
  }

  /** Whether an entry is there to be read. A cache entry is not: `Cache` decides about it. */
  isAlive(at: number, nowMs: number): boolean {
    const lengths = this.#memory.words[at / 4] ?? 0;
    const isOther = (lengths & (flag.deleted | flag.revoked | flag.cached)) !== 0;
    if (isOther || this.isOver(at, nowMs)) return false;
    return tagBytes(lengths) === 0 || !this.hasRevokedTag(at);
  }

  /** Whether its id itself was revoked, and still is. */
  isRevokedId(at: number, nowMs: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & flag.revoked) !== 0 && !this.isOver(at, nowMs);
  }

  /** Whether only its key is kept, so that it does not come back. */
  isTombstone(at: number): boolean {
    return ((this.#memory.words[at / 4] ?? 0) & (flag.deleted | flag.revoked)) !== 0;
  }

  /** Whether it was revoked with all others that bear one of its tags. */
  hasRevokedTag(at: number): boolean {
    const writtenMs = this.writtenMs(at);
    // Nothing is allocated for the many that are younger than every revocation.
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

  /** The time of its version, ms since 1970. */
  writtenMs(at: number): number {
    return (this.versionHigh(at) >>> 0) * 65_536 + (this.versionLow(at) >>> 16);
  }

  versionOf(at: number): Stamp {
    return { low: this.versionLow(at), high: this.versionHigh(at) };
  }

  /** What a touch prolongs it by, ms; undefined: as its table has it. */
  ownTtlMs(at: number): number | undefined {
    return unpackTtl((this.#memory.words[at / 4] ?? 0) >>> flag.ttlShift);
  }

  expiresAtMs(at: number): number {
    return this.#memory.doubles[at / 8 + fieldDouble.expiresAt] ?? 0;
  }

  hardExpiresAtMs(at: number): number {
    const { words } = this.#memory;
    const low = (words[at / 4 + field.hardEndLow] ?? 0) >>> 0;
    return low + ((words[at / 4 + field.hardEndHigh] ?? 0) & hardEnd.highMask) * wordSize;
  }

  /** When the entry came: of a life above a minute to the second, above 18 hours to the minute. */
  beganAtMs(at: number): number {
    const packed = (this.#memory.words[at / 4 + field.hardEndHigh] ?? 0) >>> hardEnd.lifeShift;
    return this.hardExpiresAtMs(at) - (unpackTtl(packed) ?? 0);
  }

  /** First byte of its value. */
  valueAt(at: number): number {
    return this.#keyAt(at) + this.#keyBytes(at);
  }

  /**
   * Byte behind its value; lengths are held to the slot, since a reader may see those of somebody
   * who is writing.
   */
  valueEnd(at: number, valueAt: number): number {
    const length = (this.#memory.words[at / 4 + field.valueLength] ?? 0) >>> 0;
    return Math.max(valueAt, Math.min(valueAt + length, at + this.#layout.slotBytes));
  }

  /** Copies the key without an allocation. @returns its length, bytes. */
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

  /** What `write` needs to make the same entry. The value is a view, as with `keyOf`. */
  contentOf(at: number): SlotContent {
    const isRevoked = ((this.#memory.words[at / 4] ?? 0) & flag.revoked) !== 0;
    const valueAt = this.valueAt(at);
    return {
      value: this.#memory.bytes.subarray(valueAt, this.valueEnd(at, valueAt)),
      tags: this.tagsOf(at),
      expiresAtMs: this.expiresAtMs(at),
      hardExpiresAtMs: this.hardExpiresAtMs(at),
      ownTtlMs: this.ownTtlMs(at),
      beganAtMs: this.beganAtMs(at),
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

function tagBytes(lengths: number): number {
  return ((lengths >>> flag.tagShift) & flag.tagMask) * 8;
}
