import { controlLimits } from "./control-limits.ts";

/**
 * Decides when to send a fresh token on a stream. The kubelet replaces the token when a fifth of
 * its lifetime is left. From then on, the file is polled until it holds a new one.
 */
export class TokenRenewal {
  #remainingMs: number;
  #dueMs: number;
  #resend = false;

  /** @param remainingMs The token's remaining lifetime, or Infinity if it does not expire. */
  constructor(remainingMs: number, nowMs: number) {
    this.#remainingMs = remainingMs;
    this.#dueMs = dueOf(remainingMs, nowMs);
  }

  nextDeadlineMs(): number {
    return this.#dueMs;
  }

  /** Whether the last token must be sent again, because the operator could not review it. */
  get resend(): boolean {
    return this.#resend;
  }

  /** @returns whether to read the token file now. If so, the next read is scheduled. */
  takeDue(nowMs: number): boolean {
    if (nowMs < this.#dueMs) return false;
    this.#dueMs = nowMs + controlLimits.tokenRetryMs;
    return true;
  }

  /**
   * Records that a fresh token was sent.
   * @param remainingMs If undefined, the lifetime of the previous token is assumed.
   */
  sent(remainingMs: number | undefined, nowMs: number): void {
    this.#remainingMs = remainingMs ?? this.#remainingMs;
    this.#resend = false;
    this.#dueMs = Math.max(dueOf(this.#remainingMs, nowMs), nowMs + controlLimits.tokenRetryMs);
  }

  /**
   * Records that the operator could not review the token.
   * @param retryAfterMs The minimum wait before it is sent again.
   */
  notReviewed(retryAfterMs: number, nowMs: number): void {
    this.#resend = true;
    this.#dueMs = nowMs + Math.max(retryAfterMs, controlLimits.tokenRetryMs);
  }
}

function dueOf(remainingMs: number, nowMs: number): number {
  return nowMs + remainingMs * (1 - controlLimits.tokenRenewFraction);
}
