/**
 * Decides which writes of the Redis listener a front answers from its table.
 *
 * **The problem.** Many frameworks renew or save a session in every request, also in one that only
 * reads it. Each such write would be replicated, and would invalidate the session at other pods.
 *
 * **The rule.** A SET or an EXPIRE is *redundant* if the cache entry has its value and its TTL, and
 * if it would add little to the key's life. It is acknowledged, and not sent. So the key may expire
 * early, by less than a tenth of its TTL and less than 5 minutes. That does not add up, because the
 * gain is measured from the stored expiry. Keys with a short TTL may be locks, and stay exact.
 *
 * **Why it is linearizable.** A cache hit is a read that takes effect at one moment. A write of the
 * same value at that moment changes nothing that a later read could see. A sign-out or a revocation
 * that has returned has invalidated the entry, so a late save goes to the primary, which knows the
 * bars. Every new expiry invalidates too (primary.ts).
 *
 * **Precision.** An entry underestimates the remaining life by 2.5 % of its age, in case its clock
 * is slow. So the limits above hold, but a key that the SDK has touched beyond its TTL may outlive
 * a redundant write by that much. The table rounds a TTL up (`packTtl`), and a write whose TTL is
 * not round is always sent.
 */
import type { SessionResult } from "./messages.ts";
import type { Operation } from "./operations.ts";
import { isWorthTouching } from "./plan-call.ts";

/** The lifetime of a key, as a response or a cache entry has it. */
export type KeyLifetime = Pick<SessionResult, "expiresInMs" | "hardExpiresInMs" | "ownTtlMs">;

/** A cache entry whose lease lasts. */
export interface CachedKey extends KeyLifetime {
  readonly value: { equals(other: Uint8Array): boolean };
  readonly isHash: boolean;
}

const minTtlMs = 600_000;
const maxGainMs = 300_000;

/** Whether an operation need not be sent. Its outcome is then 1. */
export function isRedundant(operation: Operation, cached: CachedKey): boolean {
  const { ttlMs = 0 } = operation;
  if (ttlMs < minTtlMs || ttlMs !== cached.ownTtlMs) return false;
  const gainMs = Math.min(ttlMs, cached.hardExpiresInMs) - cached.expiresInMs;
  // A write that shortens the life is always sent. One millisecond covers rounding.
  const isSmall = gainMs > -1 && gainMs < maxGainMs && !isWorthTouching(cached.expiresInMs, gainMs);
  return isSmall && isPlain(operation) && keepsValue(operation, cached);
}

/** Whether an operation has no condition, and returns no value. */
function isPlain({ conditions = [], ifVersion, returnsString = false }: Operation): boolean {
  return conditions.length === 0 && ifVersion === undefined && !returnsString;
}

function keepsValue({ type, value }: Operation, cached: CachedKey): boolean {
  if (type === "expire") return true;
  return type === "set" && value !== undefined && !cached.isHash && cached.value.equals(value);
}
