/**
 * Records in one LMDB file, in the order of their partitions and keys, with a second list by tags.
 * One process uses it. The kernel's page cache keeps the records that are in use in memory.
 *
 * Writes are buffered until `commit`, so that a turn of the event loop costs one transaction, and a
 * turn that only reads costs none. Reads see the buffer.
 */
import { statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { type Database, open, type RootDatabase } from "lmdb";
import {
  type Entry,
  keptUntilMs,
  partitionCount,
  partitionOf,
  type Place,
  type RecordStore,
  type SessionRecord,
  type StateStore,
  type TermStore,
} from "../ring/engine/index.ts";
import { bootId, flushFile, forgetTornFile } from "./flushed-file.ts";
import { mostBeforeValue, recordBytes, recordOf } from "./record-bytes.ts";
import { SavedState } from "./saved-state.ts";

const binary = { encoding: "binary", keyEncoding: "binary" } as const;
const nothing = Buffer.alloc(0);

/**
 * Changes in one transaction of a file that is nearly full. Until the next one it takes a page for
 * each.
 */
const tightTransactionSize = 32;
/** The pages that a transaction may copy for one change, bytes. */
const copiedBytes = 16_384;

/** What stays free for changes of what is there: this part of the room, and so many bytes. */
const spare = { share: 0.05, bytes: 1_048_576, growthBytes: 4_096 } as const;

/** Of what stays free, this part is given to no write: a deletion needs pages too. */
const lastShare = 0.4;
/** What a record takes beside its value, about, bytes. */
const recordHeadBytes = 256;

/** Of records that are looked at in one go: each may have a million bytes. */
const lookedBytes = 16 * 1_048_576;

/** A key with the tags that lead to it. */
type Forgotten = readonly [key: string, tags: readonly string[]];

interface PendingRecord {
  readonly record: SessionRecord;
  /** The tags under which the file lists its key. */
  readonly indexed: readonly string[];
}

/** The store of one owner. */
export class RecordFile implements RecordStore {
  readonly terms: TermStore;
  readonly #file: string;
  readonly #root: RootDatabase<Buffer, Buffer>;
  readonly #records: Database<Buffer, Buffer>;
  /** Tag, partition and key; no values. */
  readonly #tagged: Database<Buffer, Buffer>;
  readonly #termList: Database<Buffer, Buffer>;
  readonly #pending = new Map<string, PendingRecord>();
  readonly #pendingTerms = new Map<number, number>();
  readonly #state: SavedState;
  /** Of the first commit that has failed. */
  #failure: { readonly error: unknown } | undefined;
  #pendingBytes = 0;
  #growthBytes = Infinity;
  /** What may be written before the room is measured again. */
  #unmeasuredBytes = 0;
  #forgottenBeforeMs = 0;
  /** Where `forgetEnded` goes on. */
  #next: Buffer = nothing;

  /**
   * @param file is created if it is missing. Its folder must exist.
   * @param boot names the boot of the machine.
   * @throws LMDB's errors.
   */
  constructor(file: string, boot = bootId()) {
    this.#file = file;
    forgetTornFile(file, boot);
    // Waiting for the disk takes thirty times as long as the write. Other nodes have it as well.
    const unsynced = { overlappingSync: false, noSync: true };
    this.#root = open({ path: file, noSubdir: true, maxDbs: 4, ...unsynced, ...binary });
    this.#records = this.#root.openDB({ name: "records", ...binary });
    this.#tagged = this.#root.openDB({ name: "tagged", ...binary });
    this.#termList = this.#root.openDB({ name: "terms", ...binary });
    this.#state = new SavedState(this.#root.openDB({ name: "state", ...binary }), file, boot);
    const all = new Map<number, number>();
    for (const { key, value } of this.#termList.getRange()) {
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

  get state(): StateStore {
    return this.#state;
  }

  get(key: string): SessionRecord | undefined {
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending.record;
    const bytes = this.#records.getBinary(placeOf(key));
    return bytes === undefined ? undefined : recordOf(bytes);
  }

  put([key, record]: Entry, replaced: SessionRecord | undefined): void {
    const indexed = this.#pending.get(key)?.indexed ?? indexedTagsOf(replaced);
    this.#pending.set(key, { record, indexed });
    const sizeBytes = roomBytesOf(record.value?.length ?? 0);
    this.#pendingBytes += sizeBytes;
    const hadRoom = this.#unmeasuredBytes > 0;
    this.#unmeasuredBytes -= sizeBytes;
    // A burst of the primary's own writes must lower `growthBytes` before the next sweep does.
    if (hadRoom && this.#unmeasuredBytes <= 0) this.#measure();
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
          this.#termList.putSync(partitionBytes(partition), bytesOfTerm(term));
        }
      });
    }
    const isRoomy = this.#unmeasuredBytes > records.length * copiedBytes;
    const size = isRoomy ? records.length : tightTransactionSize;
    for (let first = 0; first < records.length; first += size) {
      this.#root.transactionSync(() => {
        for (const [key, pending] of records.slice(first, first + size)) this.#write(key, pending);
      });
    }
  }

  #write(key: string, { record, indexed }: PendingRecord): void {
    const place = placeOf(key);
    const tags = indexedTagsOf(record);
    for (const tag of indexed) {
      if (!tags.includes(tag)) this.#tagged.removeSync(taggedPlace(tag, place));
    }
    for (const tag of tags) {
      if (!indexed.includes(tag)) this.#tagged.putSync(taggedPlace(tag, place), nothing);
    }
    this.#records.putSync(place, recordBytes(record));
  }

  /**
   * Whether entries fit without taking the last pages. Primaries refuse earlier, by `growthBytes`,
   * but they hear of that late, and a burst fills megabytes meanwhile.
   */
  hasRoomFor(entries: readonly Entry[]): boolean {
    let sizeBytes = 0;
    for (const [, { value }] of entries) sizeBytes += roomBytesOf(value?.length ?? 0);
    if (this.#unmeasuredBytes < sizeBytes) this.#measure();
    if (this.#unmeasuredBytes >= sizeBytes) return true;
    return entries.every(([key, { value }]) => {
      const before = this.get(key);
      return value === undefined || value.length <= (before?.value?.length ?? -1);
    });
  }

  #measure(): void {
    const { bytes, freeBytes: committedFreeBytes } = this.#room();
    const freeBytes = committedFreeBytes - this.#pendingBytes;
    const spareBytes = Math.max(spare.share * bytes, spare.bytes);
    // Half of it is for what takes no more room than before.
    if (freeBytes >= spareBytes) this.#growthBytes = Infinity;
    else this.#growthBytes = freeBytes < spareBytes / 2 ? 0 : spare.growthBytes;
    this.#unmeasuredBytes = freeBytes - lastShare * spareBytes;
  }

  *list({ partition, after }: Place): Iterable<Entry> {
    this.#flush();
    const start = after === undefined ? partitionBytes(partition) : justAfter(placeOf(after));
    for (const entry of this.#records.getRange({ start, end: partitionBytes(partition + 1) })) {
      const record = recordOf(entry.value);
      if (record !== undefined) yield [keyOf(entry.key), record];
    }
  }

  *tagged(tag: string, partitions: ReadonlySet<number>, after?: string): Iterable<Entry> {
    this.#flush();
    const start = Buffer.from(tag, "latin1");
    const behind = after === undefined ? nothing : justAfter(placeOf(after));
    let seen = after === undefined ? -1 : partitionOf(after) - 1;
    for (const partition of partitions) {
      if (partition <= seen) continue;
      // Nothing is behind it, unless it is found.
      seen = partitionCount;
      const first =
        Buffer.compare(partitionBytes(partition), behind) > 0 ? partitionBytes(partition) : behind;
      for (const found of this.#tagged.getKeys({ start: Buffer.concat([start, first]) })) {
        if (!found.subarray(0, start.length).equals(start)) return;
        seen = found.readUInt16BE(start.length);
        // Others may have thousands: it goes on behind them.
        if (!partitions.has(seen)) break;
        const key = keyOf(found.subarray(start.length));
        const record = this.withoutValue(key);
        if (record !== undefined) yield [key, record];
      }
    }
  }

  /** Copies only the first bytes: the values of one tag may fill the whole file. */
  withoutValue(key: string): SessionRecord | undefined {
    const bytes = this.#records.getBinaryFast(placeOf(key));
    // LMDB uses its buffer again, and only `length` says where this record ends.
    const record = bytes && recordOf(bytes.subarray(0, Math.min(bytes.length, mostBeforeValue)));
    return record && { ...record, value: record.value && nothing };
  }

  drop(partition: number, count: number): number {
    // The saved state must not call the partition in sync any more.
    this.commit();
    const some: Forgotten[] = [];
    for (const [key, record] of this.list({ partition })) {
      some.push([key, indexedTagsOf(record)]);
      if (some.length >= count) break;
    }
    this.#forgetAll(some);
    return some.length;
  }

  get forgottenBeforeMs(): number {
    return this.#forgottenBeforeMs;
  }

  /**
   * By how much a value may grow, as there was room when it was measured last. Infinity: there
   * is room for further records too.
   */
  get growthBytes(): number {
    return this.#growthBytes;
  }

  /** Records, also the marks of ended sessions, and how many there is room for if all are alike. */
  get figures(): { readonly entries: number; readonly capacity: number } {
    const entries = countsOf(this.#records).get("entryCount") ?? 0;
    const { bytes, freeBytes } = this.#room();
    const share = (bytes - freeBytes) / (bytes - Math.max(spare.share * bytes, spare.bytes));
    return {
      entries,
      capacity: entries === 0 ? 0 : Math.max(entries, Math.round(entries / share)),
    };
  }

  /** Of the file and what is free beside it. Free pages of the file are used again. */
  #room(): { readonly bytes: number; readonly freeBytes: number } {
    const { bavail, bsize } = statfsSync(dirname(this.#file));
    const usedBytes = [this.#records, this.#tagged].reduce((sum, it) => sum + bytesOf(it), 0);
    const bytes = statSync(this.#file).size + bavail * bsize;
    return { bytes, freeBytes: bytes - usedBytes };
  }

  /**
   * Looks at the next records, and forgets those whose time is over.
   * @param nowEpochMs since 1970.
   * @returns how many were over.
   */
  forgetEnded(count: number, nowEpochMs: number): number {
    this.#flush();
    this.#forgottenBeforeMs = nowEpochMs;
    this.#measure();
    const ended: Forgotten[] = [];
    let next: Buffer = nothing;
    let restBytes = lookedBytes;
    for (const { key, value } of this.#records.getRange({ start: this.#next, limit: count })) {
      const record = recordOf(value);
      const isOver = record === undefined || keptUntilMs(record) < nowEpochMs;
      if (isOver) ended.push([keyOf(key), indexedTagsOf(record)]);
      next = justAfter(key);
      restBytes -= value.length;
      if (restBytes <= 0) break;
    }
    this.#next = next;
    this.#forgetAll(ended);
    return ended.length;
  }

  /** Writes that were not committed are lost. */
  async close(): Promise<void> {
    await this.#root.close();
    flushFile(this.#file);
  }

  /** What there is no room for now is there when it is looked at again. */
  #forgetAll(all: readonly Forgotten[]): void {
    for (let first = 0; first < all.length; first += tightTransactionSize) {
      const some = all.slice(first, first + tightTransactionSize);
      if (this.#forgetTogether(some) === undefined) continue;
      // A full volume has no room for the pages of so many. One needs few, and leaves some free.
      const errors = some.flatMap((it) => this.#forgetTogether([it]) ?? []);
      const [error] = errors;
      if (error !== undefined && errors.length === some.length) throw error;
    }
  }

  /** @returns why they are there still; undefined: they are not. */
  #forgetTogether(all: readonly Forgotten[]): Error | undefined {
    try {
      this.#root.transactionSync(() => {
        for (const it of all) this.#forget(...it);
      });
      return undefined;
    } catch (cause) {
      return new Error("records cannot be taken out", { cause });
    }
  }

  #forget(key: string, tags: readonly string[]): void {
    const place = placeOf(key);
    for (const tag of tags) this.#tagged.removeSync(taggedPlace(tag, place));
    this.#records.removeSync(place);
  }
}

/** Where a record lies: its partition, the higher byte first, and its key. */
function placeOf(key: string): Buffer {
  const place = Buffer.allocUnsafe(2 + key.length);
  place.writeUInt16BE(partitionOf(key));
  for (let at = 0; at < key.length; at += 1) place[2 + at] = key.charCodeAt(at);
  return place;
}

/** A search also finds a record by the tags that it may not have lost for good. */
function indexedTagsOf(record: SessionRecord | undefined): readonly string[] {
  const { tags = [], formerTags = [] } = record ?? {};
  return formerTags.length === 0 ? tags : [...tags, ...formerTags];
}

/** Pages may be half empty. */
function roomBytesOf(valueBytes: number): number {
  return 2 * (recordHeadBytes + valueBytes);
}

function bytesOfTerm(term: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeDoubleLE(term);
  return bytes;
}

function keyOf(place: Buffer): string {
  return place.toString("latin1", 2);
}

function taggedPlace(tag: string, place: Buffer): Buffer {
  return Buffer.concat([Buffer.from(tag, "latin1"), place]);
}

function partitionBytes(partition: number): Buffer {
  return Buffer.from([partition >>> 8, partition & 0xff]);
}

function justAfter(place: Buffer): Buffer {
  return Buffer.concat([place, Buffer.alloc(1)]);
}

/** What the pages of a list take. */
function bytesOf(list: Database<Buffer, Buffer>): number {
  const stats = countsOf(list);
  const names = ["pageSize", "treeBranchPageCount", "treeLeafPageCount", "overflowPages"];
  const [size = 0, ...counts] = names.map((name) => stats.get(name) ?? 0);
  return size * counts.reduce((sum, count) => sum + count, 0);
}

/** What LMDB counts of a list, by its words. */
function countsOf(list: Database<Buffer, Buffer>): ReadonlyMap<string, number> {
  const all = Object.entries<unknown>(list.getStats());
  return new Map(all.flatMap(([name, it]) => (typeof it === "number" ? [[name, it]] : [])));
}
