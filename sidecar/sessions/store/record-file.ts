/**
 * Stores records in one LMDB file, ordered by partition and key, with an index of their tags. Only
 * one process uses the file. The kernel's page cache keeps the active records in memory.
 *
 * Writes are buffered until `commit`, so that a tick of the event loop costs one transaction, and a
 * tick that only reads costs none. Reads see the buffer.
 */
import { statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type Database, open, type RootDatabase } from "lmdb";
import {
  type Cursor,
  type Entry,
  partitionCount,
  partitionOf,
  type RecordStore,
  retainedUntilMs,
  type SessionRecord,
  type StateStore,
  type TermStore,
} from "./records/index.ts";
import { bootId, flushFile, discardIfTorn } from "./flushed-file.ts";
import { maxBytesBeforeValue, encodeRecord, decodeRecord, recordLayouts } from "./record-bytes.ts";
import { SavedState } from "./saved-state.ts";

const binary = { encoding: "binary", keyEncoding: "binary" } as const;
const emptyValue = Buffer.alloc(0);

/**
 * The changes in one transaction when the file is nearly full. LMDB copies pages on write, and can
 * only reuse them in a later transaction.
 */
const tightTransactionSize = 32;
/** The size of the pages that a transaction may copy for one change. */
const copiedBytes = 16_384;

/**
 * The reserve for changes of existing records: this share of the capacity, but at least `bytes`.
 * While half of it is free, a value may grow by `growthBytes`.
 */
const reserve = { share: 0.05, bytes: 1_048_576, growthBytes: 4_096 } as const;

/** No write may use this share of the reserve, because deletions need pages too. */
const deletionShare = 0.4;
/** The approximate overhead of a record. */
const recordHeadBytes = 256;

/** The limit of the bytes that one purge scans, because a record may have a megabyte. */
const maxScannedBytes = 16 * 1_048_576;

/** A key to delete, and the tags under which it is indexed. */
type Deletion = readonly [key: string, tags: readonly string[]];

interface PendingRecord {
  readonly record: SessionRecord;
  /** The tags under which the file lists its key. */
  readonly indexed: readonly string[];
}

/** The store of one owner. `State` is what that owner saves beside its records. */
export class RecordFile<State> implements RecordStore {
  readonly terms: TermStore;
  /** The layout in which the next commit writes records. */
  layout = recordLayouts[0];
  readonly #file: string;
  readonly #root: RootDatabase<Buffer, Buffer>;
  readonly #records: Database<Buffer, Buffer>;
  /** The tag index. Its keys are tag, partition and key, and its values are empty. */
  readonly #tagIndex: Database<Buffer, Buffer>;
  readonly #termDb: Database<Buffer, Buffer>;
  readonly #pending = new Map<string, PendingRecord>();
  readonly #pendingTerms = new Map<number, number>();
  readonly #state: SavedState<State>;
  /** The error of the first commit that failed. */
  #failure: { readonly error: unknown } | undefined;
  #pendingBytes = 0;
  #growthBytes = Infinity;
  /** How much may be written before the free space is measured again. */
  #unmeasuredBytes = 0;
  #purgedBeforeMs = 0;
  /** Where `purgeExpired` continues. */
  #purgeCursor: Buffer = emptyValue;

  /**
   * @param file Is created if it is missing. Its folder must exist.
   * @param boot Identifies the current boot of the host.
   * @throws LMDB's errors.
   */
  constructor(file: string, boot = bootId()) {
    this.#file = file;
    discardIfTorn(file, boot);
    // An fsync takes thirty times as long as the write. Durability comes from the other replicas.
    const unsynced = { overlappingSync: false, noSync: true };
    this.#root = open({ path: file, noSubdir: true, maxDbs: 4, ...unsynced, ...binary });
    this.#records = this.#root.openDB({ name: "records", ...binary });
    this.#tagIndex = this.#root.openDB({ name: "tagged", ...binary });
    this.#termDb = this.#root.openDB({ name: "terms", ...binary });
    this.#state = new SavedState(this.#root.openDB({ name: "state", ...binary }), file, boot);
    const all = new Map<number, number>();
    for (const { key, value } of this.#termDb.getRange()) {
      all.set(key.readUInt16BE(), value.readDoubleLE());
    }
    this.terms = {
      all,
      set: (partition, term) => {
        all.set(partition, term);
        this.#pendingTerms.set(partition, term);
      },
    };
  }

  get state(): StateStore<State> {
    return this.#state;
  }

  get(key: string): SessionRecord | undefined {
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending.record;
    const bytes = this.#records.getBinary(dbKeyOf(key));
    return bytes === undefined ? undefined : decodeRecord(bytes);
  }

  put([key, record]: Entry, replaced: SessionRecord | undefined): void {
    const indexed = this.#pending.get(key)?.indexed ?? indexedTagsOf(replaced);
    this.#pending.set(key, { record, indexed });
    const sizeBytes = estimatedBytesOf(record.value?.length ?? 0);
    this.#pendingBytes += sizeBytes;
    const hadSpace = this.#unmeasuredBytes > 0;
    this.#unmeasuredBytes -= sizeBytes;
    // A burst of the primary's own writes must lower `growthBytes` before the next sweep does.
    if (hadSpace && this.#unmeasuredBytes <= 0) this.#measure();
  }

  /**
   * Writes the terms, the records and the state that were set since the last commit, in this order.
   * @throws LMDB's errors. Only some of them may have been written then, and the rest is lost.
   *   Every later commit fails too, because the owner believes that it has what was lost.
   */
  commit(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
    this.#flush();
    this.#state.commit();
  }

  /** Writes the terms and the records. */
  #flush(): void {
    try {
      this.#writePending();
    } catch (error) {
      this.#failure ??= { error };
      this.#state.distrust();
      throw error;
    }
  }

  #writePending(): void {
    if (this.#pending.size === 0 && this.#pendingTerms.size === 0) return;
    const [terms, records] = [[...this.#pendingTerms], [...this.#pending]];
    this.#pendingTerms.clear();
    this.#pending.clear();
    this.#pendingBytes = 0;
    if (terms.length > 0) {
      this.#root.transactionSync(() => {
        for (const [partition, term] of terms) {
          this.#termDb.putSync(partitionBytes(partition), encodeTerm(term));
        }
      });
    }
    const hasAmpleSpace = this.#unmeasuredBytes > records.length * copiedBytes;
    const size = hasAmpleSpace ? records.length : tightTransactionSize;
    for (let first = 0; first < records.length; first += size) {
      this.#root.transactionSync(() => {
        for (const [key, pending] of records.slice(first, first + size)) this.#write(key, pending);
      });
    }
  }

  #write(key: string, { record, indexed }: PendingRecord): void {
    const dbKey = dbKeyOf(key);
    const tags = indexedTagsOf(record);
    for (const tag of indexed) {
      if (!tags.includes(tag)) this.#tagIndex.removeSync(indexKeyOf(tag, dbKey));
    }
    for (const tag of tags) {
      if (!indexed.includes(tag)) this.#tagIndex.putSync(indexKeyOf(tag, dbKey), emptyValue);
    }
    this.#records.putSync(dbKey, encodeRecord(record, this.layout));
  }

  /**
   * Whether entries fit without using the last pages. Primaries refuse writes earlier, by
   * `growthBytes`, but they learn of that late, and a burst can fill megabytes meanwhile.
   */
  hasSpaceFor(entries: readonly Entry[]): boolean {
    let sizeBytes = 0;
    for (const [, { value }] of entries) sizeBytes += estimatedBytesOf(value?.length ?? 0);
    if (this.#unmeasuredBytes < sizeBytes) this.#measure();
    if (this.#unmeasuredBytes >= sizeBytes) return true;
    return entries.every(([key, { value }]) => {
      const before = this.get(key);
      return value === undefined || value.length <= (before?.value?.length ?? -1);
    });
  }

  #measure(): void {
    const { bytes, freeBytes: committedFreeBytes } = this.#space();
    const freeBytes = committedFreeBytes - this.#pendingBytes;
    const reserveBytes = Math.max(reserve.share * bytes, reserve.bytes);
    // The second half of the reserve is only for writes that do not grow a record.
    if (freeBytes >= reserveBytes) this.#growthBytes = Infinity;
    else this.#growthBytes = freeBytes < reserveBytes / 2 ? 0 : reserve.growthBytes;
    this.#unmeasuredBytes = freeBytes - deletionShare * reserveBytes;
  }

  *list({ partition, after }: Cursor): Iterable<Entry> {
    this.#flush();
    const start = after === undefined ? partitionBytes(partition) : justAfter(dbKeyOf(after));
    for (const entry of this.#records.getRange({ start, end: partitionBytes(partition + 1) })) {
      const record = decodeRecord(entry.value);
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
      for (const found of this.#tagIndex.getKeys({ start: Buffer.concat([start, first]) })) {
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
    const bytes = this.#records.getBinaryFast(dbKeyOf(key));
    // LMDB reuses its buffer, and only `length` says where this record ends.
    const record =
      bytes && decodeRecord(bytes.subarray(0, Math.min(bytes.length, maxBytesBeforeValue)));
    return record && { ...record, value: record.value && emptyValue };
  }

  drop(partition: number, count: number): number {
    // The saved state must not call the partition in sync any more.
    this.commit();
    const batch: Deletion[] = [];
    for (const [key, record] of this.list({ partition })) {
      batch.push([key, indexedTagsOf(record)]);
      if (batch.length >= count) break;
    }
    this.#deleteAll(batch);
    return batch.length;
  }

  get purgedBeforeMs(): number {
    return this.#purgedBeforeMs;
  }

  /** By how much a value may grow, at the last measurement. Infinity if new records fit too. */
  get growthBytes(): number {
    return this.#growthBytes;
  }

  /** The number of records, tombstones included, and how many of their average size would fit. */
  get stats(): { readonly entries: number; readonly capacity: number } {
    const entries = statsOf(this.#records).get("entryCount") ?? 0;
    const { bytes, freeBytes } = this.#space();
    const share = (bytes - freeBytes) / (bytes - Math.max(reserve.share * bytes, reserve.bytes));
    return {
      entries,
      capacity: entries === 0 ? 0 : Math.max(entries, Math.round(entries / share)),
    };
  }

  /**
   * The file's size plus the volume's free space, and how much of that is unused. LMDB reuses free
   * pages.
   */
  #space(): { readonly bytes: number; readonly freeBytes: number } {
    const { bavail, bsize } = statfsSync(dirname(this.#file));
    const usedBytes = [this.#records, this.#tagIndex].reduce((sum, it) => sum + usedBytesOf(it), 0);
    const bytes = statSync(this.#file).size + bavail * bsize;
    return { bytes, freeBytes: bytes - usedBytes };
  }

  /**
   * Scans the next `count` records, and deletes those whose retention has passed.
   * @returns How many it deleted.
   */
  purgeExpired(count: number, nowEpochMs: number): number {
    this.#flush();
    this.#purgedBeforeMs = nowEpochMs;
    this.#measure();
    const expired: Deletion[] = [];
    let next: Buffer = emptyValue;
    let remainingBytes = maxScannedBytes;
    for (const { key, value } of this.#records.getRange({
      start: this.#purgeCursor,
      limit: count,
    })) {
      const record = decodeRecord(value);
      const isExpired = record === undefined || retainedUntilMs(record) < nowEpochMs;
      if (isExpired) expired.push([keyOf(key), indexedTagsOf(record)]);
      next = justAfter(key);
      remainingBytes -= value.length;
      if (remainingBytes <= 0) break;
    }
    this.#purgeCursor = next;
    this.#deleteAll(expired);
    return expired.length;
  }

  /** Writes that were not committed are lost. */
  async close(): Promise<void> {
    await this.#root.close();
    flushFile(this.#file);
  }

  /**
   * Records that cannot be deleted now, because the volume is full, are found again by a later
   * scan.
   */
  #deleteAll(all: readonly Deletion[]): void {
    for (let first = 0; first < all.length; first += tightTransactionSize) {
      const batch = all.slice(first, first + tightTransactionSize);
      if (this.#deleteBatch(batch) === undefined) continue;
      // On a full volume a batch may not fit. A single deletion needs few pages, and frees some.
      const errors = batch.flatMap((it) => this.#deleteBatch([it]) ?? []);
      const [error] = errors;
      if (error !== undefined && errors.length === batch.length) throw error;
    }
  }

  /** Deletes records in one transaction. Returns the error if it failed. */
  #deleteBatch(all: readonly Deletion[]): Error | undefined {
    try {
      this.#root.transactionSync(() => {
        for (const it of all) this.#delete(...it);
      });
      return undefined;
    } catch (cause) {
      return new Error("records cannot be taken out", { cause });
    }
  }

  #delete(key: string, tags: readonly string[]): void {
    const dbKey = dbKeyOf(key);
    for (const tag of tags) this.#tagIndex.removeSync(indexKeyOf(tag, dbKey));
    this.#records.removeSync(dbKey);
  }
}

/** The LMDB key of a record: its partition, big-endian, and its key. */
function dbKeyOf(key: string): Buffer {
  const dbKey = Buffer.allocUnsafe(2 + key.length);
  dbKey.writeUInt16BE(partitionOf(key));
  for (let at = 0; at < key.length; at += 1) dbKey[2 + at] = key.charCodeAt(at);
  return dbKey;
}

/** A search also finds a record by its former tags and its retained tags. */
function indexedTagsOf(record: SessionRecord | undefined): readonly string[] {
  const { tags = [], formerTags = [], retainedTags = [] } = record ?? {};
  if (formerTags.length + retainedTags.length === 0) return tags;
  return [...tags, ...formerTags, ...retainedTags.map(({ tag }) => tag)];
}

/** Doubled, because pages may be half empty. */
function estimatedBytesOf(valueBytes: number): number {
  return 2 * (recordHeadBytes + valueBytes);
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

/** The size of a database's pages. */
function usedBytesOf(list: Database<Buffer, Buffer>): number {
  const stats = statsOf(list);
  const names = ["pageSize", "treeBranchPageCount", "treeLeafPageCount", "overflowPages"];
  const [size = 0, ...counts] = names.map((name) => stats.get(name) ?? 0);
  return size * counts.reduce((sum, count) => sum + count, 0);
}

/** The numeric statistics of a database, under LMDB's names. */
function statsOf(list: Database<Buffer, Buffer>): ReadonlyMap<string, number> {
  const all = Object.entries<unknown>(list.getStats());
  return new Map(all.flatMap(([name, it]) => (typeof it === "number" ? [[name, it]] : [])));
}
