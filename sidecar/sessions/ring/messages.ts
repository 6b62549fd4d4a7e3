/** The messages between the pods of a ring. Any of them may be lost. */
import type { Cursor, Entry, SessionRecord } from "../store/records/index.ts";
import type { View } from "./membership.ts";
import type { Digests } from "./digests.ts";
import type { PartitionSet } from "./partition-sets.ts";

/** Entries that have a tag, ordered by partition and then by key. */
export interface FoundEntries {
  readonly entries: readonly Entry[];
  /** False if more may follow after the last one. */
  readonly isComplete: boolean;
}

/** A request to an owner. */
export type RingRequest =
  | {
      readonly type: "write";
      readonly call: number;
      readonly entry: Entry;
      readonly view: View;
      /**
       * The primary's term. An owner that knows a higher one does not respond. Absent in a hint.
       */
      readonly term?: number | undefined;
    }
  | {
      readonly type: "read";
      readonly call: number;
      readonly key: string;
      readonly view: View;
      readonly term: number;
    }
  /** Finds the sessions with a tag, in all partitions that have the same owners as this one. */
  | {
      readonly type: "search";
      readonly call: number;
      readonly tag: string;
      readonly partition: number;
      /** The last key of the previous page. Absent for the first page. */
      readonly after?: string | undefined;
      readonly view: View;
    }
  /** Anti-entropy: the next page of the records that both pods own and the sender lacks. */
  | {
      readonly type: "copy";
      readonly call: number;
      readonly from: Cursor;
      /** The sender's digests of the partitions that start at `from`. */
      readonly digests: Digests;
      /** The partitions in which the sender has no term. */
      readonly unwritten: PartitionSet;
      readonly view: View;
    };

/** The response of an owner. */
export type RingResponse =
  /** The owner has the record, or a newer one. */
  | { readonly type: "written"; readonly call: number; readonly inSync: boolean }
  /** If `inSync` is false, the owner has not caught up and may lack the newest record. */
  | {
      readonly type: "found";
      readonly call: number;
      readonly record?: SessionRecord | undefined;
      readonly inSync: boolean;
    }
  /**
   * The values are left empty. The responses for all partitions together have about 1,000 entries
   * at most, and the next search continues after them.
   */
  | ({
      readonly type: "searched";
      readonly call: number;
      readonly inSync: boolean;
    } & FoundEntries)
  /** The request was rejected because its view is outdated. `view` is the newer one. */
  | { readonly type: "outdated"; readonly call: number; readonly view: View }
  | {
      readonly type: "copied";
      readonly call: number;
      readonly entries: readonly Entry[];
      /** Absent on the last page. */
      readonly next?: Cursor | undefined;
      /** The highest terms of the page's partitions. The last page has those of all. */
      readonly terms: ReadonlyMap<number, number>;
      readonly inSync: boolean;
      /** The owner has lost its store or its last commits, and has not caught up since. */
      readonly mayLackWrites: boolean;
      readonly view: View;
    };
