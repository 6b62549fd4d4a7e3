/**
 * The table as one process works with it: entries by key, read without a lock, written under those
 * of their sets. Times are of the wall clock, ms since 1970, except those of cache entries.
 */
import type { Clock } from "../../../runtime/pure/ports.ts";
import { Cache } from "./cache.ts";
import { Copies, type NewBytes } from "./copies.ts";
import { counter, Counters } from "./counters.ts";
import { Departures } from "./departures.ts";
import { EntrySearch } from "./entry-search.ts";
import { KeyPlaces, maxReads } from "./key-places.ts";
import { Migration } from "./migration.ts";
import { Revocations, type TagHash } from "./revocations.ts";
import { isLocked, SetLocks, type SetLocksOptions } from "./set-locks.ts";
import { SetWays } from "./set-ways.ts";
import { type EntryToWrite, Slots, type Tombstone } from "./slots.ts";
import {
  isExpected,
  isPlausibleMs,
  laterStamp,
  noStamp,
  type Stamp,
  stampAfter,
  stampMs,
} from "../../../runtime/pure/stamp.ts";
import { type Survey, survey } from "./survey.ts";
import { Sweep } from "./sweep.ts";
import { TableError } from "./table-error.ts";
import type { TableKey } from "./table-key.ts";
import { tableLimits } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

/** A paused process holds a set that is needed, or a write met a frozen table. Not a miss. */
export const busy = Symbol("busy");
/** What stands there has another version than was expected. */
export const conflict = Symbol("conflict");
/** The id was revoked, and nothing may be written under it. */
export const revoked = Symbol("revoked");
/** There is no room for what has to be remembered: one more revoked id or tag. */
export const full = Symbol("full");

/** What comes to a call that finds an entry. */
export type Found<T> = T | undefined | typeof busy | typeof revoked;
/** What comes to a call that writes one. */
export type Written = Stamp | typeof busy | typeof conflict | typeof revoked;

/** What a read is for besides whether an entry is there. */
type Wanted = "copy" | "view" | "nothing";

/** How long a deleted key is remembered, against a write that was on its way, ms. */
const tombstoneMs = 10_000;
/** A touch that would move an end by less than this part of the ttl changes nothing. */
export const touchedPart = 0.1;
/** Revoked ids of a set that take no more room in it from sessions, unless they had one there. */
const maxRevokedIds = 4;
/** Sets that are looked through for a tag when there is no row for it: some 20 ms. */
const maxSetsForTag = 16_384;

/**
 * An entry as it is to be written. Without `ownTtlMs` it keeps the ttl of the one in its place, and
 * `expiresAtMs` is for those that have none.
 */
export interface NewEntry extends Omit<EntryToWrite, "tags"> {
  /** What it may be revoked by, 0 … 4; undefined: by what the one in its place is. */
  readonly tags: readonly TagHash[] | undefined;
  /** It ends for good when the one in its place would have. */
  readonly keepsHardEnd: boolean;
}

/** What a table works with. */
export interface SessionTableOptions<Value extends Uint8Array>
  extends Omit<SetLocksOptions, "onRepaired"> {
  /** Slot of this process, 0 … 254; −1: it only reads, and leaves no trace. */
  readonly slot: number;
  /** Makes the memory that values are handed out in. */
  readonly newBytes: NewBytes<Value>;
  /** The monotonic clock that all processes of the machine share. Cache entries expire by it. */
  readonly machineClock: Clock;
}

/** See the head of the file. */
export class SessionTable<Value extends Uint8Array> {
  /** What processes did to the table. */
  readonly counters: Counters;
  /** Who left by this process's doing. */
  readonly departures: Departures;
  /** Looks through the table, a part at a time. */
  readonly sweep: Sweep;
  /** Finds entries by their tags. */
  readonly search: EntrySearch<Value>;
  /** The entries of sessions that pods share. */
  readonly cache: Cache;
  /** Revoked tags. */
  readonly revocations: Revocations;
  /** Moves the entries to a table with other sizes. */
  readonly migration: Migration;
  readonly #locks: SetLocks;
  readonly #slots: Slots;
  readonly #ways: SetWays;
  readonly #places: KeyPlaces;
  readonly #memory: TableMemory;
  readonly #copies: Copies<Value>;
  readonly #isReader: boolean;
  readonly #sets: number;
  readonly #machineClock: Clock;
  #lastVersion = noStamp;
  /** Of the read that is under way, and of what the last one found: a read makes its value only. */
  #value: Value | undefined;
  #nowMs = 0;
  /** How long ago a lease may have ended. Negative: the read is not one of the cache. */
  #staleMs = -1;
  #slackRead = 0;
  #lowRead = 0;
  #highRead = 0;
  #endRead = 0;
  #ttlRead: number | undefined;
  #isNew = false;

  constructor(options: SessionTableOptions<Value>) {
    const { memory, layout, slot, machineClock } = options;
    this.#isReader = slot < 0;
    this.#sets = layout.sets;
    const counters = new Counters(memory, layout, slot);
    const onRepaired = (): void => {
      counters.add(counter.repair);
    };
    const locks = new SetLocks({ ...options, onRepaired });
    this.revocations = new Revocations(memory, layout, locks);
    const slots = new Slots(memory, layout, this.revocations);
    const departures = new Departures(slots, counters);
    const parts = { memory, layout, locks, slots, departures, machineClock };
    this.#ways = new SetWays(parts);
    this.#places = new KeyPlaces(locks, this.#ways);
    this.#machineClock = machineClock;
    const cache = new Cache({ ...parts, ways: this.#ways, places: this.#places });
    this.cache = cache;
    this.sweep = new Sweep({ ...parts, ways: this.#ways, cache });
    this.migration = new Migration({
      ...parts,
      ways: this.#ways,
      places: this.#places,
      counters,
      revocations: this.revocations,
    });
    this.counters = counters;
    this.departures = departures;
    this.#locks = locks;
    this.#slots = slots;
    this.#copies = new Copies(options.newBytes);
    const { sets } = layout;
    this.search = new EntrySearch({ ...parts, ways: this.#ways, copies: this.#copies, sets });
    this.#memory = memory;
  }

  /**
   * @param isView whether the value need only be right until the next call.
   * @returns a copy of the value.
   */
  get(key: TableKey, nowMs: number, isView = false): Found<Value> {
    const found = this.#read(key, nowMs, isView ? "view" : "copy");
    if (found === true) this.counters.add(counter.hit);
    else if (found !== busy) this.counters.add(counter.miss);
    return found === true ? this.#value : found;
  }

  /**
   * Reads a cache entry. It always reads the clock: this process may have been paused.
   * @param staleMs how long ago its lease may have ended.
   * @returns undefined: the session may still exist, so no miss is counted.
   */
  getCached(key: TableKey, isView: boolean, staleMs: number): Value | undefined {
    const nowMs = this.#machineClock.nowMs();
    if (this.#read(key, nowMs, isView ? "view" : "copy", staleMs) !== true) return undefined;
    this.counters.add(counter.hit);
    return this.#value;
  }

  /** How long a cache entry lives, how much touches can add, and its own ttl. */
  cachedLife(key: TableKey, staleMs: number) {
    if (this.#read(key, this.#machineClock.nowMs(), "nothing", staleMs) !== true) return undefined;
    return { restMs: this.restReadMs, slackMs: this.#slackRead, ownTtlMs: this.#ttlRead };
  }

  /** The time from the last read until the entry that it found expires. */
  get restReadMs(): number {
    return this.#endRead - this.#nowMs;
  }

  /** Whether what `set` wrote last took the place of no entry. */
  get isNew(): boolean {
    return this.#isNew;
  }

  /** The version of what `get` returned last. */
  get versionRead(): Stamp {
    return { low: this.#lowRead, high: this.#highRead };
  }

  /** When what `get` returned last ends if nobody touches it. */
  get endRead(): number {
    return this.#endRead;
  }

  /**
   * Writes an entry, in the place of the one of its key.
   * @param expected the version that is there still, or nothing is written; `noStamp`: none is;
   *   `anyStamp`: any is.
   * @returns its version.
   * @throws {TableError} `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`.
   */
  set(key: TableKey, entry: NewEntry, nowMs: number, expected?: Stamp): Written {
    if (!this.#places.hold(key, true)) return busy;
    try {
      return this.#setHeld(key, entry, nowMs, expected);
    } finally {
      this.#places.release();
    }
  }

  /**
   * Deletes an entry, value and all, and remembers for a while that it was deleted.
   * @returns whether it was there.
   */
  delete(key: TableKey, nowMs: number): boolean | typeof busy {
    if (!this.#places.hold(key, false)) return busy;
    try {
      const { set, way } = this.#places;
      const at = this.#slots.at(set, Math.max(way, 0));
      if (way < 0 || !this.#slots.isAlive(at, nowMs)) return false;
      this.departures.note("delete", at);
      this.#bury(key, way, { tombstone: "deleted", untilMs: nowMs + tombstoneMs, nowMs });
      return true;
    } finally {
      this.#places.release();
    }
  }

  /**
   * Moves an entry's end, at most to its hard one. The version stays, and so does an end that would
   * hardly move.
   * @param keepsTtl an entry with a ttl of its own lives on for that, and not for `ttlMs`.
   * @returns whether it was there.
   */
  touch(key: TableKey, ttlMs: number, nowMs: number, keepsTtl = false): boolean | typeof busy {
    const endMs = this.#endToMove(key, ttlMs, nowMs, keepsTtl);
    if (endMs === undefined) return false;
    if (endMs === busy || endMs === 0) return endMs === 0 ? true : busy;
    if (!this.#places.hold(key, false)) return busy;
    try {
      const { set, way } = this.#places;
      const at = this.#slots.at(set, Math.max(way, 0));
      if (way < 0 || !this.#slots.isAlive(at, nowMs)) return false;
      this.#slots.moveEnd(at, Math.min(endMs, this.#slots.hardExpiresAtMs(at)));
      return true;
    } finally {
      this.#places.release();
    }
  }

  /** Where a touch would move an entry's end to. 0: it hardly would; undefined: none is there. */
  #endToMove(
    key: TableKey,
    ttlMs: number,
    nowMs: number,
    keepsTtl: boolean,
  ): number | undefined | typeof busy {
    const found = this.#read(key, nowMs, "nothing");
    if (found === busy) return busy;
    if (found === undefined || found === revoked) return undefined;
    const lifeMs = (keepsTtl ? this.#ttlRead : undefined) ?? ttlMs;
    const endMs = nowMs + lifeMs;
    return Math.abs(endMs - this.#endRead) < lifeMs * touchedPart ? 0 : endMs;
  }

  /**
   * Revokes an id: what stands there is gone, and nothing can be written until its hard end.
   * @param untilMs where nothing stands there: nobody has a session of that id that lives longer.
   * @returns since when, ms since 1970.
   */
  revoke(key: TableKey, untilMs: number, nowMs: number): number | typeof busy | typeof full {
    if (!this.#places.hold(key, true)) return busy;
    try {
      const { set, way } = this.#places;
      const at = this.#slots.at(set, Math.max(way, 0));
      const isAlive = way >= 0 && this.#slots.isAlive(at, nowMs);
      const end = isAlive ? this.#slots.hardExpiresAtMs(at) : untilMs;
      // Ids come from who wants to sign out, and may be made up.
      if (way < 0 && this.#ways.revokedIds(set, nowMs) >= maxRevokedIds) return full;
      const to = way >= 0 ? way : this.#ways.roomIn(set, nowMs);
      if (isAlive) this.departures.note("revoke", at);
      return stampMs(this.#bury(key, to, { tombstone: "revoked", untilMs: end, nowMs }));
    } finally {
      this.#places.release();
    }
  }

  /**
   * Revokes every entry that is there now and bears a tag; those that are written later live.
   * @returns since when, ms since 1970; `full`: there are too many revoked tags, and not all
   *   entries could be looked at.
   */
  revokeTag(tag: TagHash, nowMs: number): number | typeof busy | typeof full {
    const done = this.revocations.locked(() => {
      // Another process may have written by a clock that has gone back since.
      const lastWriteMs = this.counters.newestWriteMs(nowMs);
      const sinceMs = Math.floor(Math.max(nowMs, lastWriteMs, this.#lastRevocationMs(nowMs)));
      return { sinceMs, isKept: this.revocations.add(tag, sinceMs, nowMs) };
    });
    if (done === undefined) return busy;
    if (done.isKept) return done.sinceMs;
    return this.sweep.revoke(tag, maxSetsForTag) ? done.sinceMs : full;
  }

  /** Looks at everything that stands in it. Cost: a walk over all slots that are in use. */
  survey(nowMs: number): Survey {
    const machineMs = this.#machineClock.nowMs();
    const isCurrent = (at: number): boolean => this.cache.isCurrent(at, machineMs);
    return survey({ slots: this.#slots, setWays: this.#ways, isCurrent }, this.#sets, nowMs);
  }

  /** Frees what is locked in this process's name: it writes nothing just now. */
  repairOwn(first: number, count: number): void {
    this.#locks.repairOwn(first, count);
  }

  /** Whether an entry is there. Its value, as far as it is wanted, is in `#value` then. */
  #read(key: TableKey, nowMs: number, wants: Wanted, staleMs = -1): Found<true> {
    this.#nowMs = nowMs;
    this.#staleMs = staleMs;
    return this.#readIn(key.home, key, wants) ?? this.#readIn(key.other, key, wants);
  }

  /** Readers take no lock: what they saw counts when the set's word is the same after it. */
  #readIn(set: number, key: TableKey, wants: Wanted): Found<true> {
    const line = this.#locks.lineOf(set);
    for (let reads = 0; reads < maxReads; reads += 1) {
      const word = this.#locks.unlockedWord(line);
      if (isLocked(word)) return busy;
      const way = this.#ways.of(set, key);
      if (way < 0) {
        if (this.#locks.isUnchanged(line, word)) return undefined;
        continue;
      }
      const at = this.#slots.at(set, way);
      const isAlive =
        this.#staleMs < 0
          ? this.#slots.isAlive(at, this.#nowMs)
          : this.cache.isUsable(at, this.#nowMs, this.#staleMs);
      if (wants === "nothing") {
        this.#ttlRead = this.#slots.ownTtlMs(at);
        this.#slackRead = this.#slots.slackMs(at);
      } else if (isAlive) this.#value = this.#valueOf(at, wants);
      const end = this.#slots.expiresAtMs(at);
      const low = this.#slots.versionLow(at);
      const high = this.#slots.versionHigh(at);
      const isRevoked = !isAlive && this.#slots.isRevokedId(at, this.#nowMs);
      if (!this.#locks.isUnchanged(line, word)) continue;
      if (!isAlive) return isRevoked ? revoked : undefined;
      if (!this.#isReader) this.#ways.mark(set, way);
      this.#endRead = end;
      this.#lowRead = low;
      this.#highRead = high;
      return true;
    }
    return busy;
  }

  #valueOf(at: number, wants: Wanted): Value {
    const first = this.#slots.valueAt(at);
    const end = this.#slots.valueEnd(at, first);
    return wants === "view"
      ? this.#copies.view(this.#memory, first, end)
      : this.#copies.of(this.#memory, first, end);
  }

  /** The key's place is held. */
  #setHeld(key: TableKey, entry: NewEntry, nowMs: number, expected: Stamp | undefined): Written {
    const slots = this.#slots;
    const { set, way } = this.#places;
    const at = slots.at(set, Math.max(way, 0));
    if (way >= 0 && slots.isRevokedId(at, nowMs)) return revoked;
    // Also after what is over or deleted: a copy of that may be on its way still.
    const found = way >= 0 ? slots.versionOf(at) : noStamp;
    this.revocations.noteEnd(entry.hardExpiresAtMs);
    // Taken before a look at what is there: a revocation that comes too late to be seen by that
    // look sees this version, and covers what is written.
    const version = this.#nextVersion(found, nowMs);
    if (way >= 0 && slots.hasTags(at) && !this.revocations.isSettled()) return busy;
    const isAlive = way >= 0 && slots.isAlive(at, nowMs);
    if (expected !== undefined && !isExpected(isAlive ? found : noStamp, expected)) {
      return conflict;
    }
    const { value } = entry;
    const tags = entry.tags ?? (isAlive ? slots.tagsOf(at) : noTags);
    this.checkSize(key, value, tags);
    const hardExpiresAtMs =
      isAlive && entry.keepsHardEnd ? slots.hardExpiresAtMs(at) : entry.hardExpiresAtMs;
    const keptTtlMs = isAlive && entry.ownTtlMs === undefined ? slots.ownTtlMs(at) : undefined;
    const endMs = keptTtlMs === undefined ? entry.expiresAtMs : nowMs + keptTtlMs;
    const expiresAtMs = Math.min(endMs, hardExpiresAtMs);
    const to = way >= 0 ? way : this.#ways.roomIn(set, nowMs);
    if (isAlive) this.departures.note("replace", at);
    const ownTtlMs = entry.ownTtlMs ?? keptTtlMs;
    const ends = { expiresAtMs, hardExpiresAtMs, ownTtlMs };
    const beganAtMs = isAlive ? slots.beganAtMs(at) : nowMs;
    const content = { value, tags, ...ends, beganAtMs, version, tombstone: undefined };
    this.#ways.write(key, content, set, to);
    this.counters.add(counter.write);
    this.#isNew = !isAlive;
    return version;
  }

  /** Leaves of a key what keeps it from coming back. Its place is held. */
  #bury(
    key: TableKey,
    way: number,
    {
      tombstone,
      untilMs,
      nowMs,
    }: { readonly tombstone: Tombstone; readonly untilMs: number; readonly nowMs: number },
  ): Stamp {
    const { set } = this.#places;
    const version = this.#nextVersion(this.#slots.versionOf(this.#slots.at(set, way)), nowMs);
    const ends = { expiresAtMs: untilMs, hardExpiresAtMs: untilMs, beganAtMs: nowMs };
    this.#ways.write(key, { value: nothing, tags: noTags, ...ends, version, tombstone }, set, way);
    return version;
  }

  /** After what stands there, after all that this process wrote, and after every revocation. */
  #nextVersion(found: Stamp, nowMs: number): Stamp {
    const ms = Math.max(nowMs, this.#lastRevocationMs(nowMs) + 1);
    const isPossible = isPlausibleMs(stampMs(found), nowMs);
    const after = isPossible ? laterStamp(found, this.#lastVersion) : this.#lastVersion;
    this.#lastVersion = stampAfter(ms, after);
    this.counters.wroteAt(stampMs(this.#lastVersion));
    return this.#lastVersion;
  }

  #lastRevocationMs(nowMs: number): number {
    const { newestMs } = this.revocations;
    return isPlausibleMs(newestMs, nowMs) ? newestMs : 0;
  }

  /** @throws {TableError} `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`. */
  checkSize(key: TableKey, value: Uint8Array, tags: readonly unknown[]): void {
    if (tags.length > tableLimits.maxTags) {
      throw new TableError(
        "TOO_MANY_TAGS",
        `the session has ${String(tags.length)} tags, but at most ${String(tableLimits.maxTags)} are allowed`,
      );
    }
    const asked = key.byteLength + value.length + 8 * tags.length;
    const { room } = this.#slots;
    if (asked <= room) return;
    throw new TableError(
      "ENTRY_TOO_LARGE",
      `the session has ${String(asked)} bytes with its id and tags, but at most ` +
        `${String(room)} are allowed. Store less, or raise entrySizeBytes of the table`,
    );
  }
}

const nothing = new Uint8Array(0);
const noTags: readonly TagHash[] = [];
