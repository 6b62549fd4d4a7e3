/**
 * A database in an LMDB file, with corruption detection. LMDB itself has no checksums.
 *
 * Each value is stored after a CRC-32 of its key and itself, which every read checks. A damaged key
 * would also hide entries from a search. But a binary search that was misled ends beside the key
 * that misled it, or between two keys that do not enclose the wanted one. So a lookup that finds
 * nothing, or the start of a range, is trusted only if both neighbouring keys are intact and in
 * order.
 *
 * Damage to LMDB's own structures can hide entries too, or end the process with a signal.
 * file-check.ts finds it before a file is opened. A damaged file is never repaired: its owner
 * becomes a new store, and copies from the others (relief/relief.ts).
 */
import { crc32 } from "node:zlib";
import type { Database } from "lmdb";

/** The databases of a file. */
export const tableNames = ["scratch", "records", "chunks", "tagged", "terms", "state"] as const;
export type TableName = (typeof tableNames)[number];

export const checksumBytes = 4;

/** A file does not have the bytes that were written to it. */
export class DamagedFileError extends Error {
  /** @param finding A clause without keys and values. */
  constructor(finding: string) {
    super(`the file with its sessions is damaged: ${finding}`);
    this.name = "DamagedFileError";
  }
}

export interface TableEntry {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** The value without its checksum. Undefined if that does not match. */
export function checkedValue(key: Buffer, stored: Buffer): Buffer | undefined {
  if (stored.length < checksumBytes) return undefined;
  // LMDB reuses its buffer, and only `length` says where a value ends.
  const value = stored.subarray(checksumBytes, stored.length);
  return stored.readUInt32LE() === crc32(value, crc32(key)) ? value : undefined;
}

/** All methods that read throw a `DamagedFileError` rather than return what may be wrong. */
export class CheckedTable {
  /** The first damage that it has found. */
  damage: DamagedFileError | undefined;
  readonly #db: Database<Buffer, Buffer>;

  constructor(db: Database<Buffer, Buffer>) {
    this.#db = db;
  }

  /** The numeric statistics, under LMDB's names. */
  get stats(): ReadonlyMap<string, number> {
    const all = Object.entries<unknown>(this.#db.getStats());
    return new Map(all.flatMap(([name, it]) => (typeof it === "number" ? [[name, it]] : [])));
  }

  get(key: Buffer): Buffer | undefined {
    const value = this.peek(key);
    return value && Buffer.from(value);
  }

  /** Like `get`, but the value is valid only until the next read of any table. */
  peek(key: Buffer): Buffer | undefined {
    const stored = this.#db.getBinaryFast(key);
    if (stored !== undefined) return this.#checked({ key, value: stored }).value;
    const [next] = this.from(key);
    if (next?.key.equals(key) === true) this.fail("a key is not in its place");
    return undefined;
  }

  /** Iterates lazily over the entries from a key on. Without a key, over all. */
  *from(start?: Buffer): Iterable<TableEntry> {
    const [before] = start ? this.#db.getRange({ start, reverse: true, limit: 1 }) : [];
    let lowest = start;
    if (start !== undefined && before !== undefined) {
      const order = this.#checked(before).key.compare(start);
      // A search finds a key that is in its place.
      const isLost = order === 0 && !this.#db.doesExist(start);
      if (order > 0 || isLost) this.fail("a key is not in its place");
    }
    for (const entry of this.#db.getRange(start && { start })) {
      if (lowest?.compare(entry.key) === 1) this.fail("a key is not in its place");
      lowest = undefined;
      yield this.#checked(entry);
    }
  }

  /** Call it in a transaction, like `remove`. */
  put(key: Buffer, value: Uint8Array): void {
    const stored = Buffer.allocUnsafe(checksumBytes + value.length);
    stored.writeUInt32LE(crc32(value, crc32(key)));
    stored.set(value, checksumBytes);
    this.#db.putSync(key, stored);
  }

  remove(key: Buffer): void {
    this.#db.removeSync(key);
  }

  /** Reports damage. */
  fail(finding: string): never {
    throw (this.damage ??= new DamagedFileError(finding));
  }

  #checked({ key, value }: TableEntry): TableEntry {
    return { key, value: checkedValue(key, value) ?? this.fail("an entry has a wrong checksum") };
  }
}
