/** What nodes of the ring say to each other. Answers may be lost. */
import type { SessionRecord } from "./record.ts";
import type { View } from "./knowledge.ts";
import type { Sums } from "./sums.ts";

/** A key with what is kept under it. */
export type Entry = readonly [key: string, record: SessionRecord];

/** Where a copy goes on: the next keys of a partition. */
export interface Place {
  readonly partition: number;
  /** Absent: from its first key on. */
  readonly after?: string;
}

/** Entries that bear a tag, in the order of their places: by partition, then by key. */
export interface FoundEntries {
  readonly entries: readonly Entry[];
  /** False: more may follow behind the last one. */
  readonly isWhole: boolean;
}

/** What an owner is asked. */
export type Request =
  | {
      readonly type: "write";
      readonly call: number;
      readonly entry: Entry;
      readonly view: View;
      /** Of the primary. An owner that knows a higher one does not respond. Absent: a repair. */
      readonly term?: number | undefined;
    }
  | {
      readonly type: "read";
      readonly call: number;
      readonly key: string;
      readonly view: View;
      readonly term: number;
    }
  /** Sessions that bear a tag, of all partitions that have the same owners as this one. */
  | {
      readonly type: "search";
      readonly call: number;
      readonly tag: string;
      readonly partition: number;
      /** Key before the first that is wanted; absent: from the first on. */
      readonly after?: string | undefined;
      readonly view: View;
    }
  /** Everything from there on that both nodes keep and the asker lacks, a page at a time. */
  | {
      readonly type: "copy";
      readonly call: number;
      readonly from: Place;
      /** What the asker has of the partitions from there on. */
      readonly sums: Sums;
      readonly view: View;
    };

/** What an owner answers. */
export type Answer =
  /** The owner has the record, or a newer one. */
  | { readonly type: "written"; readonly call: number; readonly inSync: boolean }
  /** `inSync` false: the node started lately, and may lack what others have. */
  | {
      readonly type: "found";
      readonly call: number;
      readonly record?: SessionRecord | undefined;
      readonly inSync: boolean;
    }
  /**
   * 1,000 entries of all partitions at most, with empty values; those that are there still are
   * found by the next search.
   */
  | ({
      readonly type: "searched";
      readonly call: number;
      readonly inSync: boolean;
    } & FoundEntries)
  /** Nothing was done; here is what is newer. */
  | { readonly type: "outdated"; readonly call: number; readonly view: View }
  | {
      readonly type: "copied";
      readonly call: number;
      readonly entries: readonly Entry[];
      /** Absent: that was all. */
      readonly next?: Place | undefined;
      /** The highest term of each partition that has one. */
      readonly terms: ReadonlyMap<number, number>;
      readonly inSync: boolean;
      readonly view: View;
    };
