/** Encodes, decodes and validates a `scan` call and its page (search.proto). */
import { scanPageCodec, scanRequestCodec } from "../../../proto/gen/codecs/sessions-search.ts";
import type * as wire from "../../../proto/gen/spillway/sessions/v1/search_pb.ts";
import type { Init } from "../../../runtime/protobuf/codec.ts";
import type { SessionRecord } from "../store/records/index.ts";
import { decodeWith, malformed, valid } from "../wire/wire.ts";
import type { Assignment, Cell, ScanPage } from "./engine/index.ts";
import type { IndexSource, SearchSource } from "./search-plan.ts";

/** A request for the next page of one owner. */
export interface ScanRequest extends Omit<Assignment, "pod"> {
  readonly source: SearchSource;
  /** The number of the epoch in which the front has chosen the owner. */
  readonly epoch: number;
  /** Since the search began. An owner serves the oldest first. */
  readonly ageMs: number;
}

const versionBytes = 16;
const maxCells = 255;
const maxDatabase = 255;

/** The term and the version of a record, which are only ever compared. */
export function versionOf({ term = 0, version }: SessionRecord): string {
  const bytes = Buffer.allocUnsafe(versionBytes);
  bytes.writeDoubleLE(term);
  bytes.writeInt32LE(version.low | 0, 8);
  bytes.writeInt32LE(version.high | 0, 12);
  return bytes.toString("latin1");
}

/** The size of a match's cells in a page, and about that in memory. */
export function cellBytesOf(cells: readonly Cell[]): number {
  return cells.reduce<number>(
    (sum, it) => sum + (typeof it === "string" ? 5 + 2 * it.length : 9),
    0,
  );
}

export function encodeScanRequest({ source, ...request }: ScanRequest): Uint8Array {
  return scanRequestCodec.encode({
    ...request,
    ...source,
    isAggregate: source.type === "aggregate",
  });
}

/** @returns undefined if it is malformed. The arguments are views of `bytes`. */
export function decodeScanRequest(bytes: Uint8Array): ScanRequest | undefined {
  return decodeWith(scanRequestCodec, bytes, (it) => ({
    epoch: valid.integer(it.epoch),
    ageMs: valid.number(it.ageMs),
    after: valid.key(it.after),
    partitions: it.partitions.map(valid.partition),
    source: {
      type: it.isAggregate ? "aggregate" : "search",
      index: readIndex(it.index ?? malformed()),
      args: it.args.map((arg) => valid.value(arg)),
    },
  }));
}

/** @throws {RangeError} if it is out of bounds. */
export function readIndex({ database, definition }: wire.Index): IndexSource {
  return {
    database: valid.integer(database, maxDatabase),
    definition: definition.map((arg) => valid.value(arg)),
  };
}

export function encodeScanPage({ isComplete, after, generations, matches }: ScanPage): Uint8Array {
  return scanPageCodec.encode({
    isComplete,
    after,
    generations: Array.from(generations, ([nodeId, generation]) => ({ nodeId, generation })),
    matches: matches.map(({ key, version, cells }) => ({
      key,
      version,
      cells: cells.map(cellToWire),
    })),
  });
}

/** @returns undefined if it is malformed. */
export function decodeScanPage(bytes: Uint8Array): ScanPage | undefined {
  return decodeWith(scanPageCodec, bytes, ({ isComplete, after, generations, matches }) => ({
    isComplete,
    after: valid.key(after),
    generations: new Map(generations.map((it) => [it.nodeId, valid.number(it.generation)])),
    matches: matches.map(({ key, version, cells }) => ({
      key: valid.key(key),
      version: valid.latin1(version, versionBytes),
      cells: cells.length > maxCells ? malformed() : cells.map(readCell),
    })),
  }));
}

function cellToWire(cell: Cell): Init<wire.Cell> {
  if (typeof cell === "number") return { kind: { case: "number", value: cell } };
  return cell === null ? {} : { kind: { case: "text", value: Buffer.from(cell, "utf16le") } };
}

function readCell({ kind }: wire.Cell): Cell {
  if (kind.case === "number") return valid.number(kind.value);
  return kind.case === "text" ? Buffer.from(kind.value).toString("utf16le") : null;
}
