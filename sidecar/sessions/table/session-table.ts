import type { Clock } from "../../../runtime/pure/ports.ts";
import { Cache } from "./cache.ts";
import { ValueCopier, type AllocateSlab } from "./value-copier.ts";
import { counter, Counters } from "./counters.ts";
import { RemovalLog } from "./removal-log.ts";
import { EntrySearch } from "./entry-search.ts";
import { KeyLock, maxReadAttempts } from "./key-lock.ts";
import { Migration } from "./migration.ts";
import { maxScanMs, Revocations, type TagHash } from "./revocations.ts";
import { isLocked, SetLocks, type SetLocksOptions } from "./set-locks.ts";
import { SetWays } from "./set-ways.ts";
import { type EntryToWrite, hardExpiryFor, Slots, type Tombstone } from "./slots.ts";
import {
  isExpected,
  isPlausibleMs,
  laterStamp,
  noStamp,
  type Stamp,
  stampAfter,
  stampMs,
} from "../../../runtime/pure/stamp.ts";
import { type TableStats, collectStats } from "./table-stats.ts";
import { Sweep } from "./sweep.ts";
import { checkEntrySize } from "./table-limits.ts";
import type { TableKey } from "./table-key.ts";
import type { TableMemory } from "./table-memory.ts";

/**
 * A call such as `getLocal` returns this if it cannot answer now, for example because a paused
 * process holds a lock, or a write met a frozen table. The session may exist, so try again.
 */
export const busy = Symbol.for("spillway.busy");
/** The stored entry does not have the expected version. */
export const conflict = Symbol("conflict");
/** The id was revoked, and nothing may be written under it. */
export const revoked = Symbol("revoked");
/** The table has no capacity for another revoked id or tag. */
export const full = Symbol("full");

export type ReadResult<T> = T | undefined | typeof busy | typeof revoked;
export type WriteResult = Stamp | typeof busy | typeof conflict | typeof revoked;

/**
 * Whether a read copies the value, returns a temporary view of it, or skips it and reads the
 * lifetime. `all` copies it and reads the lifetime.
 */
type ValueMode = "copy" | "view" | "nothing" | "all";

/** The lifetime of a deleted key's tombstone, which guards against a write that was in flight. */
const tombstoneMs = 10_000;
/** `hardExpiryFor` adds less than this. */
const maxRoundingMs = 86_400_000;
/** Once a set has this many revoked ids, an id that it does not contain cannot be revoked. */
const maxRevokedIds = 4;
/** The sets that are scanned for a tag whose bucket is full. This takes about 20 ms. */
const maxSetsForTag = 16_384;

/**
 * An entry to be written. Without `ownTtlMs` it inherits the TTL of the entry that it replaces.
 * `expiresAtMs` applies if there is no TTL to inherit.
 */
export interface NewEntry extends Omit<EntryToWrite, "tags"> {
  /** The tags by which it can be revoked, 0 … 4. Undefined: those of the entry that it replaces. */
  readonly tags: readonly TagHash[] | undefined;
  /** Whether it inherits the hard expiry of the entry that it replaces. */
  readonly keepsHardExpiry: boolean;
  /** An own TTL above this moves the hard expiry (session-lifetime.ts). @default none does */
  readonly yieldsAboveMs?: number | undefined;
  /** Those of its tags that come from an earlier entry, each with the version of that entry. */
  readonly inherits?: readonly { readonly tag: TagHash; readonly version: Stamp }[] | undefined;
}

/** How a touch finds the expiry. */
export interface TouchRules extends Pick<NewEntry, "yieldsAboveMs"> {
  /** If true, an entry with its own TTL uses that instead of the given one. @default false */
  readonly keepsTtl?: boolean;
}

/** The dependencies of a table. */
export interface SessionTableOptions<Value extends Uint8Array>
  extends Omit<SetLocksOptions, "onRepaired"> {
  /** The process slot, 0 … 254. -1 for a read-only process, which never stores to the table. */
  readonly slot: number;
  /** Allocates the memory in which values are returned. */
  readonly allocateSlab: AllocateSlab<Value>;
  /** The monotonic clock that all processes of the host share. Cache entries expire by it. */
  readonly machineClock: Clock;
}

/**
 * One process's access to a table. Reads take no lock, and writes lock the sets of their key
 * (set-locks.ts has the protocol). Times are wall-clock ms since 1970, except those of cache
 * entries.
 */
export class SessionTable<Value extends Uint8Array> {
  readonly counters: Counters;
  /** The entries that this process has removed. */
  readonly removals: RemovalLog;
  /** Frees expired entries incrementally. */
  readonly sweep: Sweep;
  /** Finds entries by their tags. */
  readonly search: EntrySearch<Value>;
  /** The entries of sessions that pods share. */
  readonly cache: Cache;
  /** The revoked tags. */
  readonly revocations: Revocations;
  /** Moves the entries to a table with other sizes. */
  readonly migration: Migration;
  readonly #locks: SetLocks;
  readonly #slots: Slots;
  readonly #ways: SetWays;
  readonly #keyLock: KeyLock;
  readonly #memory: TableMemory;
  readonly #copier: ValueCopier<Value>;
  readonly #isReadOnly: boolean;
  readonly #sets: number;
  readonly #machineClock: Clock;
  #lastVersion = noStamp;
  /**
   * The arguments and results of the last read are fields, so that a read allocates only its value.
   */
  #value: Value | undefined;
  #nowMs = 0;
  /** How long ago a lease may have ended. Negative if the read is not a cache read. */
  #staleMs = -1;
  #readSlackMs = 0;
  #readVersionLow = 0;
  #readVersionHigh = 0;
  #readExpiresAtMs = 0;
  #readTtlMs: number | undefined;
  #readIsHash = false;
  #isNew = false;

  constructor(options: SessionTableOptions<Value>) {
    const { memory, layout, slot, machineClock } = options;
    this.#isReadOnly = slot < 0;
    this.#sets = layout.sets;
    const counters = new Counters(memory, layout, slot);
    const onRepaired = (): void => {
      counters.add(counter.repair);
    };
    const locks = new SetLocks({ ...options, onRepaired });
    this.revocations = new Revocations(memory, layout, locks);
    const slots = new Slots(memory, layout, this.revocations);
    const removals = new RemovalLog(slots, counters);
    const parts = { memory, layout, locks, slots, removals, machineClock };
    this.#ways = new SetWays(parts);
    this.#keyLock = new KeyLock(locks, this.#ways);
    this.#machineClock = machineClock;
    const cache = new Cache({ ...parts, ways: this.#ways, keyLock: this.#keyLock });
    this.cache = cache;
    this.sweep = new Sweep({ ...parts, ways: this.#ways, cache });
    this.migration = new Migration({
      ...parts,
      ways: this.#ways,
      keyLock: this.#keyLock,
      counters,
      revocations: this.revocations,
    });
    this.counters = counters;
    this.removals = removals;
    this.#locks = locks;
    this.#slots = slots;
    this.#copier = new ValueCopier(options.allocateSlab);
    const { sets } = layout;
    this.search = new EntrySearch({ ...parts, ways: this.#ways, copier: this.#copier, sets });
    this.#memory = memory;
  }

  /**
   * Returns a copy of a key's value.
   * @param isView If true, the value is only valid until the next call.
   */
  get(key: TableKey, nowMs: number, isView = false): ReadResult<Value> {
    const found = this.#read(key, nowMs, isView ? "view" : "copy");
    if (found === true) this.counters.add(counter.hit);
    else if (found !== busy) this.counters.add(counter.miss);
    return found === true ? this.#value : found;
  }

  /** Whether the key has the tombstone of a revocation. It counts neither a hit nor a miss. */
  isRevoked(key: TableKey, nowMs: number): boolean | typeof busy {
    const found = this.#read(key, nowMs, "nothing");
    return found === busy ? busy : found === revoked;
  }

  /**
   * Reads a cache entry. It always reads the clock: this process may have been paused.
   * @param staleMs how long ago its lease may have ended.
   * @param acceptsHash whether a Redis hash is found too. `readIsHash` and `readLifetime` then
   *   describe the entry.
   * @returns undefined: the session may still exist, so no miss is counted.
   */
  getCached(
    key: TableKey,
    isView: boolean,
    staleMs: number,
    acceptsHash = false,
  ): Value | undefined {
    const nowMs = this.#machineClock.nowMs();
    const mode = acceptsHash ? "all" : isView ? "view" : "copy";
    if (this.#read(key, nowMs, mode, staleMs) !== true) return undefined;
    if (this.#readIsHash && !acceptsHash) return undefined;
    this.counters.add(counter.hit);
    return this.#value;
  }

  /** `readLifetime` of a cache entry. */
  cachedLifetime(key: TableKey, staleMs: number) {
    if (this.#read(key, this.#machineClock.nowMs(), "nothing", staleMs) !== true) return undefined;
    return this.readLifetime;
  }

  /** The last cache entry's remaining lifetime, how much touches can add to it, and its own TTL. */
  get readLifetime() {
    return {
      remainingMs: this.readRemainingMs,
      slackMs: this.#readSlackMs,
      ownTtlMs: this.#readTtlMs,
    };
  }

  /** Whether the cache entry that was read last is a Redis hash. */
  get readIsHash(): boolean {
    return this.#readIsHash;
  }

  /** The time from the last read until the entry that it found expires. */
  get readRemainingMs(): number {
    return this.#readExpiresAtMs - this.#nowMs;
  }

  /** Whether the last `set` created an entry, and did not replace one. */
  get isNew(): boolean {
    return this.#isNew;
  }

  /** The version of the entry that was read last. */
  get readVersion(): Stamp {
    return { low: this.#readVersionLow, high: this.#readVersionHigh };
  }

  /** The expiry of the entry that was read last. */
  get readExpiresAtMs(): number {
    return this.#readExpiresAtMs;
  }

  /**
   * Inserts or replaces an entry.
   * @param expected Writes only if the entry has this version. `noStamp`: only if there is no
   *   entry. `anyStamp`: only if there is one.
   * @returns The new version.
   * @throws {TableError} `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`.
   */
  set(key: TableKey, entry: NewEntry, nowMs: number, expected?: Stamp): WriteResult {
    if (!this.#keyLock.acquire(key, true)) return busy;
    try {
      return this.#setLocked(key, entry, nowMs, expected);
    } finally {
      this.#keyLock.release();
    }
  }

  /**
   * Wipes an entry and leaves a short-lived tombstone.
   * @returns Whether the entry existed.
   */
  delete(key: TableKey, nowMs: number): boolean | typeof busy {
    if (!this.#keyLock.acquire(key, false)) return busy;
    try {
      const { set, way } = this.#keyLock;
      const at = this.#slots.at(set, Math.max(way, 0));
      if (way < 0 || !this.#slots.isAlive(at, nowMs)) return false;
      this.removals.record("delete", at);
      this.#writeTombstone(key, way, { tombstone: "deleted", untilMs: nowMs + tombstoneMs, nowMs });
      return true;
    } finally {
      this.#keyLock.release();
    }
  }

  /**
   * Moves an entry's expiry, at most to its hard expiry. The version does not change.
   * @returns Whether the entry existed.
   */
  touch(key: TableKey, ttlMs: number, nowMs: number, rules?: TouchRules): boolean | typeof busy {
    // The read marks the entry as used.
    const found = this.#read(key, nowMs, "nothing");
    if (found === busy) return busy;
    if (found === undefined || found === revoked) return false;
    if (!this.#keyLock.acquire(key, false)) return busy;
    try {
      const { set, way } = this.#keyLock;
      return way >= 0 && this.#touchLocked(this.#slots.at(set, way), ttlMs, nowMs, rules);
    } finally {
      this.#keyLock.release();
    }
  }

  /**
   * Revokes an id: removes its entry, and refuses writes until that entry's hard expiry.
   * @param untilMs Used if there is no entry: the latest time until which such a session could
   *   live.
   * @returns The time of the revocation, in ms since 1970.
   */
  revoke(key: TableKey, untilMs: number, nowMs: number): number | typeof busy | typeof full {
    if (!this.#keyLock.acquire(key, true)) return busy;
    try {
      const { set, way } = this.#keyLock;
      const at = this.#slots.at(set, Math.max(way, 0));
      const isAlive = way >= 0 && this.#slots.isAlive(at, nowMs);
      const end = isAlive ? this.#slots.hardExpiresAtMs(at) : untilMs;
      // Anyone who signs out can send invented ids, which must not displace all sessions.
      if (way < 0 && this.#ways.countRevokedIds(set, nowMs) >= maxRevokedIds) return full;
      const to = way >= 0 ? way : this.#ways.allocate(set, nowMs);
      if (isAlive) this.removals.record("revoke", at);
      return stampMs(this.#writeTombstone(key, to, { tombstone: "revoked", untilMs: end, nowMs }));
    } finally {
      this.#keyLock.release();
    }
  }

  /**
   * Revokes all existing entries that have a tag. Entries that are written later are not affected.
   * @returns The time of the revocation, in ms since 1970. `full` if the tag's bucket is full and
   *   the fallback scan could not cover all entries.
   */
  revokeTag(tag: TagHash, nowMs: number): number | typeof busy | typeof full {
    const startMs = this.#machineClock.nowMs();
    const done = this.revocations.locked(() => {
      // Another process may have written before the clock was set back.
      const lastWriteMs = this.counters.newestWriteMs(nowMs);
      const sinceMs = Math.floor(Math.max(nowMs, lastWriteMs, this.#lastRevocationMs(nowMs)));
      return { sinceMs, isRecorded: this.revocations.add(tag, sinceMs, nowMs) };
    });
    if (done === undefined) return busy;
    if (done.isRecorded) return done.sinceMs;
    if (!this.sweep.revoke(tag, maxSetsForTag)) return full;
    return this.#machineClock.nowMs() - startMs < maxScanMs ? done.sinceMs : busy;
  }

  /** Collects statistics, by scanning all slots in use. */
  stats(nowMs: number): TableStats {
    const machineMs = this.#machineClock.nowMs();
    const isCurrent = (at: number): boolean => this.cache.isCurrent(at, machineMs);
    return collectStats({ slots: this.#slots, setWays: this.#ways, isCurrent }, this.#sets, nowMs);
  }

  /** Repairs locks that name this process's slot. Call it only between operations. */
  repairOwn(first: number, count: number): void {
    this.#locks.repairOwn(first, count);
  }

  /** Looks a key up in both of its sets. On a hit, the value is in `#value` if it was requested. */
  #read(key: TableKey, nowMs: number, mode: ValueMode, staleMs = -1): ReadResult<true> {
    this.#nowMs = nowMs;
    this.#staleMs = staleMs;
    return this.#readIn(key.home, key, mode) ?? this.#readIn(key.alternate, key, mode);
  }

  /** A seqlock read: the result is only valid if the lock word is unchanged afterwards. */
  #readIn(set: number, key: TableKey, mode: ValueMode): ReadResult<true> {
    const line = this.#locks.lineOf(set);
    for (let reads = 0; reads < maxReadAttempts; reads += 1) {
      const word = this.#locks.waitForUnlock(line);
      if (isLocked(word)) return busy;
      const way = this.#ways.find(set, key);
      if (way < 0) {
        if (this.#locks.isUnchanged(line, word)) return undefined;
        continue;
      }
      const at = this.#slots.at(set, way);
      const isAlive =
        this.#staleMs < 0
          ? this.#slots.isAlive(at, this.#nowMs)
          : this.cache.isUsable(at, this.#nowMs, this.#staleMs);
      if (mode === "nothing" || mode === "all") {
        this.#readTtlMs = this.#slots.ownTtlMs(at);
        this.#readSlackMs = this.#slots.slackMs(at);
      }
      if (isAlive && mode !== "nothing") this.#value = this.#valueOf(at, mode);
      const end = this.#slots.expiresAtMs(at);
      const low = this.#slots.versionLow(at);
      const high = this.#slots.versionHigh(at);
      this.#readIsHash = this.#staleMs >= 0 && this.#slots.isHash(at);
      const isRevoked = !isAlive && this.#slots.isRevokedId(at, this.#nowMs);
      if (!this.#locks.isUnchanged(line, word)) continue;
      if (!isAlive) return isRevoked ? revoked : undefined;
      if (!this.#isReadOnly) this.#ways.markReferenced(set, way);
      this.#readExpiresAtMs = end;
      this.#readVersionLow = low;
      this.#readVersionHigh = high;
      return true;
    }
    return busy;
  }

  #valueOf(at: number, mode: ValueMode): Value {
    const first = this.#slots.valueAt(at);
    const end = this.#slots.valueEnd(at, first);
    return mode === "view"
      ? this.#copier.view(this.#memory, first, end)
      : this.#copier.copy(this.#memory, first, end);
  }

  /** Call it with the key locked. */
  #touchLocked(
    at: number,
    givenTtlMs: number,
    nowMs: number,
    { keepsTtl = false, yieldsAboveMs = Infinity }: TouchRules = {},
  ): boolean | typeof busy {
    const slots = this.#slots;
    const ttlMs = (keepsTtl ? slots.ownTtlMs(at) : undefined) ?? givenTtlMs;
    const yields = ttlMs > yieldsAboveMs && !slots.hasOwnMaxAge(at);
    if (yields) {
      // A revocation of one of its tags must either be seen below, or last as long as the entry.
      this.revocations.recordHardExpiry(nowMs + ttlMs + maxRoundingMs);
      if (slots.hasTags(at) && !this.revocations.waitForRevoker()) return busy;
    }
    if (!slots.isAlive(at, nowMs)) return false;
    if (yields) {
      const createdAtMs = slots.createdAtMs(at);
      const times = { createdAtMs, hardExpiresAtMs: slots.hardExpiresAtMs(at) };
      slots.setHardExpiry(at, {
        createdAtMs,
        hardExpiresAtMs: hardExpiryFor(times, nowMs + ttlMs),
      });
    }
    slots.setExpiry(at, Math.min(nowMs + ttlMs, slots.hardExpiresAtMs(at)));
    return true;
  }

  /** Call it with the key locked. */
  #setLocked(
    key: TableKey,
    entry: NewEntry,
    nowMs: number,
    expected: Stamp | undefined,
  ): WriteResult {
    const slots = this.#slots;
    const { set, way } = this.#keyLock;
    const at = slots.at(set, Math.max(way, 0));
    if (way >= 0 && slots.isRevokedId(at, nowMs)) return revoked;
    // The version must also exceed that of an expired or deleted entry, which may still be in
    // flight.
    const found = way >= 0 ? slots.versionOf(at) : noStamp;
    const longestTtlMs = entry.ownTtlMs ?? (way >= 0 ? slots.ownTtlMs(at) : undefined) ?? 0;
    const { yieldsAboveMs = Infinity } = entry;
    this.revocations.recordHardExpiry(entry.hardExpiresAtMs);
    if (longestTtlMs > yieldsAboveMs) {
      this.revocations.recordHardExpiry(nowMs + longestTtlMs + maxRoundingMs);
    }
    // The version is chosen before the existing entry is checked. A revocation that this check
    // misses then sees the version, and covers the new entry.
    const version = this.#nextVersion(found, nowMs);
    const { inherits } = entry;
    const mayBeRevoked = inherits !== undefined || (way >= 0 && slots.hasTags(at));
    if (mayBeRevoked && !this.revocations.waitForRevoker()) return busy;
    if (inherits?.some((it) => this.revocations.mayCover(it.tag, stampMs(it.version), nowMs))) {
      return revoked;
    }
    const isAlive = way >= 0 && slots.isAlive(at, nowMs);
    if (expected !== undefined && !isExpected(isAlive ? found : noStamp, expected)) {
      return conflict;
    }
    const { value } = entry;
    const tags = entry.tags ?? (isAlive ? slots.tagsOf(at) : noTags);
    checkEntrySize(key, value, tags, this.#slots.payloadBytes);
    const times = this.#timesAfter(entry, isAlive ? at : undefined, nowMs);
    const to = way >= 0 ? way : this.#ways.allocate(set, nowMs);
    if (isAlive) this.removals.record("replace", at);
    const content = { value, tags, ...times, version, tombstone: undefined };
    this.#ways.write(key, content, set, to);
    this.counters.add(counter.write);
    this.#isNew = !isAlive;
    return version;
  }

  /** @param at The live entry that it replaces, if there is one. */
  #timesAfter(entry: NewEntry, at: number | undefined, nowMs: number) {
    const slots = this.#slots;
    const isKept = at !== undefined && entry.keepsHardExpiry;
    const hasOwnMaxAge = isKept ? slots.hasOwnMaxAge(at) : entry.hasOwnMaxAge;
    const createdAtMs = at === undefined ? nowMs : slots.createdAtMs(at);
    const inheritedTtlMs = at === undefined ? undefined : slots.ownTtlMs(at);
    const ownTtlMs = entry.ownTtlMs ?? inheritedTtlMs;
    const isInherited = entry.ownTtlMs === undefined && inheritedTtlMs !== undefined;
    const endMs = isInherited ? nowMs + inheritedTtlMs : entry.expiresAtMs;
    let hardExpiresAtMs = isKept ? slots.hardExpiresAtMs(at) : entry.hardExpiresAtMs;
    if ((ownTtlMs ?? 0) > (entry.yieldsAboveMs ?? Infinity) && hasOwnMaxAge !== true) {
      hardExpiresAtMs = hardExpiryFor({ createdAtMs, hardExpiresAtMs }, endMs);
    }
    const expiresAtMs = Math.min(endMs, hardExpiresAtMs);
    return { expiresAtMs, hardExpiresAtMs, hasOwnMaxAge, ownTtlMs, createdAtMs };
  }

  /** Writes a tombstone. Call it with the key locked. */
  #writeTombstone(
    key: TableKey,
    way: number,
    {
      tombstone,
      untilMs,
      nowMs,
    }: { readonly tombstone: Tombstone; readonly untilMs: number; readonly nowMs: number },
  ): Stamp {
    const { set } = this.#keyLock;
    const version = this.#nextVersion(this.#slots.versionOf(this.#slots.at(set, way)), nowMs);
    const times = { expiresAtMs: untilMs, hardExpiresAtMs: untilMs, createdAtMs: nowMs };
    this.#ways.write(
      key,
      { value: emptyValue, tags: noTags, ...times, version, tombstone },
      set,
      way,
    );
    return version;
  }

  /**
   * A version above the stored one, above this process's earlier ones, and after every revocation.
   */
  #nextVersion(found: Stamp, nowMs: number): Stamp {
    const ms = Math.max(nowMs, this.#lastRevocationMs(nowMs) + 1);
    const isPlausible = isPlausibleMs(stampMs(found), nowMs);
    const after = isPlausible ? laterStamp(found, this.#lastVersion) : this.#lastVersion;
    this.#lastVersion = stampAfter(ms, after);
    this.counters.recordWriteTime(stampMs(this.#lastVersion));
    return this.#lastVersion;
  }

  #lastRevocationMs(nowMs: number): number {
    const { newestMs } = this.revocations;
    return isPlausibleMs(newestMs, nowMs) ? newestMs : 0;
  }
}

const emptyValue = new Uint8Array(0);
const noTags: readonly TagHash[] = [];
