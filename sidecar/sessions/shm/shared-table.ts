import {
  busy,
  type Cache,
  checkSharedSize,
  capacityOf,
  type CounterName,
  counter,
  type Counts,
  type RemovalReason,
  type EntryPage,
  type ReadResult,
  type full,
  type HashSeed,
  type InheritedTag,
  type NewEntry,
  type SessionToCache,
  type Stamp,
  type SessionLifetime,
  yieldsAboveMs,
  type EntryPageRequest,
  type WriteResult,
  type WriteLifetime,
  revoked,
} from "../table/index.ts";
import { realWallClock, type WallClock } from "../../../runtime/clock.ts";
import { maxDurationMs } from "../../../runtime/duration.ts";
import { driftFactor } from "../protocol/timing.ts";
import { Attachment, type MemoryGeneration } from "./attachment.ts";
import { ShmError } from "./shm-error.ts";
import { type OutdatedTable, type SharedTableOptions, TableOpener } from "./table-opener.ts";

/** A session to be written. */
export interface SessionToWrite extends WriteLifetime {
  readonly value: Uint8Array;
  /** The tags by which it can be revoked, 0 … 4. Absent: those of the session that it replaces. */
  readonly tags?: readonly string[] | undefined;
  /**
   * Writes only over this version. `noStamp`: only if there is no session. `anyStamp`: only if
   * there is one.
   */
  readonly expected?: Stamp | undefined;
  /** As in the message `WriteSession`. */
  readonly inherits?: readonly InheritedTag[] | undefined;
}

/** Called for each entry that this process removes. It must not throw. */
export type RemovalListener = (id: string, reason: RemovalReason) => void;

/** How often the cached time is refreshed and the table is checked. */
const tickMs = 500;
/** The sets that the table's creator sweeps in each tick. */
const setsPerTick = 1_024;
/** The ticks without a sweep after a pass that has found the count of entries unchanged. */
const pauseTicks = 9;
/** For an expiry that is further away than this, the cached time is exact enough. */
const cachedClockMarginMs = 4 * tickMs;

/** A touch of a cached session. */
export interface CachedTouch {
  /** Undefined: the session's own, or else the tier's. */
  readonly ttlMs: number | undefined;
  readonly lifetime: SessionLifetime;
  /** How long ago the entry's lease may have ended. @default 0 */
  readonly staleMs?: number;
}

/**
 * A table as a process uses it: with ids and tags as strings, and with durations instead of times.
 * It follows the table to its next generation. A call may return `busy` if a paused process holds a
 * lock, or while the table is being replaced. `retryWhileBusy` retries it.
 */
export class SharedTable {
  /** Undefined for a table in this process's own memory, which has no tick either. */
  readonly #opener: TableOpener | undefined;
  readonly #isReadOnly: boolean;
  readonly #clock: WallClock;
  #tick: NodeJS.Timeout | undefined;
  #attachment: Attachment;
  #reopening: Promise<void> | undefined;
  #nowMs = Date.now();
  #listener: RemovalListener | undefined;
  #pausedTicks = 0;
  #isClosed = false;

  private constructor(
    attachment: Attachment,
    isReadOnly: boolean,
    clock: WallClock,
    opener?: TableOpener,
  ) {
    this.#attachment = attachment;
    this.#isReadOnly = isReadOnly;
    this.#clock = clock;
    this.#opener = opener;
  }

  #startTicks(options: SharedTableOptions, opener: TableOpener): void {
    this.#tick = setInterval(() => {
      this.#readClock();
      this.#attachment.check();
      if (this.isMigrating && !opener.isReadOnly) void opener.thawIfAbandoned(this.#attachment);
      if (options.isCreator === true) this.#sweep();
      if (!this.#attachment.isReady) this.#reopenSoon();
    }, tickMs);
    this.#tick.unref();
  }

  /**
   * Opens a table, and creates it if the options say so.
   * @throws {ShmError} Any code but `READ_ONLY` and `TABLE_BUSY`. {TableError} `OUT_OF_BOUNDS`.
   */
  static async open(options: SharedTableOptions): Promise<SharedTable> {
    const opener = new TableOpener(options);
    const table = new SharedTable(await opener.open(), opener.isReadOnly, realWallClock, opener);
    table.#startTicks(options, opener);
    return table;
  }

  /** Opens a table that no other process shares, on the clock of a test. */
  static inMemory(memory: MemoryGeneration, isReadOnly: boolean, clock: WallClock): SharedTable {
    const slot = isReadOnly ? undefined : { number: 0, isAlive: () => true };
    return new SharedTable(new Attachment(memory, slot), isReadOnly, clock);
  }

  /** Frees all expired entries now, if a listener is to learn of them. */
  sweepAll(): void {
    if (this.#listener !== undefined && !this.#isClosed) this.#sweep(Infinity);
  }

  /** The guaranteed capacity, in entries. */
  get capacity(): number {
    return capacityOf(this.#attachment.layout);
  }

  /** Covers the id, the value, 8 bytes for each tag and a header of 32 bytes. */
  get entrySizeBytes(): number {
    return this.#attachment.layout.slotBytes;
  }

  /** Why the table in use is not the requested one. Undefined if it is. */
  get outdated(): OutdatedTable | undefined {
    return this.#opener?.outdated;
  }

  /** Replaces an outdated table with the requested one, if there is enough memory now. */
  async createRequested(): Promise<void> {
    if (this.outdated !== undefined && !this.#isClosed) await this.#opener?.createRequested();
  }

  /** Why the table is gone and could not be reopened. Calls return `busy` meanwhile. */
  get refusal(): Error | undefined {
    return this.#opener?.refusal;
  }

  /** Whether its sessions are moving to a table with other sizes. Writes are `busy` meanwhile. */
  get isMigrating(): boolean {
    return this.#attachment.isFrozen;
  }

  /** The counts of all processes since the table was created. */
  get counts(): Counts {
    return this.#attachment.table.counters.total;
  }

  /** The number of entries at the creator's last sweep. It is some seconds old. */
  get entryCount(): number {
    return this.#attachment.table.sweep.entryCount;
  }

  /**
   * Returns a copy of a session's value. Its expiry may be noticed late, by as long as this process
   * was paused.
   * @param isView If true, the value is only valid until the next call.
   */
  get(id: string, isView = false): ReadResult<Buffer> {
    const attachment = this.#attachment;
    if (!attachment.isReady) return this.#reopenAndReportBusy();
    const { table, key } = attachment;
    key.load(id);
    const cachedNowMs = this.#tick === undefined ? this.#readClock() : this.#nowMs;
    const value = table.get(key, cachedNowMs, isView);
    // If the clock was set back, the cached time makes new sessions look expired.
    const isSetBack = value === undefined && this.#readClock() < cachedNowMs;
    if (isSetBack) return table.get(key, this.#nowMs, isView);
    if (typeof value !== "object" || table.readExpiresAtMs - this.#nowMs > cachedClockMarginMs)
      return value;
    return table.readExpiresAtMs > this.#readClock() ? value : undefined;
  }

  /** Whether the last `set` created a session, and did not replace one. */
  get isNew(): boolean {
    return this.#attachment.table.isNew;
  }

  /** The version of the session that was read last. */
  get readVersion(): Stamp {
    return this.#attachment.table.readVersion;
  }

  /** The remaining lifetime of the session that `get` returned last, at most 100 years. */
  get readTtlMs(): number {
    const remainingMs = this.#attachment.table.readExpiresAtMs - this.#readClock();
    return Math.min(Math.max(0, remainingMs), maxDurationMs);
  }

  /**
   * Inserts or replaces a session.
   * @returns The new version.
   * @throws {TableError} `KEY_REFUSED`, `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`. {ShmError} `READ_ONLY`.
   */
  set(id: string, session: SessionToWrite): WriteResult {
    return this.#write((attachment, nowMs) => {
      const { table, key, tag } = attachment;
      const inherits = session.inherits?.filter((it) => session.tags?.includes(it.tag));
      for (const ancestor of inherits ?? []) {
        key.load(ancestor.id);
        const isRevoked = table.isRevoked(key, nowMs);
        if (isRevoked !== false) return isRevoked === busy ? busy : revoked;
      }
      const entry: NewEntry = {
        value: session.value,
        expiresAtMs: nowMs + session.ttlMs,
        hardExpiresAtMs: nowMs + session.maxAgeMs,
        keepsHardExpiry: session.keepsHardExpiry,
        hasOwnMaxAge: session.hasOwnMaxAge,
        yieldsAboveMs: session.yieldsAboveMs,
        ownTtlMs: session.keepsTtl ? undefined : session.ttlMs,
        tags: session.tags?.map((text) => {
          tag.load(text);
          return tag.asTag;
        }),
        inherits: inherits?.map((it) => {
          tag.load(it.tag);
          return { tag: tag.asTag, version: it.version };
        }),
      };
      key.load(id);
      return table.set(key, entry, nowMs, session.expected);
    });
  }

  /** Returns whether the session existed. Throws like `set`. */
  delete(id: string): boolean | typeof busy {
    return this.#write(({ table, key }, nowMs) => {
      key.load(id);
      return table.delete(key, nowMs);
    });
  }

  /**
   * Extends a session. Throws like `set`.
   * @param ttlMs Undefined: the session's own, or else that of `lifetime`.
   * @returns Whether the session existed.
   */
  touch(id: string, ttlMs: number | undefined, lifetime: SessionLifetime): boolean | typeof busy {
    const rules = { keepsTtl: ttlMs === undefined, yieldsAboveMs: yieldsAboveMs(lifetime) };
    return this.#write(({ table, key }, nowMs) => {
      key.load(id);
      return table.touch(key, ttlMs ?? lifetime.ttlMs, nowMs, rules);
    });
  }

  /**
   * Removes a session, and refuses writes to its id for as long as it could have lived. Throws like
   * `set`.
   * @param maxAgeMs The table's absolute timeout.
   */
  revoke(id: string, maxAgeMs: number): number | typeof busy | typeof full {
    return this.#write(({ table, key }, nowMs) => {
      key.load(id);
      return table.revoke(key, nowMs + maxAgeMs, nowMs);
    });
  }

  /**
   * Revokes all existing sessions that have a tag. Throws like `set`.
   * @returns `full` if there is no capacity for another revoked tag.
   */
  revokeTag(text: string): number | typeof busy | typeof full {
    return this.#write(({ table, tag }, nowMs) => {
      tag.load(text);
      return table.revokeTag(tag.asTag, nowMs);
    });
  }

  /** Lists a page of the entries that have a tag. One call scans a few thousand sets. */
  tagged(text: string, request: EntryPageRequest): EntryPage<Buffer> | typeof busy {
    const { isReady, table, tag } = this.#attachment;
    if (!isReady) return this.#reopenAndReportBusy();
    tag.load(text);
    return table.search.tagged(tag.asTag, request, this.#readClock()) ?? busy;
  }

  /** The ids that match this hash under the table's seed. There is very rarely more than one. */
  idsWithHash(hash: HashSeed): readonly string[] | typeof busy {
    const { isReady, table, key } = this.#attachment;
    if (!isReady) return this.#reopenAndReportBusy();
    key.loadHash(hash);
    const keys = table.search.keysMatchingHash(key, this.#readClock());
    return keys?.map((bytes) => Buffer.from(bytes).toString("utf8")) ?? busy;
  }

  /** The seed with which ids and tags are hashed. */
  get hashSeed(): HashSeed {
    return this.#attachment.header.seed;
  }

  /**
   * Reads the cache entry of a shared session.
   * @param staleMs how long ago its lease may have ended.
   * @returns undefined: none can be used now. Only the session's primary knows whether it exists.
   */
  getCached(id: string, isView = false, staleMs = 0): Buffer | undefined {
    if (!this.#isReady()) return undefined;
    const { table, key } = this.#attachment;
    key.load(id);
    return table.getCached(key, isView, staleMs);
  }

  /** Like `getCached`, but it also finds a Redis hash. */
  getCachedKey(id: string, staleMs: number): { value: Buffer; isHash: boolean } | undefined {
    if (!this.#isReady()) return undefined;
    const { table, key } = this.#attachment;
    key.load(id);
    const value = table.getCached(key, false, staleMs, true);
    return value && { value, isHash: table.readIsHash };
  }

  /** The approximate lifetime of the key that `getCachedKey` returned last. */
  get readKeyLifetime() {
    const { remainingMs, slackMs, ownTtlMs } = this.#attachment.table.readLifetime;
    const hardExpiresInMs = (remainingMs + slackMs) * driftFactor;
    return { expiresInMs: remainingMs * driftFactor, hardExpiresInMs, ownTtlMs };
  }

  /** The approximate remaining lifetime of the session that `getCached` returned last. */
  get readCachedTtlMs(): number {
    // An entry expires early, in case this host's clock is slow.
    return Math.min(this.#attachment.table.readRemainingMs * driftFactor, maxDurationMs);
  }

  /** Whether a shared session is cached, and its maximum age leaves a touch nothing to change. */
  isNeedlessTouch(id: string, { ttlMs, lifetime, staleMs = 0 }: CachedTouch): boolean {
    if (!this.#isReady()) return false;
    const { table, key } = this.#attachment;
    key.load(id);
    const cached = table.cachedLifetime(key, staleMs);
    if (cached?.slackMs !== 0) return false;
    const wantedMs = ttlMs ?? cached.ownTtlMs ?? lifetime.ttlMs;
    return wantedMs >= cached.remainingMs * driftFactor && wantedMs <= yieldsAboveMs(lifetime);
  }

  /** Counts the result of a call about a shared session. */
  count(what: CounterName): void {
    this.#write(({ table }) => {
      table.counters.add(counter[what]);
    });
  }

  /** @throws {TableError} If a shared tier would refuse this session. */
  checkSession(id: string, value: Uint8Array, tags: readonly string[]): void {
    for (const text of tags) this.checkTag(text);
    this.checkId(id);
    checkSharedSize(value, tags, this.entrySizeBytes);
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  checkId(id: string): void {
    this.#attachment.key.load(id);
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  checkTag(text: string): void {
    this.#attachment.tag.load(text);
  }

  /** For the one process that writes the cache. Undefined: no reader uses this table any more. */
  get cache(): Cache | undefined {
    return this.#isReady() ? this.#attachment.table.cache : undefined;
  }

  /** Caches a shared session, unless its set is busy. */
  putCached(id: string, session: SessionToCache): void {
    const { key } = this.#attachment;
    key.load(id);
    this.cache?.put(key, session);
  }

  /**
   * Drops a cache entry. It never fails.
   * @param hash The id's hash under this table's seed.
   */
  dropCached(hash: HashSeed, partition: number): void {
    const { key } = this.#attachment;
    key.loadHash(hash);
    this.cache?.drop(key, partition);
  }

  /** Sets or clears the listener for entries that this process removes. */
  setRemovalListener(listener: RemovalListener | undefined): void {
    this.#listener = listener;
    this.#attachment.table.removals.recordsKeys = listener !== undefined;
  }

  /**
   * Unmaps the table and releases the process slot. It may be called twice. A worker thread that
   * exits does both automatically. After `terminate()`, however, the table stays mapped until the
   * process exits, so close it first.
   */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#tick);
    await this.#reopening;
    this.#attachment.close();
    this.#opener?.close();
  }

  /**
   * Closes the table and retires it for all processes. Its memory is freed when the last one has
   * unmapped it.
   * @throws {ShmError} `TABLE_MISSING` if another process is stuck creating it.
   */
  async remove(): Promise<void> {
    await this.close();
    await this.#opener?.remove();
  }

  /** The creator frees expired entries, and counts the live ones. */
  #sweep(maxSets = setsPerTick): void {
    this.#pausedTicks -= 1;
    // A listener is to learn of expiries on time.
    if (this.#pausedTicks >= 0 && this.#listener === undefined) return;
    // The removal log only holds two sets' entries, so a listener is notified every two sets.
    const step = this.#listener === undefined ? setsPerTick : 2;
    const sets = Math.min(maxSets, this.#attachment.layout.sets);
    for (let swept = 0; swept < sets; swept += step) {
      this.#write(({ table }, nowMs) => {
        if (table.sweep.advance(step, nowMs)) this.#pausedTicks = pauseTicks;
      });
    }
  }

  #write<T>(action: (attachment: Attachment, nowMs: number) => T): T | typeof busy {
    const attachment = this.#attachment;
    if (this.#isReadOnly) {
      throw new ShmError(
        "READ_ONLY",
        "the table was opened with `readOnly`. Leave it out to write",
      );
    }
    if (!attachment.isReady) return this.#reopenAndReportBusy();
    const result = action(attachment, this.#readClock());
    if (this.#listener !== undefined) this.#notify(attachment, this.#listener);
    return result;
  }

  #notify(attachment: Attachment, listener: RemovalListener): void {
    for (const { key, reason } of attachment.table.removals.drain()) {
      listener(Buffer.from(key).toString("utf8"), reason);
    }
  }

  /** The time of the table's clock, in ms since 1970. */
  nowEpochMs(): number {
    return this.#clock.nowEpochMs();
  }

  #readClock(): number {
    this.#nowMs = this.nowEpochMs();
    return this.#nowMs;
  }

  #isReady(): boolean {
    if (this.#attachment.isReady) return true;
    this.#reopenSoon();
    return false;
  }

  #reopenAndReportBusy(): typeof busy {
    this.#reopenSoon();
    return busy;
  }

  /** Starts attaching to the next generation, unless that is already in progress. */
  #reopenSoon(): void {
    if (this.#isClosed) return;
    this.#reopening ??= this.#reopen().finally(() => {
      this.#reopening = undefined;
    });
  }

  async #reopen(): Promise<void> {
    const next = await this.#opener?.reopen();
    const before = this.#attachment;
    if (next === undefined) {
      // The memory is only freed when all processes have unmapped it, and it is never read again.
      before.close();
      return;
    }
    next.table.removals.recordsKeys = this.#listener !== undefined;
    this.#attachment = next;
    before.close();
  }
}
