/**
 * Stores a large value apart from its record, in chunks of one page. LMDB would store it in
 * adjacent pages, which a full file may not have however many are free, and would copy all of them
 * for each touch.
 *
 * The entry of such a record consists of a zero (which is not a valid layout number), the u32
 * length of the value, and the record with an empty value. The key of a chunk is that of the
 * record, and a u16 index.
 */
import { type CheckedTable, checksumBytes } from "./checked-table.ts";
import { pageBytes } from "./flushed-file.ts";

/** A page without its header and the checksum. */
const chunkBytes = pageBytes - 24 - checksumBytes;
const prefixBytes = 5;
/** A record with a value up to this size fits into one page. */
export const maxInlineBytes = 3_072;

/** The entry of a record whose value is in chunks. */
export function chunkedEntry(recordBytes: Buffer, valueBytes: number): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(valueBytes, 1);
  return Buffer.concat([prefix, recordBytes]);
}

/** @returns the bytes of an entry's record, and the length of its chunks, which may be 0. */
export function splitEntry(entry: Buffer): readonly [recordBytes: Buffer, chunkedBytes: number] {
  const isChunked = entry[0] === 0 && entry.length > prefixBytes;
  return isChunked ? [entry.subarray(prefixBytes), entry.readUInt32LE(1)] : [entry, 0];
}

/** @throws {DamagedFileError} */
export function readChunks(table: CheckedTable, dbKey: Buffer, valueBytes: number): Buffer {
  const value = Buffer.allocUnsafe(valueBytes);
  for (let first = 0; first < valueBytes; first += chunkBytes) {
    const chunk = table.peek(chunkKeyOf(dbKey, first));
    if (chunk?.length !== Math.min(chunkBytes, valueBytes - first))
      table.fail("a chunk is missing");
    chunk.copy(value, first);
  }
  return value;
}

/** Writes the chunks that differ, and deletes those beyond the value. Call it in a transaction. */
export function writeChunks(
  table: CheckedTable,
  dbKey: Buffer,
  value: Uint8Array,
  formerBytes: number,
) {
  for (let first = 0; first < Math.max(value.length, formerBytes); first += chunkBytes) {
    const key = chunkKeyOf(dbKey, first);
    const chunk = value.subarray(first, first + chunkBytes);
    if (chunk.length === 0) {
      table.remove(key);
      continue;
    }
    const former = first < formerBytes ? table.peek(key) : undefined;
    if (former?.equals(chunk) !== true) table.put(key, chunk);
  }
}

function chunkKeyOf(dbKey: Buffer, first: number): Buffer {
  const key = Buffer.allocUnsafe(dbKey.length + 2);
  key.writeUInt16BE(first / chunkBytes, dbKey.copy(key));
  return key;
}
