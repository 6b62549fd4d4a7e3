/**
 * The session table over a given buffer: layout, keys, locks, entries and revoked tags.
 * `sidecar/sessions/shm` maps the buffer. It is shared by processes that may be killed at any
 * store.
 *
 * Invariant: PURE. Every store goes through `TableMemory`. A killed process loses at most the entry
 * that it was writing, and blocks no other process. set-locks.ts explains how.
 */
export type { Cache, SessionToCache } from "./cache.ts";
export { counter, type Counted, type Counts, type Departure } from "./counters.ts";
export type { Departed } from "./departures.ts";
export type { EntriesPart, FoundEntry, WantedEntries } from "./entry-search.ts";
export {
  capacityOf,
  type Geometry,
  geometryOf,
  type Layout,
  layoutOf,
  requestOf,
  type TableRequest,
} from "./geometry.ts";
export { cacheWords, headerBytes, processSlots } from "./sizes.ts";
export type { HashSeed } from "./half-sip-hash.ts";
export {
  isFrozen,
  isReady,
  markCorrupt,
  mismatch,
  type ReadHeader,
  readHeader,
  retire,
  setFrozen,
  type TableHeader,
  writeHeader,
} from "./header.ts";
export { hexOf, wordsOf } from "./hex-words.ts";
export {
  defaultLife,
  lifeToWrite,
  type SessionLife,
  type WrittenLife,
} from "./session-life.ts";
export type { TagHash } from "./revocations.ts";
export {
  busy,
  conflict,
  type Found,
  full,
  type NewEntry,
  revoked,
  SessionTable,
  type SessionTableOptions,
  touchedPart,
  type Written,
} from "./session-table.ts";
export type { Liveness } from "./set-locks.ts";
export type { EntryToWrite } from "./slots.ts";
export {
  anyStamp,
  compareStamps,
  isExpected,
  noStamp,
  type Stamp,
  stampMs,
} from "../../../runtime/pure/stamp.ts";
export type { Survey } from "./survey.ts";
export { TableError, type TableErrorCode } from "./table-error.ts";
export { tableLimits } from "./table-limits.ts";
export { maxKeyBytes, TableKey } from "./table-key.ts";
export { TableMemory } from "./table-memory.ts";
