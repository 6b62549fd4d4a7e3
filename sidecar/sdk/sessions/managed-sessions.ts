/** Sessions as a SessionCacheManager works with them, wherever they are kept. */
import type { busy, conflict, Stamp } from "../../sessions/table/index.ts";
import type { DepartureListener } from "../../sessions/shm/index.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
} from "../../sessions/session-service.ts";
import type { SetOptions } from "./set-options.ts";

/** Which state of a session: another after each write, the same after a touch. Opaque. */
export type SessionVersion = Stamp;

/** A session with what is known of it. */
export interface SessionEntry {
  readonly value: Buffer;
  readonly version: SessionVersion;
  /** How long it lives if nobody touches it, ms. */
  readonly ttlMs: number;
  /**
   * Present if the relief pods could not be reached, so that the session may have changed or ended.
   * Only a SessionTier with `maxStaleness` returns such a session.
   */
  readonly isStale?: true;
}

/** What is written. */
export interface ToWrite {
  readonly value: Uint8Array;
  /** Over which version; `anyStamp`: over any; `noStamp`: where there is none. Absent: always. */
  readonly expected?: SessionVersion;
}

/** A write that was made. */
export interface WrittenSession {
  readonly version: SessionVersion;
  /** None was there. */
  readonly isNew: boolean;
}

/** See the head of the file. Calls throw or reject with an `SdkError`. */
export interface ManagedSessions {
  /** @returns `busy`: it cannot be told at once; `get` can. */
  getLocal(id: string, isView: boolean): Buffer | undefined | typeof busy;
  get(id: string): Promise<SessionEntry | undefined>;
  /** @returns `conflict`: another version is there than was expected. */
  set(id: string, entry: ToWrite, options: SetOptions): Promise<WrittenSession | typeof conflict>;
  /**
   * Writes what `next` makes of what is there; undefined: nothing.
   * @returns `conflict`: others wrote meanwhile, and nothing was written.
   */
  change(
    id: string,
    next: (found: Buffer | undefined) => Uint8Array | undefined,
    options: SetOptions,
  ): Promise<WrittenSession | typeof conflict | undefined>;
  /** @returns whether it was there. */
  touch(id: string, ttlMs: number | undefined): Promise<boolean>;
  /** @returns whether it was there. */
  delete(id: string): Promise<boolean>;
  /** Some sessions that bear a tag; more follow where there is `next`. */
  list(which: SessionsToList): Promise<SessionsPage>;
  revoke(which: SessionsToRevoke): Promise<RevokedSessions>;
  /** Tells who leaves by this process's doing from now on; undefined: nobody wants to know. */
  tellDepartures(listener: DepartureListener | undefined): void;
  close(): Promise<void>;
}
