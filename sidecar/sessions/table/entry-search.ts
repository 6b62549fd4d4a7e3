import type { ValueCopier } from "./value-copier.ts";
import { maxReadAttempts } from "./key-lock.ts";
import type { TagHash } from "./revocations.ts";
import { isLocked, type SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import type { Slots } from "./slots.ts";
import { maxKeyBytes, type TableKey } from "./table-key.ts";
import { ways } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

/** An entry that a search has found. Times are in ms since 1970. */
export interface FoundEntry<Value> {
  /** UTF-8. */
  readonly key: Uint8Array;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  /** How far a touch extends the entry. Undefined if it uses the table's TTL. */
  readonly ownTtlMs: number | undefined;
  /** Undefined if values were not requested. */
  readonly value: Value | undefined;
}

/** A request for one page of entries. */
export interface EntryPageRequest {
  /** 0, or `next` of the previous page. */
  readonly from: number;
  /** The maximum number of entries. */
  readonly count: number;
  /** The page ends once its values have this size. Undefined if no values are wanted. */
  readonly valueBytes: number | undefined;
}

/** A page, which may be shorter than requested. `next` is undefined on the last page. */
export interface EntryPage<Value> {
  readonly entries: readonly FoundEntry<Value>[];
  readonly next: number | undefined;
}

export interface EntrySearchParts<Value extends Uint8Array> {
  readonly memory: TableMemory;
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly ways: SetWays;
  readonly copier: ValueCopier<Value>;
  readonly sets: number;
}

/** The sets that one call scans, which takes a few milliseconds. */
const setsPerPage = 4_096;

/** Finds entries by tag or by hash. It takes no lock, so it also works in a read-only process. */
export class EntrySearch<Value extends Uint8Array> {
  readonly #parts: EntrySearchParts<Value>;

  constructor(parts: EntrySearchParts<Value>) {
    this.#parts = parts;
  }

  /**
   * Lists the live entries that have a tag, in slot order.
   * @returns undefined if a live process holds the lock of the first set.
   */
  tagged(
    tag: TagHash,
    { from, count, valueBytes }: EntryPageRequest,
    nowMs: number,
  ): EntryPage<Value> | undefined {
    const { slots, sets } = this.#parts;
    const matches = (at: number): boolean => slots.hasTag(at, tag) && slots.isAlive(at, nowMs);
    const entries: FoundEntry<Value>[] = [];
    const first = Math.floor(from / ways);
    const end = Math.min(first + setsPerPage, sets);
    let bytes = 0;
    for (let set = first; set < end; set += 1) {
      const found = this.#entriesOf(set, valueBytes !== undefined, matches);
      if (found === undefined) {
        return entries.length === 0 && set === first ? undefined : { entries, next: set * ways };
      }
      for (const [way, entry] of found) {
        const slotIndex = set * ways + way;
        if (slotIndex < from) continue;
        entries.push(entry);
        bytes += entry.value?.length ?? 0;
        if (entries.length >= count || bytes >= (valueBytes ?? Infinity)) {
          return { entries, next: slotIndex + 1 };
        }
      }
    }
    return { entries, next: end < sets ? end * ways : undefined };
  }

  /**
   * Returns the stored keys that have the sets and fingerprint of `key`. Only its hash is used.
   * Tombstones count, because a request may be renewing their sessions.
   * @returns undefined if a live process holds the lock of one of its sets.
   */
  keysMatchingHash(key: TableKey, nowMs: number): readonly Uint8Array[] | undefined {
    const { slots, ways: setWays } = this.#parts;
    const found = [key.home, key.alternate].map((set) =>
      this.#entriesOf(
        set,
        false,
        (at, way) =>
          setWays.fingerprintOf(set, way) === key.fingerprint &&
          (slots.isTombstone(at) ? !slots.isExpired(at, nowMs) : slots.isAlive(at, nowMs)),
      ),
    );
    if (found.includes(undefined)) return undefined;
    return found.flatMap((entries = []) => entries.map(([, entry]) => entry.key));
  }

  /** Reads a set under its seqlock. Returns undefined if the set is busy. */
  #entriesOf(
    set: number,
    withValues: boolean,
    matches: (at: number, way: number) => boolean,
  ): (readonly [way: number, entry: FoundEntry<Value>])[] | undefined {
    const { locks, slots, ways: setWays } = this.#parts;
    const line = locks.lineOf(set);
    for (let reads = 0; reads < maxReadAttempts; reads += 1) {
      const word = locks.waitForUnlock(line);
      if (isLocked(word)) return undefined;
      const found: (readonly [number, FoundEntry<Value>])[] = [];
      for (let way = 0; way < ways; way += 1) {
        const at = slots.at(set, way);
        if (setWays.isFilled(set, way) && matches(at, way)) {
          found.push([way, this.#entryAt(at, withValues)]);
        }
      }
      if (locks.isUnchanged(line, word)) return found;
    }
    return undefined;
  }

  #entryAt(at: number, withValue: boolean): FoundEntry<Value> {
    const { slots, memory, copier } = this.#parts;
    const key = new Uint8Array(maxKeyBytes);
    const keyBytes = slots.copyKey(at, key, 0);
    const valueAt = slots.valueAt(at);
    return {
      key: key.subarray(0, keyBytes),
      createdAtMs: slots.createdAtMs(at),
      expiresAtMs: slots.expiresAtMs(at),
      ownTtlMs: slots.ownTtlMs(at),
      value: withValue ? copier.copy(memory, valueAt, slots.valueEnd(at, valueAt)) : undefined,
    };
  }
}
