import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { type SessionLifetime, yieldsAboveMs } from "../../../runtime/pure/session-lifetime.ts";
import { TableError } from "./table-limits.ts";

/** The timeouts of one write. */
export interface WriteLifetime extends Pick<SessionLifetime, "ttlMs" | "maxAgeMs"> {
  /** An existing session keeps its TTL, and `ttlMs` only applies to a new one. */
  readonly keepsTtl: boolean;
  /** An existing session keeps its hard expiry, and `maxAgeMs` only applies to a new one. */
  readonly keepsHardExpiry: boolean;
  /** Whether the program has given `maxAgeMs`, which then never yields. @default false */
  readonly hasOwnMaxAge?: boolean;
  /** A longer TTL moves the hard expiry. @default none does */
  readonly yieldsAboveMs?: number;
}

/**
 * Completes the timeouts of a write. For an absent timeout, an existing session keeps its own, and
 * a new one gets the table's.
 * @param lifetime The table's timeouts.
 * @throws {TableError} `OUT_OF_BOUNDS` if `maxAgeMs` exceeds one that was chosen for the table.
 */
export function resolveLifetime(
  { ttlMs, maxAgeMs, renew }: Partial<SessionLifetime> & { readonly renew?: boolean },
  lifetime: SessionLifetime,
): WriteLifetime {
  if (maxAgeMs !== undefined && maxAgeMs > lifetime.maxAgeMs && lifetime.maxAgeYields !== true) {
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
    hasOwnMaxAge: maxAgeMs !== undefined,
    yieldsAboveMs: yieldsAboveMs(lifetime),
  };
}
