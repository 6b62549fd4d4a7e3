/** The interface through which the HTTP routes and the gRPC stream use sessions. */
import type { ByteBudget } from "../../runtime/byte-budget.ts";
import type { Result } from "../http/refusal.ts";
import type { EventKind } from "./engine/messages.ts";
import type { TierSearch } from "./search/tier-search.ts";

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

/** The status of a tier's front in this pod. */
export interface TierView {
  readonly name: string;
  /** The table's path, for programs that map it. */
  readonly table?: string;
  /** Replaces `table` in a shared tier. The table is then a cache, which programs only read. */
  readonly sharedTable?: string;
  readonly entries: number;
  /** The guaranteed capacity, in entries. */
  readonly capacity: number;
  readonly entrySizeBytes: number;
  /** The idle timeout of its sessions. `maxAgeMs` is the absolute one. */
  readonly ttlMs: number;
  readonly maxAgeMs: number;
  /** Reads by this pod's programs that found a session, also at a relief pod. */
  readonly hits: { readonly front: number };
  readonly misses: number;
  /** Live sessions that were evicted because the table was full. */
  readonly evictions: number;
  /** The evictions of the last 5 minutes. */
  readonly recentEvictions: number;
  /** Why the Redis listener has refused writes in the last 5 minutes. Absent without `redis`. */
  readonly recentRefusals?: readonly ("full" | "tooLarge")[];
  /** Why the table cannot be used, as one sentence. Absent if it can. */
  readonly notServing?: string;
}

/** Which sessions to revoke: one, by its id or by its handle from a list, or all with a tag. */
export type SessionsToRevoke =
  | { readonly id: string }
  | { readonly handle: string }
  | { readonly tag: string };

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
  | { readonly kind: EventKind; readonly handle: string }
  | { readonly kind: "missed" };

/** It is never called synchronously. If it throws or rejects, its first error is logged. */
export type TierListener = (event: TierEvent) => void;

/**
 * Called at a session's primary, at most once for a write, after it has been stored. A write that
 * takes effect although its primary has failed gives no call. Errors are as for `TierListener`.
 */
export type PrimaryListener = (tier: string, kind: EventKind, handle: string) => unknown;

/** The dependencies of the session routes. */
export interface SessionContext {
  /** `sessions` is replaced when the sidecar gets its configuration, so read it for each call. */
  readonly node: { readonly sessions: SessionService };
  /** Counts large responses until they are read. */
  readonly budget: ByteBudget;
}

/** The sessions of this node's tiers. */
export interface SessionService {
  tiers(): readonly TierView[];
  /** Refusal: UNKNOWN_TIER. */
  tier(name: string): Result<TierView>;
  /** Refusal: UNKNOWN_TIER. */
  sessions(tier: string): Result<TierSessions>;
}

/**
 * The sessions of one tier. Any call may be refused with TABLE_BUSY, TABLE_UNUSABLE or
 * SESSIONS_AWAY.
 */
export interface TierSessions {
  /** Whether each pod has its own sessions, or all pods share them. */
  readonly scope: "this pod only" | "every pod";
  /** Only a tier with `redis` has it. */
  readonly search?: TierSearch | undefined;
  /** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
  read(id: string): Promise<Result<SessionView>>;
  /**
   * `created` is true if there was no session. Refusals: SESSION_TOO_LARGE, VERSION_CONFLICT,
   * ID_REVOKED, STORAGE_FULL, and INVALID_ARGUMENT if it would live longer than the tier allows.
   */
  write(
    id: string,
    session: SessionToWrite,
  ): Promise<Result<{ readonly version: string; readonly created: boolean }>>;
  /**
   * Moves the expiry to `ttlMs` from now. Without `ttlMs`, the session's own TTL or the tier's is
   * used. Refusals: UNKNOWN_SESSION, SESSION_REVOKED.
   */
  touch(id: string, ttlMs?: number): Promise<Result<void>>;
  /** @returns whether there was a session. */
  delete(id: string): Promise<Result<boolean>>;
  /** A page without sessions is the last one. Refusal: INVALID_ARGUMENT for a wrong cursor. */
  list(which: SessionsToList): Promise<Result<SessionsPage>>;
  /** Refusals: REVOCATIONS_FULL. */
  revoke(which: SessionsToRevoke): Promise<Result<RevokedSessions>>;
  /** The name of an id in lists and events. The id must be valid, but need not have a session. */
  handleOf(id: string): Result<string>;
  /**
   * Follows the events of all pods. Each new listener gets `missed`, and from then on misses
   * nothing without another. Refusal: INVALID_ARGUMENT if the tier is not shared.
   * @param onEnd Called if the tier is removed, or its node closes.
   * @returns a function that removes the listener.
   */
  subscribe(listener: TierListener, onEnd?: () => void): Result<() => void>;
}
