/**
 * Stores records in one LMDB file, ordered by partition and key, with an index of their tags. Only
 * one process uses the file. The kernel's page cache keeps the active records in memory.
 *
 * Writes are buffered until `commit`, so that a tick of the event loop costs one transaction, and a
 * tick that only reads costs none. Reads see the buffer. transactions.ts explains how changes fit
 * into a full volume, flushed-file.ts what a power cut leaves, and checked-table.ts how damage is
 * found.
 */
import { realClock } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { CheckedTable } from "./checked-table.ts";
import { checkFile } from "./file-check.ts";
import {
  bootId,
  type FileUser,
  isClosedCleanly,
  markClosed,
  pageBytes,
  recoverFile,
} from "./flushed-file.ts";
import {
  checkLayout,
  decodeRecord,
  encodeRecord,
  maxBytesBeforeValue,
  recordLayouts,
} from "./record-bytes.ts";
import {
  afterSweep,
  type Cursor,
  type Entry,
  indexedTagsOf,
  partitionCount,
  partitionOf,
  type RecordStore,
  retainedUntilMs,
  type SessionRecord,
  type StateStore,
  type TermStore,
} from "./records/index.ts";
import { distrustState, SavedState } from "./saved-state.ts";
import { Transactions } from "./transactions.ts";
import {
  chunkedEntry,
  maxInlineBytes,
  readChunks,
  splitEntry,
  writeChunks,
} from "./value-chunks.ts";

const emptyValue = Buffer.alloc(0);

/** The pages that one change of a database may copy: those from its root to a leaf. */
const pathBytes = 4 * pageBytes;

/**
 * The reserve for changes of existing records: this share of the capacity, but at least `bytes` and
 * as many of the largest `values`. While half of it is free, a value may grow by `growthBytes`.
 */
const reserve = { share: 0.05, bytes: 1_048_576, values: 3, growthBytes: 4_096 } as const;

/** No record may grow into this share of the reserve, because each change copies pages. */
const copyShare = 0.4;
/** The approximate overhead of a record. */
const recordHeadBytes = 256;
/** So many primaries write to one store. */
const writerCount = 3;
const maxAbsentKeys = 4_096;

/** The index entries and the value size of a key's committed record. */
interface Stored {
  /** The tags under which it lists the key. */
  readonly indexed: readonly string[];
  readonly valueBytes: number;
}

const notStored: Stored = { indexed: [], valueBytes: 0 };

/** Without a record, the key is deleted. */
type Change = readonly [key: string, record: SessionRecord | undefined, stored: Stored];

/** The process that opens a file, and the kind of its volume. */
export interface RecordFileOptions extends Partial<FileUser> {
  /** Whether the volume survives a power cut. @default it does, unless it is a tmpfs */
  readonly isOnDisk?: boolean;
  /** It measures the age of checkpoints. @default the real one */
  readonly clock?: Clock;
}

/**
 * Recovers and checks a file, in steps. Run it to its end before the file is opened.
 * @throws {DamagedFileError}, {UnknownFormatError} and the file system's errors.
 */
export function* prepareFile(file: string, options: RecordFileOptions): Generator<void, void> {
  const { boot = bootId(), pod = "" } = options;
  const isClean = isClosedCleanly(file);
  recoverFile(file, { boot, pod }, () => distrustState(file));
  // The check only reads, so a process that ends during it must not look like a power cut.
  if (isClean) markClosed(file, true);
  yield* checkFile(file);
}

/** The store of one owner. `State` is what that owner saves beside its records. */
export class RecordFile<State> implements RecordStore {
  readonly terms: TermStore;
  /** The layout in which the next commit writes records. */
  layout = recordLayouts[0];
  /** The size of the largest value, which the reserve must allow to be replaced. */
  maxValueBytes = 0;
  /** `maxWritesInFlight` counts writes of this size. */
  slotBytes = 0;
  readonly #file: string;
  readonly #transactions: Transactions;
  readonly #records: CheckedTable;
  readonly #chunks: CheckedTable;
  /** The tag index. Its keys are tag, partition and key, and its values are empty. */
  readonly #tagIndex: CheckedTable;
  readonly #termDb: CheckedTable;
  readonly #pending = new Map<string, Change>();
  /** The cost of the pending records. */
  #pendingBytes = 0;
  /** Keys that were found absent lately. A new key is looked up often, and a miss is dear. */
  readonly #absent = new Set<string>();
  readonly #pendingTerms = new Map<number, number>();
  readonly #state: SavedState<State>;
  /** The error of the first commit that failed, or of the first record of an unknown layout. */
  #failure: { readonly error: unknown } | undefined;
  #space = { bytes: 0, freeBytes: 0 };
  /** An upper estimate of how much the records have grown since `#space` was measured. */
  #grownBytes = 0;
  #purgedBeforeMs = 0;
  /** Where `purgeExpired` continues. */
  #purgeCursor: Buffer | undefined;
  /** The earliest `sweepDueMs` of the records scanned or written in this pass, and in the last. */
  #dueMs = { thisPass: Infinity, lastPass: -Infinity };

  /**
   * @param file Is created if it is missing. Its folder must exist.
   * @throws {UnknownFormatError} and LMDB's errors.
   */
  constructor(file: string, options: RecordFileOptions = {}) {
    const { boot = bootId(), pod = "", isOnDisk, clock = realClock } = options;
    this.#file = file;
    recoverFile(file, { boot, pod }, () => distrustState(file));
    this.#transactions = new Transactions(file, clock, isOnDisk);
    this.#records = this.#transactions.openTable("records");
    this.#chunks = this.#transactions.openTable("chunks");
    this.#tagIndex = this.#transactions.openTable("tagged");
    this.#termDb = this.#transactions.openTable("terms");
    this.#state = new SavedState(this.#transactions, file, boot);
    const all = new Map<number, number>();
    for (const { key, value } of this.#termDb.from()) {
      all.set(key.readUInt16BE(), value.readDoubleLE());
    }
    this.terms = {
      all,
      set: (partition, term) => {
        all.set(partition, term);
        this.#pendingTerms.set(partition, term);
      },
    };
    this.#measure();
  }

  get state(): StateStore<State> {
    return this.#state;
  }

  /** @throws {DamagedFileError} and {UnknownFormatError}, like all methods that read records. */
  get(key: string): SessionRecord | undefined {
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending[1];
    if (this.#absent.has(key)) return undefined;
    const dbKey = dbKeyOf(key);
    const entry = this.#records.get(dbKey);
    if (entry !== undefined) return this.#read(dbKey, entry);
    if (this.#absent.size >= maxAbsentKeys) this.#absent.clear();
    this.#absent.add(key);
    return undefined;
  }

  put([key, record]: Entry, replaced: SessionRecord | undefined): void {
    const change: Change = [key, record, this.#pending.get(key)?.[2] ?? storedOf(replaced)];
    this.#pending.set(key, change);
    this.#absent.delete(key);
    this.#pendingBytes += costOf(change);
    this.#grownBytes += growthOf(replaced, record);
  }

  /**
   * Writes the terms, the records and the state that were set since the last commit, in this order.
   * @throws LMDB's errors. Only some of them may have been written then, and the rest is lost.
   *   Every later commit fails too, because the owner believes that it has what was lost. So does
   *   one after a failed checkpoint, after damage, and after a record of an unknown layout.
   */
  commit(): void {
    const failure = this.#failure ?? this.#transactions.failure;
    if (failure !== undefined) throw failure.error;
    this.#flush();
    this.#state.commit();
  }

  /** Begins to flush what has been committed, so that it survives a power cut. */
  checkpoint(): void {
    this.#transactions.checkpoint();
  }

  /** The age of the oldest commit that a power cut would undo. Undefined without a disk. */
  get checkpointAgeMs(): number | undefined {
    return this.#transactions.checkpointAgeMs;
  }

  /**
   * Whether the disk keeps up well enough for these entries. Put them only then, or `commit` may
   * have to wait for it.
   * @param isUrgent They may use a reserve.
   */
  keepsUpWith(entries: readonly Entry[], isUrgent: boolean): boolean {
    const costBytes = entries.reduce((sum, [key, it]) => sum + costOf([key, it, notStored]), 0);
    return this.#transactions.canTake(costBytes, this.#pendingBytes, isUrgent);
  }

  /** Writes the terms and the records. */
  #flush(): void {
    try {
      this.#writePending();
    } catch (error) {
      this.#failure ??= { error };
      distrustState(this.#file);
      throw error;
    }
  }

  #writePending(): void {
    if (this.#pending.size === 0 && this.#pendingTerms.size === 0) return;
    const terms = [...this.#pendingTerms];
    const changes = [...this.#pending.values()];
    this.#pendingTerms.clear();
    this.#pending.clear();
    this.#pendingBytes = 0;
    // The terms of all partitions have about ten pages.
    this.#transactions.commit(
      terms.length > 0 ? [terms] : [],
      () => 3 * pathBytes,
      (all) => {
        for (const [partition, term] of all) {
          this.#termDb.put(partitionBytes(partition), encodeTerm(term));
        }
      },
    );
    this.#apply(changes);
    // The estimate is too high, so it must not be what makes the file look full.
    if (2 * this.#grownBytes > Math.max(0, this.#space.freeBytes - 2 * this.#reserveBytes)) {
      this.#measure();
    }
  }

  #apply(changes: readonly Change[]): void {
    this.#transactions.commit(changes, costOf, (change) => this.#write(change));
  }

  #write([key, record, { indexed, valueBytes }]: Change): void {
    const dbKey = dbKeyOf(key);
    const tags = indexedTagsOf(record);
    for (const tag of indexed) {
      if (!tags.includes(tag)) this.#tagIndex.remove(indexKeyOf(tag, dbKey));
    }
    for (const tag of tags) {
      if (!indexed.includes(tag)) this.#tagIndex.put(indexKeyOf(tag, dbKey), emptyValue);
    }
    const value = record?.value ?? emptyValue;
    const chunked = value.length > maxInlineBytes ? value : emptyValue;
    writeChunks(this.#chunks, dbKey, chunked, valueBytes > maxInlineBytes ? valueBytes : 0);
    // LMDB merges pages only after a deletion. Without one, a tombstone would free nothing.
    if (record === undefined || 2 * value.length < valueBytes) this.#records.remove(dbKey);
    if (record === undefined) return;
    this.#dueMs.thisPass = Math.min(this.#dueMs.thisPass, sweepDueMs(record));
    const isInline = chunked === emptyValue;
    const bytes = encodeRecord(isInline ? record : { ...record, value: emptyValue }, this.layout);
    this.#records.put(dbKey, isInline ? bytes : chunkedEntry(bytes, value.length));
  }

  /** @returns undefined if the record was invalid when it was written. */
  #read(dbKey: Buffer, entry: Buffer): SessionRecord | undefined {
    const [bytes, chunkedBytes] = splitEntry(entry);
    const record = this.#decode(bytes);
    if (record === undefined || chunkedBytes === 0) return record;
    return { ...record, value: readChunks(this.#chunks, dbKey, chunkedBytes) };
  }

  /** A record of an unknown layout must not pass for a missing one, so it stops the store. */
  #decode(bytes: Buffer): SessionRecord | undefined {
    const record = decodeRecord(bytes);
    try {
      if (record === undefined) checkLayout(bytes);
    } catch (error) {
      this.#failure ??= { error };
      throw error;
    }
    return record;
  }

  /**
   * Whether entries fit without using the last pages. Primaries refuse writes earlier, by
   * `growthBytes`, but the store of another may be larger.
   */
  hasSpaceFor(entries: readonly Entry[]): boolean {
    const fit = (beforeOf: (key: string) => SessionRecord | undefined): boolean =>
      entries.reduce((sum, [key, record]) => {
        return record.value === undefined ? sum : sum + growthOf(beforeOf(key), record);
      }, 0) <= Math.max(0, this.#spareBytes);
    return fit(() => undefined) || fit((key) => this.get(key));
  }

  /** Call it only while no record is pending. */
  #measure(): void {
    this.#space = this.#transactions.measure();
    this.#grownBytes = 0;
  }

  get #reserveBytes(): number {
    const { bytes } = this.#space;
    const leastBytes = reserve.bytes + reserve.values * this.maxValueBytes;
    return Math.max(reserve.share * bytes, Math.min(leastBytes, bytes / 2));
  }

  /** By how much the records may still grow. */
  get #spareBytes(): number {
    return this.#space.freeBytes - this.#grownBytes - copyShare * this.#reserveBytes;
  }

  *list({ partition, after }: Cursor): Iterable<Entry> {
    this.#flush();
    const start = after === undefined ? partitionBytes(partition) : justAfter(dbKeyOf(after));
    for (const entry of this.#records.from(start)) {
      if (entry.key.readUInt16BE() !== partition) return;
      const record = this.#read(entry.key, entry.value);
      if (record !== undefined) yield [keyOf(entry.key), record];
    }
  }

  *tagged(tag: string, partitions: ReadonlySet<number>, after?: string): Iterable<Entry> {
    this.#flush();
    const start = Buffer.from(tag, "latin1");
    const behind = after === undefined ? emptyValue : justAfter(dbKeyOf(after));
    let seen = after === undefined ? -1 : partitionOf(after) - 1;
    for (const partition of partitions) {
      if (partition <= seen) continue;
      // If the index has no further key, all remaining partitions are skipped.
      seen = partitionCount;
      const first =
        Buffer.compare(partitionBytes(partition), behind) > 0 ? partitionBytes(partition) : behind;
      for (const { key: found } of this.#tagIndex.from(Buffer.concat([start, first]))) {
        if (!found.subarray(0, start.length).equals(start)) return;
        seen = found.readUInt16BE(start.length);
        // A partition that is not wanted may have thousands of keys, so seek past it.
        if (!partitions.has(seen)) break;
        const key = keyOf(found.subarray(start.length));
        const record = this.withoutValue(key);
        if (record !== undefined) yield [key, record];
      }
    }
  }

  /** Copies only the first bytes: the values of one tag may fill the whole file. */
  withoutValue(key: string): SessionRecord | undefined {
    const entry = this.#records.peek(dbKeyOf(key));
    if (entry === undefined) return undefined;
    const [bytes] = splitEntry(entry);
    const record = this.#decode(bytes.subarray(0, maxBytesBeforeValue));
    return record && { ...record, value: record.value && emptyValue };
  }

  drop(partition: number, count: number): number {
    // The saved state must not call the partition in sync any more.
    this.commit();
    const batch: Change[] = [];
    for (const [key, record] of this.list({ partition })) {
      batch.push([key, undefined, storedOf(record)]);
      if (batch.length >= count) break;
    }
    this.#free(batch);
    return batch.length;
  }

  get purgedBeforeMs(): number {
    return this.#purgedBeforeMs;
  }

  /** By how much a value may grow. Infinity if new records fit too. */
  get growthBytes(): number {
    const freeBytes = this.#space.freeBytes - this.#grownBytes;
    if (freeBytes >= this.#reserveBytes) return Infinity;
    // The second half of the reserve is only for writes that do not grow a record.
    return freeBytes < this.#reserveBytes / 2 ? 0 : reserve.growthBytes;
  }

  /**
   * How many writes a primary may have in flight, so that those of all primaries fit. Otherwise
   * owners would drop some, which ends terms and so fails other calls too.
   */
  get maxWritesInFlight(): number {
    const growthBytes = Math.min(this.growthBytes, this.slotBytes);
    if (growthBytes === 0) return Infinity;
    return Math.max(1, Math.floor(this.#spareBytes / writerCount / storedBytesOf(growthBytes)));
  }

  /** The number of records, tombstones included, and how many of their average size would fit. */
  get stats(): { readonly entries: number; readonly capacity: number } {
    const entries = this.#records.stats.get("entryCount") ?? 0;
    const { bytes, freeBytes } = this.#transactions.measure();
    const share = (bytes - freeBytes) / (bytes - this.#reserveBytes);
    return {
      entries,
      capacity: entries === 0 ? 0 : Math.max(entries, Math.round(entries / share)),
    };
  }

  /** Whether a scan could find anything to free. */
  mayHaveExpired(nowEpochMs: number): boolean {
    return nowEpochMs > Math.min(this.#dueMs.thisPass, this.#dueMs.lastPass);
  }

  /**
   * Scans the next `count` records if `mayHaveExpired`, and frees what `afterSweep` says, and
   * invalid ones.
   * @param repairedBeforeMs As for `afterSweep`.
   * @returns How many it changed.
   */
  purgeExpired(count: number, nowEpochMs: number, repairedBeforeMs?: number): number {
    this.#flush();
    this.#purgedBeforeMs = nowEpochMs;
    const isDue = count > 0 && this.mayHaveExpired(nowEpochMs);
    const changes = isDue ? this.#scan(count, nowEpochMs, repairedBeforeMs) : [];
    const freed = this.#free(changes);
    this.#measure();
    return freed;
  }

  #scan(count: number, nowEpochMs: number, repairedBeforeMs?: number): readonly Change[] {
    const changes: Change[] = [];
    let next: Buffer | undefined;
    let remaining = count;
    for (const { key, value: entry } of this.#records.from(this.#purgeCursor)) {
      const [bytes, chunkedBytes] = splitEntry(entry);
      const record = this.#decode(bytes);
      const swept = record && afterSweep(record, nowEpochMs, repairedBeforeMs);
      if (swept === undefined || swept !== record) {
        const { indexed, valueBytes } = storedOf(record);
        changes.push([keyOf(key), swept, { indexed, valueBytes: valueBytes + chunkedBytes }]);
      }
      // A record that is due counts too, because a full volume may keep it from being freed.
      this.#dueMs.thisPass = Math.min(this.#dueMs.thisPass, record ? sweepDueMs(record) : 0);
      next = justAfter(key);
      remaining -= 1;
      if (remaining === 0) break;
    }
    this.#purgeCursor = next;
    if (next === undefined) this.#dueMs = { thisPass: Infinity, lastPass: this.#dueMs.thisPass };
    return changes;
  }

  /** Writes that were not committed are lost. */
  close(): Promise<void> {
    return this.#transactions.close();
  }

  /**
   * Records that cannot be freed now, because the volume is full or the disk is behind, are found
   * by a later scan.
   * @returns How many changes it has tried.
   */
  #free(wanted: readonly Change[]): number {
    const changes: Change[] = [];
    let acceptedBytes = 0;
    for (const change of wanted) {
      if (!this.#transactions.canTake(costOf(change), acceptedBytes, false)) break;
      acceptedBytes += costOf(change);
      changes.push(change);
    }
    const errorsOf = (some: readonly Change[]): unknown[] => {
      try {
        this.#apply(some);
        return [];
      } catch (error) {
        return [error];
      }
    };
    if (errorsOf(changes).length === 0) return changes.length;
    this.#transactions.dropBallast();
    const errors = changes.flatMap((it) => errorsOf([it]));
    if (errors.length < changes.length) return changes.length;
    throw new Error("records cannot be taken out", { cause: errors[0] });
  }
}

/** `afterSweep` leaves a record unchanged until this time at least, in ms since 1970. */
function sweepDueMs(record: SessionRecord): number {
  return record.value === undefined ? retainedUntilMs(record) : record.expiresAtMs;
}

function storedOf(record: SessionRecord | undefined): Stored {
  return { indexed: indexedTagsOf(record), valueBytes: record?.value?.length ?? 0 };
}

/** An upper estimate of the pages that a change copies or frees. */
function costOf([, record, { indexed, valueBytes }]: Change): number {
  const tags = indexedTagsOf(record);
  const sharedTags = indexed.reduce((count, tag) => count + Number(tags.includes(tag)), 0);
  const sizeBytes = Math.max(valueBytes, record?.value?.length ?? 0);
  const paths = 1 + tags.length + indexed.length - 2 * sharedTags;
  return (sizeBytes > maxInlineBytes ? paths + 1 : paths) * pathBytes + storedBytesOf(sizeBytes);
}

/** The LMDB key of a record: its partition, big-endian, and its key. */
function dbKeyOf(key: string): Buffer {
  const dbKey = Buffer.allocUnsafe(2 + key.length);
  dbKey.writeUInt16BE(partitionOf(key));
  for (let at = 0; at < key.length; at += 1) dbKey[2 + at] = key.charCodeAt(at);
  return dbKey;
}

/** The pages that a record takes, at most. One that shares its page may leave it half empty. */
function storedBytesOf(valueBytes: number): number {
  const sizeBytes = recordHeadBytes + valueBytes;
  return Math.ceil(Math.min(2 * sizeBytes, 1.02 * sizeBytes + pageBytes));
}

function growthOf(before: SessionRecord | undefined, { value }: SessionRecord): number {
  const formerBytes = before === undefined ? 0 : storedBytesOf(before.value?.length ?? 0);
  return Math.max(0, storedBytesOf(value?.length ?? 0) - formerBytes);
}

function encodeTerm(term: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(term);
  return bytes;
}

function keyOf(dbKey: Buffer): string {
  return dbKey.toString("latin1", 2);
}

function indexKeyOf(tag: string, dbKey: Buffer): Buffer {
  return Buffer.concat([Buffer.from(tag, "latin1"), dbKey]);
}

function partitionBytes(partition: number): Buffer {
  return Buffer.from([partition >>> 8, partition & 0xff]);
}

function justAfter(dbKey: Buffer): Buffer {
  return Buffer.concat([dbKey, Buffer.alloc(1)]);
}
