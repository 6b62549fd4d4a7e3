/** The arguments, results and events of the calls in session-service.ts. */
import type { EventKind } from "../protocol/messages.ts";
import type { InheritedTag } from "../table/index.ts";

/** The result of a read. */
export interface SessionView {
  readonly value: Uint8Array;
  /** 16 hex digits. Each write changes it, and a touch does not. */
  readonly version: string;
  /** The remaining lifetime, unless the session is touched. */
  readonly ttlMs: number;
  /**
   * `front`: the table of this pod. `relief`: the session's primary. `stale`: the table, after the
   * primary could not be reached. The session may then have changed or ended.
   */
  readonly source: "front" | "relief" | "stale";
}

/** A session to be written. */
export interface SessionToWrite {
  readonly value: Uint8Array;
  /** The idle timeout. Absent: as before, or the tier's for a new session. */
  readonly ttlMs?: number;
  /** The absolute timeout. Absent: as before, or the tier's for a new session. */
  readonly maxAgeMs?: number;
  /** As in the message `WriteSession`. */
  readonly renew?: boolean;
  /** As in the message `WriteSession`. */
  readonly inherits?: readonly InheritedTag[];
  /**
   * The tags by which the session can be revoked, such as its user: 0 … 4, each 1 … 255 bytes of
   * UTF-8. Absent: as before, or none for a new session.
   */
  readonly tags?: readonly string[];
  /**
   * Writes only over this version. `none`: only if there is no session. `any`: only if there is
   * one.
   */
  readonly expected?: string;
}

/** A Redis command that was refused, or whose write was dropped, for one reason. */
export interface RefusedCommand {
  /** Its name, or `other`. */
  readonly command: string;
  readonly reason: string;
  /** Since the sidecar has started. */
  readonly count: number;
  /** The cause and what to do. */
  readonly detail: string;
}

/** The status of a tier's front in this pod. */
export interface TierView {
  readonly name: string;
  /** The table's path, for programs that map it. */
  readonly table?: string;
  /** Replaces `table` in a shared tier. The table is then a cache, which programs only read. */
  readonly sharedTable?: string;
  /** The paths of `redis.tags`, from which the relief pods take further tags. */
  readonly tagPaths?: readonly string[];
  /** The version of the table's file format. */
  readonly tableLayout?: number;
  readonly entries: number;
  /** The guaranteed capacity, in entries. */
  readonly capacity: number;
  readonly entrySizeBytes: number;
  /** The idle timeout of its sessions. `maxAgeMs` is the absolute one. */
  readonly ttlMs: number;
  readonly maxAgeMs: number;
  /** Whether `maxAgeMs` yields to a longer TTL. */
  readonly maxAgeYields?: boolean | undefined;
  /** Reads by this pod's programs that found a session, also at a relief pod. */
  readonly hits: { readonly front: number };
  readonly misses: number;
  /** The hits that were too large for the cache, since the sidecar has started. Only if shared. */
  readonly oversizedReads?: number;
  /** Live sessions that were evicted because the table was full. */
  readonly evictions: number;
  /** The evictions of the last 5 minutes. */
  readonly recentEvictions: number;
  /** The Redis commands that were refused in the last 5 minutes. Absent without `redis`. */
  readonly recentRefusals?: readonly RefusedCommand[];
  /** Why the table cannot be used, as one sentence. Absent if it can. */
  readonly notServing?: string;
}

/** Which sessions to revoke: one, by its id or by its handle from a list, or all with a tag. */
export type SessionsToRevoke =
  { readonly id: string } | { readonly handle: string } | { readonly tag: string };

/** A request for one page of the sessions that have a tag. */
export interface SessionsToList {
  readonly tag: string;
  /** The maximum page size. */
  readonly limit: number;
  /** `next` of the previous page. Absent for the first page. */
  readonly cursor?: string | undefined;
  readonly withValues: boolean;
  /** Aborts when the client has gone. */
  readonly signal?: AbortSignal | undefined;
}

/** A session in a list. Times are in ms since 1970. */
export interface ListedSession {
  /** Names the session in `revoke`. It cannot be used to sign in. 32 characters. */
  readonly handle: string;
  readonly createdAtMs: number;
  /** Exact to a tenth of its ttl. */
  readonly lastUsedAtMs: number;
  /** When the session ends without further use. */
  readonly expiresAtMs: number;
  /** Only if values were requested. */
  readonly value?: Buffer | undefined;
}

/** A page of sessions. `next` is absent on the last one. */
export interface SessionsPage {
  readonly sessions: readonly ListedSession[];
  readonly next?: string;
}

/** The result of a revocation. */
export interface RevokedSessions {
  /** In ms since 1970. */
  readonly revokedAtMs: number;
  /** How many sessions had the tag. Undefined if pods do not share their sessions. */
  readonly count?: number | undefined;
}

/** A change at any pod. `missed`: events may have been lost, so read the sessions again. */
export type TierEvent =
  { readonly kind: EventKind; readonly handle: string } | { readonly kind: "missed" };

/** It is never called synchronously. If it throws or rejects, its first error is logged. */
export type TierListener = (event: TierEvent) => void;

/**
 * Called at a session's primary, at most once for a write, after it has been stored. A write that
 * takes effect although its primary has failed gives no call. Errors are as for `TierListener`.
 */
export type PrimaryListener = (tier: string, kind: EventKind, handle: string) => unknown;
