import { controlLimits } from "./control-limits.ts";

/**
 * Decides when to send a fresh token on a stream. The kubelet replaces the token when a fifth of
 * its lifetime is left. From then on, the file is polled until it holds a new one.
 */
export class TokenRenewal {
  #leftMs: number;
  #dueMs: number;
  #again = false;

  /** @param remainingMs The token's remaining lifetime, or Infinity if it does not expire. */
  constructor(leftMs: number, nowMs: number) {
    this.#leftMs = leftMs;
    this.#dueMs = dueOf(leftMs, nowMs);
  }

  nextDeadlineMs(): number {
    return this.#dueMs;
  }

  /** Whether the last token must be sent again, because the operator could not review it. */
  get again(): boolean {
    return this.#again;
  }

  /** @returns whether to read the token file now. If so, the next read is scheduled. */
  take(nowMs: number): boolean {
    if (nowMs < this.#dueMs) return false;
    this.#dueMs = nowMs + controlLimits.tokenRetryMs;
    return true;
  }

  /**
   * Records that a fresh token was sent.
   * @param remainingMs If undefined, the lifetime of the previous token is assumed.
   */
  shown(leftMs: number | undefined, nowMs: number): void {
    this.#leftMs = leftMs ?? this.#leftMs;
    this.#again = false;
    this.#dueMs = Math.max(dueOf(this.#leftMs, nowMs), nowMs + controlLimits.tokenRetryMs);
  }

  /**
   * Records that the operator could not review the token.
   * @param retryAfterMs The minimum wait before it is sent again.
   */
  notReviewed(retryAfterMs: number, nowMs: number): void {
    this.#again = true;
    this.#dueMs = nowMs + Math.max(retryAfterMs, controlLimits.tokenRetryMs);
  }
}

function dueOf(leftMs: number, nowMs: number): number {
  return nowMs + leftMs * (1 - controlLimits.tokenPartLeft);
}
