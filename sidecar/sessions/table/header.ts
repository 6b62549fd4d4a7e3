/**
 * The header of a table's file. It describes the format, so that no process maps a file that it
 * does not understand. It is written before the file becomes visible. Of these fields, only `state`
 * and `frozen` change later.
 *
 * Every later layout must keep the magic number, the version, the state and the seed at the same
 * offsets. With a table of another release, a sidecar needs them to retire it, and an SDK to
 * compute handles.
 */
import {
  type Geometry,
  geometryOf,
  layoutOf,
  layoutVersion,
  requestOf,
  type TableRequest,
} from "./geometry.ts";
import { headerBytes } from "./sizes.ts";
import { geometryLimits, ways } from "./table-limits.ts";
import type { HashSeed } from "./half-sip-hash.ts";
import type { TableMemory } from "./table-memory.ts";

/** "SPWT", read as a word. */
const magic = 0x54575053;
/** Reads as another number on a host with the other byte order. */
const byteOrder = 0x01020304;

/** The word index of each field. */
const word = {
  magic: 0,
  layoutVersion: 1,
  byteOrder: 2,
  headerBytes: 3,
  sets: 4,
  ways: 5,
  slotBytes: 6,
  state: 7,
  idLow: 8,
  idHigh: 9,
  seedLow: 10,
  seedHigh: 11,
  frozen: 12,
} as const;
/** The index of the double that holds the file's length. */
const fileBytesDouble = 8;

/** A file that is still being created has none of these states. */
const tableState = { ready: 1, retired: 2, corrupt: 3 } as const;

export interface TableHeader {
  readonly geometry: Geometry;
  /** Must be kept secret from anyone who can choose keys. */
  readonly seed: HashSeed;
  /** A random id of this file. */
  readonly id: { readonly low: number; readonly high: number };
}

/** A valid header, or a sentence that gives the actual and the expected value. */
export type HeaderResult =
  | { readonly ok: true; readonly header: TableHeader; readonly isRetired: boolean }
  | {
      readonly ok: false;
      readonly problem: string;
      /** Present if the file is a table of another release, with another layout version. */
      readonly otherLayout?: { readonly seed: HashSeed };
    };

/** Writes a header. The state is written last, so a ready header is complete. */
export function writeHeader(memory: TableMemory, { geometry, seed, id }: TableHeader): void {
  memory.setWord(word.magic, magic);
  memory.setWord(word.layoutVersion, layoutVersion);
  memory.setWord(word.byteOrder, byteOrder);
  memory.setWord(word.headerBytes, headerBytes);
  memory.setWord(word.sets, geometry.sets);
  memory.setWord(word.ways, ways);
  memory.setWord(word.slotBytes, geometry.slotBytes);
  memory.setWord(word.idLow, id.low);
  memory.setWord(word.idHigh, id.high);
  memory.setWord(word.seedLow, seed.low);
  memory.setWord(word.seedHigh, seed.high);
  memory.setDouble(fileBytesDouble, layoutOf(geometry).fileBytes);
  memory.store(word.state, tableState.ready);
}

/**
 * Marks a table as replaced. No process attaches to it, and attached ones move to its successor.
 */
export function retire(memory: TableMemory): void {
  memory.store(word.state, tableState.retired);
}

/** Marks a table that contains impossible data. Processes abandon it, and a new one is created. */
export function markCorrupt(memory: TableMemory): void {
  memory.store(word.state, tableState.corrupt);
}

/** Stops or allows writes. A table is frozen while its sessions move: see `migration.ts`. */
export function setFrozen(memory: TableMemory, isFrozen: boolean): void {
  memory.store(word.frozen, Number(isFrozen));
}

/** Whether writes are stopped. A writer must check this after it has taken its lock. */
export function isFrozen(memory: TableMemory): boolean {
  return memory.load(word.frozen) !== 0;
}

/** Whether a table is still in use. This is one load from a cache line that rarely changes. */
export function isReady(memory: TableMemory): boolean {
  return memory.words[word.state] === tableState.ready;
}

/**
 * Reads and validates a header. Nothing else in the file may be trusted before this succeeds.
 * @param memory At least the first `headerBytes` bytes of the file.
 * @param fileBytes The length of the file.
 */
export function readHeader(memory: TableMemory, fileBytes: number): HeaderResult {
  const at = (index: number): number => memory.words[index] ?? 0;
  const seed = { low: at(word.seedLow), high: at(word.seedHigh) };
  const isOtherLayout = at(word.magic) === magic && at(word.layoutVersion) !== layoutVersion;
  const problem = (what: string, found: number, expected: number): HeaderResult => ({
    ok: false,
    problem: `${what} is ${String(found)}, and would be ${String(expected)}`,
    ...(isOtherLayout && { otherLayout: { seed } }),
  });
  const constants: readonly (readonly [string, number, number])[] = [
    ["the file's mark", at(word.magic), magic],
    ["the byte order", at(word.byteOrder), byteOrder],
    ["the layout's version", at(word.layoutVersion), layoutVersion],
    ["the header's length", at(word.headerBytes), headerBytes],
    ["the number of ways", at(word.ways), ways],
  ];
  for (const [what, found, expected] of constants) {
    if (found !== expected) return problem(what, found, expected);
  }
  const geometry: Geometry = { sets: at(word.sets), slotBytes: at(word.slotBytes) };
  if (!isValidGeometry(geometry)) {
    const { sets, slotBytes } = geometry;
    const sizes = `${String(sets)} sets and entries of ${String(slotBytes)} bytes`;
    return { ok: false, problem: `there is no table of ${sizes}` };
  }
  const expected = layoutOf(geometry).fileBytes;
  if (fileBytes !== expected) return problem("the file's length", fileBytes, expected);
  if (memory.doubles[fileBytesDouble] !== expected) {
    return problem("the length in the header", memory.doubles[fileBytesDouble] ?? 0, expected);
  }
  const state = memory.load(word.state);
  const isRetired = state === tableState.retired;
  if (state !== tableState.ready && !isRetired) {
    return problem("the state", state, tableState.ready);
  }
  return {
    ok: true,
    isRetired,
    header: {
      geometry,
      seed,
      id: { low: at(word.idLow), high: at(word.idHigh) },
    },
  };
}

function isValidGeometry({ sets, slotBytes }: Geometry): boolean {
  const { maxSets, maxSlotBytes } = geometryLimits;
  const isSlot = slotBytes >= 64 && slotBytes <= maxSlotBytes && slotBytes % 8 === 0;
  return sets >= 2 && sets <= maxSets && isSlot;
}

/** Describes how a table differs from the requested one. Returns undefined if it matches. */
export function describeMismatch(found: Geometry, requested: TableRequest): string | undefined {
  const expected = geometryOf(requested);
  if (found.sets === expected.sets && found.slotBytes === expected.slotBytes) return undefined;
  return `the existing table is for ${formatRequest(requestOf(found))}, but ${formatRequest(requested)} were requested`;
}

function formatRequest({ entryCount, entrySizeBytes }: TableRequest): string {
  return `${String(entryCount)} entries of ${String(entrySizeBytes)} bytes`;
}
