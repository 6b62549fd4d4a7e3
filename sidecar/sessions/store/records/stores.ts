/** The interfaces through which an owner uses its storage. */
import type { Entry, SessionRecord } from "./record.ts";

/** A position in the order of partitions and keys. */
export interface Cursor {
  readonly partition: number;
  /** Absent: the start of the partition. */
  readonly after?: string;
}

/** An owner's records. A record that was put is visible to the next call. */
export interface RecordStore {
  get(key: string): SessionRecord | undefined;
  /** @param before What `get` returns for the key. */
  put(entry: Entry, before: SessionRecord | undefined): void;
  /** Iterates lazily over the rest of a partition, in the order of keys. */
  list(from: Cursor): Iterable<Entry>;
  /**
   * Iterates lazily over the entries that have a tag, by partition and key. Values may be left
   * empty.
   * @param partitions In ascending order.
   * @param after The last key of the previous page.
   */
  tagged(tag: string, partitions: ReadonlySet<number>, after?: string): Iterable<Entry>;
  /** Records that expired before this time may have been purged. In ms since 1970. */
  readonly purgedBeforeMs: number;
  /** Deletes up to `count` entries of a partition, and returns how many it found. */
  drop(partition: number, count: number): number;
}

/** The highest term of each partition. It is as durable as the records. */
export interface TermStore {
  readonly all: ReadonlyMap<number, number>;
  set(partition: number, term: number): void;
}

/** Stores an owner's state. It must not be committed before the records that were put earlier. */
export interface StateStore<State> {
  /** Undefined if the store is new, or may have lost a commit. */
  readonly saved: State | undefined;
  /** The state that the store has, even after a reboot or a lost commit. @default none */
  readonly last?: State | undefined;
  /** Whether no commit has failed or was rolled back since `last`. @default false */
  readonly hasAllCommits?: boolean;
  save(state: State): void;
}
