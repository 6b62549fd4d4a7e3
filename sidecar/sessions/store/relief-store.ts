/**
 * The interface of a database that stores the sessions of a tier in place of its relief nodes.
 * It is public, as part of `spillway/relief`. valkey-store.ts implements it.
 */

/**
 * A database that all relief nodes of a tier share. It needs an atomic compare-and-set on one key,
 * and an index from tags to keys. Sessions are linearizable if `load` and `store` are.
 *
 * Keys, tags and revisions are ASCII strings, and contain no session ids. Keys and tags have at
 * most 255 characters and differ between tiers, so tiers can share a table.
 *
 * Calls run concurrently. One that rejects, or takes more than 5 s, counts as failed. The message
 * of its error is logged, so it must not contain a record.
 */
export interface ReliefStore {
  /**
   * Reads the record of a key. It must see every write that has returned `stored` at any node, so
   * it must not read a cache, or a replica that may lag.
   * @returns undefined if there is none.
   */
  load(key: string): Promise<Uint8Array | undefined>;
  /**
   * Writes a record if the key has the revision `over`, in one atomic step. Never retry a write
   * that may have taken effect: the retry would be `rejected`, and the session would be changed
   * twice. Reject, or return `unknown`.
   */
  store(write: StoreWrite): Promise<StoreResult>;
  /**
   * Lists the keys that were written with a tag, each once, in an order that no write changes,
   * such as that of the keys. It may list keys that no longer have the tag, or no record.
   * @param after Continue after this key, which an earlier call has returned. Undefined: begin.
   * @param limit Return exactly this many keys, or fewer if the list ends.
   */
  search(tag: string, after: string | undefined, limit: number): Promise<readonly string[]>;
  /**
   * Reports whether the database can be used, from now on. A node whose store is unusable is not
   * ready, and hands its sessions to the other nodes. It is called once, before any other method.
   * Without it, the store always counts as usable.
   */
  watch?(onStatus: (status: StoreStatus) => void): void;
  /**
   * The database's clock, in ms since 1970. It is read only while the store is usable. Without it,
   * the times of records are by the median of the relief nodes' clocks.
   */
  readonly clock?: { nowEpochMs(): number };
  /**
   * The name of the policy by which the database may now evict keys from an index, in at most 64
   * characters. It is read after each `search`. While it is set, `spillway status` reports it, and
   * a revocation by tag ends what it finds and then fails with `REVOCATION_UNCERTAIN`.
   */
  readonly evictionPolicy?: string | undefined;
  /** Releases what opening the store has acquired. Calls may still be in flight. */
  close?(): void | Promise<void>;
}

/** A conditional write. A sign-out is one too: it writes a tombstone. */
export interface StoreWrite {
  readonly key: string;
  /** The bytes that `load` must return. They contain the session's value, unencrypted. */
  readonly record: Uint8Array;
  /** Store it with the record, for the comparison of the next write. It has 48 hex digits. */
  readonly revision: string;
  /** The revision that the key must have. Undefined: the key must have no record. */
  readonly over: string | undefined;
  /** The record may be deleted after this time, in ms since 1970. Nobody else deletes it. */
  readonly retainUntilMs: number;
  /**
   * `search` must find the key by each of these as soon as `load` can return the record. A later
   * write without the tag must leave the key in the index, because some programs may still have
   * the tagged session in their cache.
   */
  readonly tags: readonly string[];
  /**
   * The key may leave the index of these tags after this time, in ms since 1970, unless another
   * write has named a later one.
   */
  readonly indexUntilMs: number;
  /**
   * False if value and tags are those of `over`, as in most touches, and the index lists the key
   * for long enough. The index can then be skipped.
   */
  readonly isNewVersion: boolean;
}

/**
 * The result of a write. After `rejected` and `full` nothing was written, and nothing will be.
 * - `stored`: it is committed.
 * - `rejected`: the key does not have the revision `over`. The call is tried again.
 * - `full`: the database has no space. The program gets `STORAGE_FULL`.
 * - `unknown`: it may have been written, or may be later. The program gets `SESSIONS_AWAY`.
 */
export type StoreResult = "stored" | "rejected" | "full" | "unknown";

/** Whether a store can be used. */
export interface StoreStatus {
  /**
   * Any string that changes when the database may have lost writes, as in a failover. All cache
   * entries are then recalled. Undefined: the store is unusable.
   */
  readonly runId: string | undefined;
  /** Why calls fail, as one clause. It is the node's not-ready reason. */
  readonly problem?: string | undefined;
}

/**
 * Opens the store of a tier, by the tier's name. It must not wait for the database. A node calls it
 * again after it has closed a store. All relief nodes of a tier must open the same database.
 * @returns undefined to store this tier as its manifest says.
 */
export type OpenStore = (tier: string) => ReliefStore | undefined;
