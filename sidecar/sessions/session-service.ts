/** Sessions as the HTTP routes and the gRPC stream ask for them. */
import type { ByteBudget } from "../../runtime/byte-budget.ts";
import type { Result } from "../http/refusal.ts";

/** A session as it was read. */
export interface SessionView {
  readonly value: Uint8Array;
  /** 16 hex digits; another after each write, the same after a touch. */
  readonly version: string;
  /** What remains if nobody touches it, ms. */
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
  /** Ends after this unless it is touched, ms. Absent: the tier's. */
  readonly ttlMs?: number;
  /** Ends after this, touched or not, ms. Absent: as before; for a new one the tier's. */
  readonly maxAgeMs?: number;
  /**
   * 0 … 4, each 1 … 255 bytes of UTF-8: what it may be revoked by, such as its user. Absent: as
   * before; for a new one none.
   */
  readonly tags?: readonly string[];
  /** Written only over this version; `none`: only where there is no session; `any`: over any. */
  readonly expected?: string;
}

/** The front of a tier in this pod. */
export interface TierView {
  readonly name: string;
  /** File of the table, for programs that map it. */
  readonly table?: string;
  /**
   * Instead of `table` where pods share their sessions: the file has copies, which programs read
   * and do not write.
   */
  readonly sharedTable?: string;
  readonly entries: number;
  /** Entries that it keeps at least. */
  readonly capacity: number;
  readonly entrySizeBytes: number;
  /** How long its sessions live untouched, and at all, ms. */
  readonly ttlMs: number;
  readonly maxAgeMs: number;
  /** Reads of this pod's programs that found a session, also one that others keep. */
  readonly hits: { readonly front: number };
  readonly misses: number;
  /** Sessions that had not ended and made room for others. */
  readonly evictions: number;
  /** Those of the last 5 minutes. */
  readonly recentEvictions: number;
  /** Why the table can't be used, one sentence; absent when it can. */
  readonly notServing?: string;
}

/** Which sessions to revoke: one, by its id or by its handle from a list, or all with a tag. */
export type SessionsToRevoke =
  | { readonly id: string }
  | { readonly handle: string }
  | { readonly tag: string };

/** Which sessions are listed: some of those that bear a tag. */
export interface SessionsToList {
  readonly tag: string;
  /** At most so many. */
  readonly limit: number;
  /** `next` of the page before; absent: from the first on. */
  readonly cursor?: string | undefined;
  readonly withValues: boolean;
  /** Aborts when nobody waits for it any more. */
  readonly signal?: AbortSignal | undefined;
}

/** A session of a list. Times are ms since 1970. */
export interface ListedSession {
  /** Names the session in `revoke`. It cannot be used to sign in. 32 letters. */
  readonly handle: string;
  readonly createdAtMs: number;
  /** Exact to a tenth of its ttl. */
  readonly lastUsedAtMs: number;
  /** When the session ends without further use. */
  readonly expiresAtMs: number;
  /** Only if values were requested. */
  readonly value?: Buffer | undefined;
}

/** Some sessions; more follow where there is `next`. */
export interface SessionsPage {
  readonly sessions: readonly ListedSession[];
  readonly next?: string;
}

/** The result of a revocation. */
export interface RevokedSessions {
  /** Since 1970. */
  readonly revokedAtMs: number;
  /** How many sessions had the tag. Undefined if pods do not share their sessions. */
  readonly count?: number | undefined;
}

/** What the routes of sessions need. */
export interface SessionContext {
  /** `sessions` are others once the sidecar has its configuration: ask for them at each call. */
  readonly node: { readonly sessions: SessionService };
  /** Counts large responses until they are read. */
  readonly budget: ByteBudget;
}

/** Sessions of this node's tiers. */
export interface SessionService {
  tiers(): readonly TierView[];
  /** Refusal: UNKNOWN_TIER. */
  tier(name: string): Result<TierView>;
  /** Refusal: UNKNOWN_TIER. */
  sessions(tier: string): Result<TierSessions>;
}

/** Sessions of one tier. Refusals of all: TABLE_BUSY, TABLE_UNUSABLE, SESSIONS_AWAY. */
export interface TierSessions {
  /** Whose sessions these are: each pod has its own, or all share them. */
  readonly scope: "this pod only" | "every pod";
  /** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
  read(id: string): Promise<Result<SessionView>>;
  /**
   * `created`: none was there. Refusals: SESSION_TOO_LARGE, VERSION_CONFLICT, ID_REVOKED,
   * STORAGE_FULL, INVALID_ARGUMENT when it would outlive the tier's sessions.
   */
  write(
    id: string,
    session: SessionToWrite,
  ): Promise<Result<{ readonly version: string; readonly created: boolean }>>;
  /**
   * It ends after `ttlMs` from now unless it is touched again; absent: after the tier's time.
   * Refusals: UNKNOWN_SESSION, SESSION_REVOKED.
   */
  touch(id: string, ttlMs?: number): Promise<Result<void>>;
  /** @returns whether there was a session. */
  delete(id: string): Promise<Result<boolean>>;
  /** A page without sessions is the last one. Refusal: INVALID_ARGUMENT for a wrong cursor. */
  list(which: SessionsToList): Promise<Result<SessionsPage>>;
  /** Refusals: REVOCATIONS_FULL. */
  revoke(which: SessionsToRevoke): Promise<Result<RevokedSessions>>;
}
