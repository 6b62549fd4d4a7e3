/** An SDK uses this stand-in for a table whose layout it does not know. */
import type { SharedTable } from "../../../sidecar/sessions/shm/index.ts";
import {
  checkEntrySize,
  checkSharedSize,
  type HashSeed,
  noStamp,
  slotHeaderBytes,
  TableKey,
} from "../../../sidecar/sessions/table/index.ts";

/** The part of a table that a program needs if its sidecar does the writing. */
export type CacheTable = Pick<
  SharedTable,
  | "getCached"
  | "readVersion"
  | "readCachedTtlMs"
  | "isNeedlessTouch"
  | "checkSession"
  | "checkId"
  | "checkTag"
  | "hashSeed"
  | "close"
>;

/** Returns a cache that is always empty, and refuses the same input as the table does. */
export function unmappedTable(current: {
  readonly entrySizeBytes: () => number;
  readonly isShared: boolean;
  readonly seed: () => HashSeed;
}): CacheTable {
  // These keys only validate, so their seed and their number of sets do not matter.
  const key = new TableKey({ low: 0, high: 0 }, 2);
  const tag = new TableKey({ low: 0, high: 0 }, 2, "tag");
  return {
    getCached: () => undefined,
    readVersion: noStamp,
    readCachedTtlMs: 0,
    isNeedlessTouch: () => false,
    checkSession: (id, value, tags) => {
      for (const text of tags) tag.load(text);
      key.load(id);
      if (current.isShared) checkSharedSize(value, tags, current.entrySizeBytes());
      else checkEntrySize(key, value, tags, current.entrySizeBytes() - slotHeaderBytes);
    },
    checkId: (id) => key.load(id),
    checkTag: (text) => tag.load(text),
    get hashSeed() {
      return current.seed();
    },
    close: () => Promise.resolve(),
  };
}
