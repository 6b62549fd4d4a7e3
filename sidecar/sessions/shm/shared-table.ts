/**
 * A table as a process uses it: ids and tags as text, times from now on, and the next generation
 * when there is one. A call may answer `busy`: somebody who holds a part of the table does not run
 * just now; `whenFree` tries again.
 */
import {
  busy,
  type Cache,
  capacityOf,
  type Counted,
  counter,
  type Counts,
  type Departure,
  type EntriesPart,
  type Found,
  type full,
  type HashSeed,
  type NewEntry,
  type SessionToCache,
  type Stamp,
  touchedPart,
  type WantedEntries,
  type Written,
  type WrittenLife,
} from "../table/index.ts";
import { maxDurationMs } from "../../../runtime/duration.ts";
import { driftFactor } from "../engine/timing.ts";
import type { Attachment } from "./attachment.ts";
import { ShmError } from "./shm-error.ts";
import { type Outdated, type SharedTableOptions, TableOpener } from "./table-opener.ts";

/** What is written under an id. */
export interface SessionToWrite extends WrittenLife {
  readonly value: Uint8Array;
  /** What it may be revoked by, 0 … 4 texts; absent: by what the one in its place is. */
  readonly tags?: readonly string[] | undefined;
  /** Written only over this version; `noStamp`: where there is none; `anyStamp`: over any. */
  readonly expected?: Stamp | undefined;
}

/** Told of an entry that left the table by this process's doing; must not throw. */
export type DepartureListener = (id: string, reason: Departure) => void;

/** How often the clock is read for reads, and the table looked at, ms. */
const tickMs = 500;
/** Sets that the table's maker looks through with each tick, for entries whose end has come. */
const setsOfTick = 1_024;
/** An end that is further away than this needs no look at the clock: four ticks. */
const farMs = 4 * tickMs;

/** A touch of a cached session. */
export interface CachedTouch {
  /** Undefined: the session's own, or else the tier's. */
  readonly ttlMs: number | undefined;
  readonly tierTtlMs: number;
  /** How long ago the entry's lease may have ended. @default 0 */
  readonly staleMs?: number;
}

/** See the head of the file. */
export class SharedTable {
  readonly #opener: TableOpener;
  readonly #tick: NodeJS.Timeout;
  #attachment: Attachment;
  #reopening: Promise<void> | undefined;
  #nowMs = Date.now();
  #listener: DepartureListener | undefined;
  #isClosed = false;

  private constructor(options: SharedTableOptions, opener: TableOpener, attachment: Attachment) {
    this.#opener = opener;
    this.#attachment = attachment;
    this.#tick = setInterval(() => {
      this.#nowMs = Date.now();
      this.#attachment.check();
      if (this.isMigrating && !opener.isReader) void opener.thawIfAbandoned(this.#attachment);
      if (options.isMaker === true) this.#sweep();
      if (!this.#attachment.isReady) this.#reopenSoon();
    }, tickMs);
    this.#tick.unref();
  }

  /**
   * Opens a table, and makes it where that is asked for.
   * @throws {ShmError} everything but `READ_ONLY` and `TABLE_BUSY`. {TableError} `OUT_OF_BOUNDS`.
   */
  static async open(options: SharedTableOptions): Promise<SharedTable> {
    const opener = new TableOpener(options);
    return new SharedTable(options, opener, await opener.open());
  }

  /** Entries that it keeps at least. */
  get capacity(): number {
    return capacityOf(this.#attachment.layout);
  }

  /** Of id, value, 8 for each tag, and 32. */
  get entrySizeBytes(): number {
    return this.#attachment.layout.slotBytes;
  }

  /** Why the table is not the one that was asked for, though it is used; undefined: it is. */
  get outdated(): Outdated | undefined {
    return this.#opener.outdated;
  }

  /** Makes the table that was asked for in the place of an outdated one, if there is room now. */
  async makeWanted(): Promise<void> {
    if (this.outdated !== undefined && !this.#isClosed) await this.#opener.makeWanted();
  }

  /** Why there is no table any more, while calls answer `busy`; undefined: there is one. */
  get refusal(): Error | undefined {
    return this.#opener.refusal;
  }

  /** Whether its sessions are moving to a table with other sizes. Writes are `busy` meanwhile. */
  get isMigrating(): boolean {
    return this.#attachment.isFrozen;
  }

  /** What all processes did to it since it was made. */
  get counts(): Counts {
    return this.#attachment.table.counters.total;
  }

  /** Entries, as its maker has last counted them; it takes half a second for each 16,384. */
  get entryCount(): number {
    return this.#attachment.table.sweep.entryCount;
  }

  /**
   * Reads a session. Its end may be seen late, by as long as this process was paused.
   * @param isView whether the value need only be right until the next call.
   * @returns a copy of the value.
   */
  get(id: string, isView = false): Found<Buffer> {
    const attachment = this.#attachment;
    if (!attachment.isReady) return this.#busySince();
    const { table, key } = attachment;
    key.take(id);
    const askedMs = this.#nowMs;
    const value = table.get(key, askedMs, isView);
    // A clock that was set back makes new sessions look as if they had ended long ago.
    const isSetBack = value === undefined && this.#readClock() < askedMs;
    if (isSetBack) return table.get(key, this.#nowMs, isView);
    if (typeof value !== "object" || table.endRead - this.#nowMs > farMs) return value;
    return table.endRead > this.#readClock() ? value : undefined;
  }

  /** Whether what `set` wrote last took the place of no entry. */
  get isNew(): boolean {
    return this.#attachment.table.isNew;
  }

  /** The version of what `get` returned last. */
  get versionRead(): Stamp {
    return this.#attachment.table.versionRead;
  }

  /** How long what `get` returned last lives if nobody touches it, ms; 100 years at most. */
  get ttlReadMs(): number {
    const restMs = this.#attachment.table.endRead - this.#readClock();
    return Math.min(Math.max(0, restMs), maxDurationMs);
  }

  /**
   * Writes an entry, in the place of the one of its id.
   * @returns its version.
   * @throws {TableError} `KEY_REFUSED`, `ENTRY_TOO_LARGE`, `TOO_MANY_TAGS`. {ShmError} `READ_ONLY`.
   */
  set(id: string, session: SessionToWrite): Written {
    return this.#write((attachment, nowMs) => {
      const { table, key, tag } = attachment;
      const entry: NewEntry = {
        value: session.value,
        expiresAtMs: nowMs + Math.min(session.ttlMs, session.maxAgeMs),
        hardExpiresAtMs: nowMs + session.maxAgeMs,
        keepsHardEnd: session.keepsEnd,
        ownTtlMs: session.keepsTtl ? undefined : session.ttlMs,
        tags: session.tags?.map((text) => {
          tag.take(text);
          return tag.asTag;
        }),
      };
      key.take(id);
      return table.set(key, entry, nowMs, session.expected);
    });
  }

  /** @returns whether it was there. @throws as `set`. */
  delete(id: string): boolean | typeof busy {
    return this.#write(({ table, key }, nowMs) => {
      key.take(id);
      return table.delete(key, nowMs);
    });
  }

  /**
   * Lets an entry live on.
   * @param keepsTtl one with a ttl of its own lives on for that, and not for `ttlMs`.
   * @returns whether it was there.
   * @throws as `set`.
   */
  touch(id: string, ttlMs: number, keepsTtl = false): boolean | typeof busy {
    return this.#write(({ table, key }, nowMs) => {
      key.take(id);
      return table.touch(key, ttlMs, nowMs, keepsTtl);
    });
  }

  /**
   * Revokes an id: it is gone, and nothing is written under it for as long as it could have lived.
   * @param maxAgeMs the longest life of an entry.
   * @throws as `set`.
   */
  revoke(id: string, maxAgeMs: number): number | typeof busy | typeof full {
    return this.#write(({ table, key }, nowMs) => {
      key.take(id);
      return table.revoke(key, nowMs + maxAgeMs, nowMs);
    });
  }

  /**
   * Revokes every entry that is there now and bears a tag.
   * @returns `full`: there are too many revoked tags to remember one more. @throws as `set`.
   */
  revokeTag(text: string): number | typeof busy | typeof full {
    return this.#write(({ table, tag }, nowMs) => {
      tag.take(text);
      return table.revokeTag(tag.asTag, nowMs);
    });
  }

  /** Entries that bear a tag, some thousands of the table's sets at a time. */
  tagged(text: string, wanted: WantedEntries): EntriesPart<Buffer> | typeof busy {
    const { isReady, table, tag } = this.#attachment;
    if (!isReady) return this.#busySince();
    tag.take(text);
    return table.search.tagged(tag.asTag, wanted, this.#readClock()) ?? busy;
  }

  /** Ids with this hash by the table's seed: one, or hardly ever another besides. */
  idsWithHash(hash: HashSeed): readonly string[] | typeof busy {
    const { isReady, table, key } = this.#attachment;
    if (!isReady) return this.#busySince();
    key.takeHash(hash);
    const keys = table.search.keysLike(key, this.#readClock());
    return keys?.map((bytes) => Buffer.from(bytes).toString("utf8")) ?? busy;
  }

  /** What ids and tags are hashed with. */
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
    key.take(id);
    return table.getCached(key, isView, staleMs);
  }

  /** About how long the session that `getCached` returned last lives if nobody touches it. */
  get cachedTtlReadMs(): number {
    // An entry expires early, in case this machine's clock is slow.
    return Math.min(this.#attachment.table.restReadMs * driftFactor, maxDurationMs);
  }

  /** Whether a shared session is cached, and a touch would add less than a tenth to its life. */
  isSmallTouch(id: string, { ttlMs, tierTtlMs, staleMs = 0 }: CachedTouch): boolean {
    if (!this.#isReady()) return false;
    const { table, key } = this.#attachment;
    key.take(id);
    const life = table.cachedLife(key, staleMs);
    if (life === undefined) return false;
    const wantedMs = ttlMs ?? life.ownTtlMs ?? tierTtlMs;
    const gainMs = Math.min(wantedMs - life.restMs * driftFactor, life.slackMs * driftFactor);
    // A touch that shortens a life is a write. One millisecond covers rounding.
    return gainMs > -1 && gainMs < wantedMs * touchedPart;
  }

  /** Counts what came of a call about a session that is kept elsewhere. */
  count(what: Counted): void {
    this.#write(({ table }) => {
      table.counters.add(counter[what]);
    });
  }

  /** @throws {TableError} as `set`, for what it would refuse. */
  checkSession(id: string, value: Uint8Array, tags: readonly string[]): void {
    for (const text of tags) this.checkTag(text);
    this.checkId(id);
    const { table, key } = this.#attachment;
    table.checkSize(key, value, tags);
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  checkId(id: string): void {
    this.#attachment.key.take(id);
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  checkTag(text: string): void {
    this.#attachment.tag.take(text);
  }

  /** For the one process that writes the cache. Undefined: no reader uses this table any more. */
  get cache(): Cache | undefined {
    return this.#isReady() ? this.#attachment.table.cache : undefined;
  }

  /** Caches a shared session, if it can be written just now. */
  putCached(id: string, session: SessionToCache): void {
    const { key } = this.#attachment;
    key.take(id);
    this.cache?.put(key, session);
  }

  /** Drops a cache entry. It never fails. @param hash of the id, by this table's seed. */
  dropCached(hash: HashSeed, partition: number): void {
    const { key } = this.#attachment;
    key.takeHash(hash);
    this.cache?.drop(key, partition);
  }

  /** Tells who leaves by this process's doing from now on; undefined: nobody wants to know. */
  tellDepartures(listener: DepartureListener | undefined): void {
    this.#listener = listener;
    this.#attachment.table.departures.isNoted = listener !== undefined;
  }

  /**
   * Ends the mapping and gives the process's slot back; extra calls are harmless. A worker thread
   * that ends does both by itself, but not one that is ended by `terminate()`: the table's memory
   * stays taken until the process ends. Close it there before.
   */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#tick);
    await this.#reopening;
    this.#attachment.close();
    this.#opener.close();
  }

  /**
   * Closes it, and takes it from everybody else: its memory is free once nobody has it mapped.
   * @throws {ShmError} `TABLE_MISSING` when another process does not get through making it.
   */
  async remove(): Promise<void> {
    await this.close();
    await this.#opener.remove();
  }

  /** A maker frees what nobody asks for any more; it also counts what is there. */
  #sweep(): void {
    // Who wants to know each that goes is told after every other set: no more are noted at once.
    const step = this.#listener === undefined ? setsOfTick : 2;
    const sets = Math.min(setsOfTick, this.#attachment.layout.sets);
    for (let swept = 0; swept < sets; swept += step) {
      this.#write(({ table }, nowMs) => {
        table.sweep.goOn(step, nowMs);
      });
    }
  }

  #write<T>(act: (attachment: Attachment, nowMs: number) => T): T | typeof busy {
    const attachment = this.#attachment;
    if (this.#opener.isReader) {
      throw new ShmError(
        "READ_ONLY",
        "the table was opened with `readOnly`. Leave it out to write",
      );
    }
    if (!attachment.isReady) return this.#busySince();
    const result = act(attachment, this.#readClock());
    if (this.#listener !== undefined) this.#tell(attachment, this.#listener);
    return result;
  }

  #tell(attachment: Attachment, listener: DepartureListener): void {
    for (const { key, reason } of attachment.table.departures.take()) {
      listener(Buffer.from(key).toString("utf8"), reason);
    }
  }

  #readClock(): number {
    this.#nowMs = Date.now();
    return this.#nowMs;
  }

  #isReady(): boolean {
    if (this.#attachment.isReady) return true;
    this.#reopenSoon();
    return false;
  }

  #busySince(): typeof busy {
    this.#reopenSoon();
    return busy;
  }

  /** The next generation takes the place of this one as soon as it is there. */
  #reopenSoon(): void {
    if (this.#isClosed) return;
    this.#reopening ??= this.#reopen().finally(() => {
      this.#reopening = undefined;
    });
  }

  async #reopen(): Promise<void> {
    const next = await this.#opener.reopen();
    const before = this.#attachment;
    if (next === undefined) {
      // Its memory is free when the last process has let go; nobody looks into it again.
      before.close();
      return;
    }
    next.table.departures.isNoted = this.#listener !== undefined;
    this.#attachment = next;
    before.close();
  }
}
