/**
 * The session table over a given buffer: layout, keys, locks, entries and revoked tags.
 * `sidecar/sessions/shm` maps the buffer. It is shared by processes that may be killed between any
 * two memory writes.
 *
 * Invariant: PURE. Every write goes through `TableMemory`. A killed process loses at most the entry
 * that it was writing, and blocks no other process. set-locks.ts explains how.
 */
export type { Cache, SessionToCache } from "./cache.ts";
export { counter, type CounterName, type Counts, type RemovalReason } from "./counters.ts";
export type { Removal } from "./removal-log.ts";
export type { EntryPage, FoundEntry, EntryPageRequest } from "./entry-search.ts";
export {
  capacityOf,
  type Geometry,
  geometryOf,
  type Layout,
  layoutOf,
  layoutVersion,
  requestOf,
  type TableRequest,
} from "./geometry.ts";
export { cacheWords, headerBytes, processSlots, slotHeaderBytes } from "./sizes.ts";
export type { HashSeed } from "./half-sip-hash.ts";
export {
  isFrozen,
  isReady,
  markCorrupt,
  describeMismatch,
  type HeaderResult,
  readHeader,
  retire,
  setFrozen,
  type TableHeader,
  writeHeader,
} from "./header.ts";
export { formatHex64, parseHex64 } from "./hex-words.ts";
export {
  defaultLifetime,
  lifetimeOf,
  type SessionLifetime,
  yieldsAboveMs,
} from "../../../runtime/pure/session-lifetime.ts";
export { resolveLifetime, type WriteLifetime } from "./session-lifetime.ts";
export type { InheritedTag, TagHash } from "./revocations.ts";
export {
  busy,
  conflict,
  type ReadResult,
  full,
  type NewEntry,
  revoked,
  SessionTable,
  type SessionTableOptions,
  type WriteResult,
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
export type { TableStats } from "./table-stats.ts";
export {
  checkEntrySize,
  checkSharedSize,
  maxSharedValueBytes,
  TableError,
  type TableErrorCode,
  tableLimits,
} from "./table-limits.ts";
export { maxKeyBytes, TableKey } from "./table-key.ts";
export { TableMemory } from "./table-memory.ts";
