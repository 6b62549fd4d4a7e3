/** The interface through which the HTTP routes and the gRPC stream use sessions. */
import type { ByteBudget } from "../../../runtime/byte-budget.ts";
import type { Result } from "../../refusals/refusal.ts";
import type { SessionSearch } from "./session-search.ts";
import type {
  RevokedSessions,
  SessionToWrite,
  SessionView,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  TierListener,
  TierView,
} from "./session-values.ts";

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
  readonly search?: SessionSearch | undefined;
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
  /** Refusals: REVOCATIONS_FULL, REVOCATION_UNCERTAIN. */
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
