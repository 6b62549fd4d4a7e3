/**
 * Whether and when a request is retried.
 *
 * Source: client-go `rest/with_retry.go`, and the API conventions on which verbs are idempotent.
 */
import type { ApiError } from "../api-error.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

/** A request that failed. */
export interface FailedAttempt {
  readonly error: ApiError;
  /** Whether sending it twice has the same effect as sending it once, as with GET and apply. */
  readonly idempotent: boolean;
  /** Attempts made, 1 or more. */
  readonly attempts: number;
  /** The time since the first attempt began. */
  readonly elapsedMs: number;
  /** The time limit for all attempts together. */
  readonly timeoutMs: number;
  /** A longer `Retry-After` is capped to this. Absent means no cap. */
  readonly maxRetryAfterMs?: number | undefined;
  /** A random number in [0, 1). */
  readonly random: number;
}

/** Further retries are left to the work queue. */
export const maxAttempts = 5;

/** If the server asks for a longer wait, the request fails and the caller decides. */
const maxDelayMs = 10_000;

const backoff = { initialMs: 100, maxMs: 2_000 };

/** Returns the delay before the next attempt, or undefined to give up. */
export function retryDelayMs(failed: FailedAttempt): number | undefined {
  const { error, attempts, elapsedMs, timeoutMs, random, maxRetryAfterMs = Infinity } = failed;
  if (attempts >= maxAttempts || !isRetryable(failed)) return undefined;
  const backoffMs = backoffCeilingMs(backoff, attempts);
  const jitteredMs = backoffMs / 2 + (backoffMs / 2) * random;
  // Add jitter to `Retry-After`, because the server gives all clients the same value.
  const retryAfterMs =
    error.retryAfterMs === undefined ? undefined : Math.min(error.retryAfterMs, maxRetryAfterMs);
  const delayMs = retryAfterMs === undefined ? jitteredMs : retryAfterMs + jitteredMs;
  if (delayMs > maxDelayMs || elapsedMs + delayMs >= timeoutMs) return undefined;
  return delayMs;
}

function isRetryable({ error, idempotent }: FailedAttempt): boolean {
  switch (error.code) {
    // The server rejected it without processing it.
    case "TOO_MANY_REQUESTS":
      return true;
    case "SERVER_ERROR":
      return error.retryAfterMs !== undefined || (idempotent && error.status !== 501);
    case "UNREACHABLE":
      return error.unsent || idempotent;
    default:
      return false;
  }
}
