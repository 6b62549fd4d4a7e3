/**
 * The data model that the ring and the stores share: the record of a session, the partition of a
 * key, and the interfaces of a store.
 * Invariant: PURE. It knows nothing of members, replication or files.
 */
export { mix32 } from "./key-hash.ts";
export { hashLatin1, partitionCount, partitionOf } from "./partitions.ts";
export {
  afterSweep,
  compareRecords,
  endWhenReplacedMs,
  type Entry,
  indexedTagsOf,
  latestExpiryMs,
  newerRecord,
  replacedUntilMs,
  type RetainedTag,
  retainedUntilMs,
  type SessionRecord,
} from "./record.ts";
export { maxFormerTags, maxPrefixes, maxRetainedTags, maxTags } from "./record-limits.ts";
export type { Cursor, RecordStore, StateStore, TermStore } from "./stores.ts";
