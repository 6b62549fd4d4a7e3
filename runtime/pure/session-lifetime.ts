/**
 * How long sessions last, in a table and in a shared tier.
 *
 * A session has two limits. Its *expiry* is its TTL after its last write or touch. Its *hard
 * expiry* is its maximum age after its creation, and caps the expiry. The bar of a revoked session
 * lasts until its hard expiry.
 *
 * A maximum age that nobody has chosen yields to the program: a write or a touch with a longer TTL
 * moves the hard expiry to the end of that TTL. A maximum age of the manifest, of the manager or of
 * the session itself never yields.
 */

/** The timeouts of the sessions of a table or a tier. */
export interface SessionLifetime {
  /** The idle timeout: the session expires after this time unless it is touched. */
  readonly ttlMs: number;
  /** The absolute timeout, or maximum age. */
  readonly maxAgeMs: number;
  /** Whether nobody has chosen `maxAgeMs`, so that it yields to a longer TTL. @default false */
  readonly maxAgeYields?: boolean | undefined;
  /** Whether a key that a Redis client writes without a TTL has no idle timeout. @default false */
  readonly hasPersistentKeys?: boolean | undefined;
}

/** The absolute timeout of a tier that has none: 100 years, the longest duration of the API. */
export const noAbsoluteTimeoutMs = 100 * 365 * 24 * 3_600_000;

export const defaultLifetime: SessionLifetime = {
  ttlMs: 30 * 60_000,
  maxAgeMs: 24 * 60 * 60_000,
  maxAgeYields: true,
};

/** The settings of a tier that decide its timeouts. */
interface LifetimeSettings {
  readonly ttl: { readonly idleMs?: number | undefined; readonly absoluteMs?: number | undefined };
  readonly redis?: object | undefined;
}

/** Fills in the timeouts that a tier, or the manager of a table, does not set. */
export function lifetimeOf({
  ttl: { idleMs, absoluteMs },
  redis,
}: LifetimeSettings): SessionLifetime {
  const ttlMs = idleMs ?? defaultLifetime.ttlMs;
  if (redis === undefined) {
    const maxAgeMs = absoluteMs ?? Math.max(ttlMs, defaultLifetime.maxAgeMs);
    return { ttlMs, maxAgeMs, maxAgeYields: absoluteMs === undefined };
  }
  // Clients of Redis choose their own lifetimes: Django asks for 14 days.
  const maxAgeMs = absoluteMs ?? noAbsoluteTimeoutMs;
  return { ttlMs, maxAgeMs, hasPersistentKeys: idleMs === undefined };
}

/** A TTL above this moves the hard expiry of a session that has no maximum age of its own. */
export function yieldsAboveMs({ maxAgeMs, maxAgeYields }: SessionLifetime): number {
  return maxAgeYields === true ? maxAgeMs : Infinity;
}
