/**
 * The bytes of a `scan` call and of its page, in the fields of sharing/wire.ts.
 *
 *     call   epoch age [after] count(32) partition(16)… isAggregate database(8)
 *            count(32) value…(the definition) count(32) value…(the command)
 *     page   isComplete [after] count(32) (value(member) generation)…
 *            count(32) (key term version count(8) cell…)…
 *     cell   0 | 1 double | 2 value(UTF-16)
 *
 * A front sends the arguments as it got them. The owner parses them itself, under the same limits.
 */
import { keyBytes } from "../../store/record-bytes.ts";
import type { SessionRecord } from "../../store/records/index.ts";
import { toLatin1 } from "../session-keys.ts";
import { decodeAll, malformed, type Reader, Writer } from "../sharing/wire.ts";
import type { Assignment, Cell, Match, ScanPage } from "./engine/index.ts";
import type { SearchSource } from "./search-plan.ts";

/** A request for the next page of one owner. */
export interface ScanRequest extends Omit<Assignment, "pod"> {
  readonly source: SearchSource;
  /** The number of the epoch in which the front has chosen the owner. */
  readonly epoch: number;
  /** Since the search began. An owner serves the oldest first. */
  readonly ageMs: number;
}

const versionBytes = 16;
/** More than the fixed fields of a call, of a page, or of a match. */
const fixedBytes = 64;

/** The term and the version of a record, which are only ever compared. */
export function versionOf({ term = 0, version }: SessionRecord): string {
  const writer = new Writer(versionBytes);
  writer.double(term);
  writer.version(version);
  return toLatin1(writer.written);
}

/** The size of a match's cells in a page, and about that in memory. */
export function cellBytesOf(cells: readonly Cell[]): number {
  return cells.reduce<number>(
    (sum, it) => sum + (typeof it === "string" ? 5 + 2 * it.length : 9),
    0,
  );
}

export function encodeScanRequest(request: ScanRequest): Uint8Array {
  const { source, partitions } = request;
  const lists = [source.index.definition, source.args];
  const listBytes = lists.flat().reduce((sum, it) => sum + 4 + it.length, 0);
  const writer = new Writer(fixedBytes + 2 * partitions.length + listBytes);
  writer.double(request.epoch);
  writer.double(request.ageMs);
  writer.optionalLatin1(request.after, keyBytes);
  writer.partitions(partitions);
  writer.flag(source.type === "aggregate");
  writer.byte(source.index.database);
  for (const list of lists) {
    writer.word(list.length);
    for (const value of list) writer.value(value);
  }
  return writer.written;
}

/** @returns undefined if it is malformed. The arguments are views of `bytes`. */
export function decodeScanRequest(bytes: Uint8Array): ScanRequest | undefined {
  return decodeAll(bytes, (reader): ScanRequest => {
    const values = () => reader.list(() => reader.value());
    return {
      epoch: reader.integer(),
      ageMs: reader.double(),
      after: reader.optionalLatin1(keyBytes),
      partitions: reader.partitions(),
      source: {
        type: reader.flag() ? "aggregate" : "search",
        index: { database: reader.byte(), definition: values() },
        args: values(),
      },
    };
  })?.[0];
}

export function encodeScanPage({ isComplete, after, generations, matches }: ScanPage): Uint8Array {
  let maxBytes = fixedBytes;
  for (const member of generations.keys()) maxBytes += fixedBytes + Buffer.byteLength(member);
  for (const { cells } of matches) maxBytes += fixedBytes + cellBytesOf(cells);
  const writer = new Writer(maxBytes);
  writer.flag(isComplete);
  writer.optionalLatin1(after, keyBytes);
  writer.word(generations.size);
  for (const [member, generation] of generations) {
    writer.value(Buffer.from(member));
    writer.double(generation);
  }
  writer.word(matches.length);
  for (const { key, version, cells } of matches) {
    writer.latin1(key + version, keyBytes + versionBytes);
    writer.byte(cells.length);
    for (const cell of cells) {
      writer.byte(cell === null ? 0 : typeof cell === "number" ? 1 : 2);
      if (typeof cell === "number") writer.double(cell);
      else if (cell !== null) writer.value(Buffer.from(cell, "utf16le"));
    }
  }
  return writer.written;
}

/** @returns undefined if it is malformed. */
export function decodeScanPage(bytes: Uint8Array): ScanPage | undefined {
  return decodeAll(bytes, (reader) => ({
    isComplete: reader.flag(),
    after: reader.optionalLatin1(keyBytes),
    generations: new Map(reader.list(() => [reader.value().toString(), reader.double()] as const)),
    matches: reader.list(() => readMatch(reader)),
  }))?.[0];
}

function readMatch(reader: Reader): Match {
  const key = reader.latin1(keyBytes);
  const version = reader.latin1(versionBytes);
  const cells: Cell[] = [];
  for (let count = reader.byte(); count > 0; count -= 1) {
    const type = reader.byte();
    if (type === 2) cells.push(reader.value(Infinity).toString("utf16le"));
    else cells.push(type === 0 ? null : type === 1 ? reader.double() : malformed());
  }
  return { key, version, cells };
}
