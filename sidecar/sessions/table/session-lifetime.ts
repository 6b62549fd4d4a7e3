import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { TableError } from "./table-limits.ts";

/** The two timeouts of a session. */
export interface SessionLifetime {
  /** The idle timeout: the session expires after this time unless it is touched. */
  readonly ttlMs: number;
  /** The absolute timeout, which no touch extends. */
  readonly maxAgeMs: number;
}

/** The timeouts of one write. */
export interface WriteLifetime extends SessionLifetime {
  /** An existing session keeps its TTL, and `ttlMs` only applies to a new one. */
  readonly keepsTtl: boolean;
  /** An existing session keeps its hard expiry, and `maxAgeMs` only applies to a new one. */
  readonly keepsHardExpiry: boolean;
}

export const defaultLifetime: SessionLifetime = { ttlMs: 30 * 60_000, maxAgeMs: 24 * 60 * 60_000 };

/**
 * Completes the timeouts of a write. For an absent timeout, an existing session keeps its own, and
 * a new one gets the table's.
 * @param lifetime The table's timeouts.
 * @throws {TableError} `OUT_OF_BOUNDS` if `maxAgeMs` exceeds the table's.
 */
export function resolveLifetime(
  { ttlMs, maxAgeMs, renew }: Partial<SessionLifetime> & { readonly renew?: boolean },
  lifetime: SessionLifetime,
): WriteLifetime {
  if (maxAgeMs !== undefined && maxAgeMs > lifetime.maxAgeMs) {
    throw new TableError(
      "OUT_OF_BOUNDS",
      `maxAge is ${formatDurationMs(maxAgeMs)}, but sessions of this table may last at most ` +
        `${formatDurationMs(lifetime.maxAgeMs)}. Use less`,
    );
  }
  return {
    ttlMs: ttlMs ?? lifetime.ttlMs,
    maxAgeMs: maxAgeMs ?? lifetime.maxAgeMs,
    keepsTtl: ttlMs === undefined,
    keepsHardExpiry: maxAgeMs === undefined && renew !== true,
  };
}
