/** A rate limit. */
export interface Rate {
  /** The sustained rate. Above 0. */
  readonly perSecond: number;
  /** The capacity of the bucket, 1 or more. */
  readonly burst: number;
}

/** A token that may be used after `waitMs`, or a refusal. */
export type Reservation =
  | { readonly ok: true; readonly waitMs: number }
  | { readonly ok: false; readonly retryAfterMs: number };

/**
 * A token bucket, implemented as the generic cell rate algorithm (GCRA, ITU-T I.371). Its only
 * state is the time at which all granted tokens would have been used at the sustained rate. Tokens
 * are granted in order.
 */
export class TokenBucket {
  readonly #intervalMs: number;
  readonly #toleranceMs: number;
  #usedUpToMs = -Infinity;

  constructor({ perSecond, burst }: Rate) {
    this.#intervalMs = 1_000 / perSecond;
    this.#toleranceMs = (burst - 1) * this.#intervalMs;
  }

  /** The time until a token is available, or 0 if one is available now. Takes no token. */
  waitMs(nowMs: number): number {
    return Math.max(0, this.#usedUpToMs - this.#toleranceMs - nowMs);
  }

  /**
   * Reserves a token.
   * @param maxWaitMs if the token would be available later than this, none is taken.
   */
  take(nowMs: number, maxWaitMs = 0): Reservation {
    const waitMs = this.waitMs(nowMs);
    if (waitMs > maxWaitMs) return { ok: false, retryAfterMs: waitMs - maxWaitMs };
    this.#usedUpToMs = Math.max(this.#usedUpToMs, nowMs) + this.#intervalMs;
    return { ok: true, waitMs };
  }
}
