import type {
  busy,
  conflict,
  SessionLifetime,
  Stamp,
} from "../../../sidecar/sessions/table/index.ts";
import type {
  SearchOptions,
  SearchResults,
} from "../../../sidecar/sessions/service/search-options.ts";
import type { RemovalListener } from "../../../sidecar/sessions/shm/index.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  TierListener,
} from "../../../sidecar/sessions/service/session-values.ts";
import type { SetOptions } from "./set-options.ts";

/** The opaque version of a session. Each write changes it, and a touch does not. */
export type SessionVersion = Stamp;

/** A session's value and metadata. */
export interface SessionEntry {
  readonly value: Buffer;
  readonly version: SessionVersion;
  /** The remaining lifetime in ms, if the session is not touched. */
  readonly ttlMs: number;
  /**
   * Present if the relief pods could not be reached, so that the session may have changed or ended.
   * Only a SessionTier with `maxStaleness` returns such a session.
   */
  readonly isStale?: true;
}

/** A value to write, with an optional precondition. */
export interface SessionWrite {
  readonly value: Uint8Array;
  /** The required version. `anyStamp`: the session must exist. `noStamp`: it must not. */
  readonly expected?: SessionVersion;
}

/** The result of a successful write. */
export interface WrittenSession {
  readonly version: SessionVersion;
  /** Whether the write created the session. */
  readonly isNew: boolean;
}

/**
 * The interface of a local or shared tier for a SessionCacheManager. Errors are `SdkError`s. Values
 * may share their memory with other sessions, so the manager copies them for the program.
 */
export interface ManagedSessions {
  /** The current timeouts. Those of a tier may change. */
  readonly lifetime: SessionLifetime;
  /** @returns `busy` if the result is not available synchronously. Use `get` then. */
  getLocal(id: string, isView: boolean): Buffer | undefined | typeof busy;
  get(id: string): Promise<SessionEntry | undefined>;
  /** @returns `conflict` if the precondition does not hold. */
  set(
    id: string,
    entry: SessionWrite,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict>;
  /**
   * One attempt at a read-modify-write. If `next` returns undefined, nothing is written.
   * @returns `conflict` if another writer came between, and nothing was written.
   */
  change(
    id: string,
    next: (found: Buffer | undefined) => Uint8Array | undefined,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict | undefined>;
  /** @returns whether the session existed. */
  touch(id: string, ttlMs: number | undefined): Promise<boolean>;
  /** @returns whether the session existed. */
  delete(id: string): Promise<boolean>;
  /** One page of the sessions that have a tag. */
  list(which: SessionsToList): Promise<SessionsPage>;
  /** Absent if the tier is not shared. */
  search?(options: SearchOptions): Promise<SearchResults>;
  revoke(which: SessionsToRevoke): Promise<RevokedSessions>;
  /** The name of an id in lists and events. */
  handleOf(id: string): string;
  /** The tags that the tier finds in a value. Absent if it has no relief pods. */
  tagsIn?(value: Uint8Array): readonly string[];
  /**
   * Follows the events of all pods. Absent if the tier is not shared.
   * @returns a function that removes the listener.
   */
  subscribe?(listener: TierListener): () => void;
  /** Sets or clears the listener for sessions that this process removes. */
  setRemovalListener(listener: RemovalListener | undefined): void;
  close(): Promise<void>;
}
