/**
 * Decides when to request a certificate: immediately if there is none, at the time that the
 * operator set (a third of its lifetime), and whenever the operator asks. Only one request is in
 * flight. A refused or unanswered request is retried only after a delay, because each one costs the
 * operator a signature.
 */
import { controlLimits } from "./control-limits.ts";

type Renewal =
  /** Nothing to do before `dueMs`. */
  | { readonly type: "idle"; readonly dueMs: number }
  /** A request is in flight. It is repeated if there is no response by `untilMs`. */
  | { readonly type: "requested"; readonly untilMs: number };

export class CertificateRenewal {
  #state: Renewal;

  /** @param dueMs When to renew the current certificate, or -Infinity if there is none. */
  constructor(dueMs: number) {
    this.#state = { type: "idle", dueMs };
  }

  /** When the next request is due. It can only be sent while a stream is attached. */
  nextDeadlineMs(): number {
    return this.#state.type === "idle" ? this.#state.dueMs : this.#state.untilMs;
  }

  /** @returns whether to make a request now. */
  takeDue(nowMs: number): boolean {
    if (nowMs < this.nextDeadlineMs()) return false;
    this.#state = { type: "requested", untilMs: nowMs + controlLimits.certificateTimeoutMs };
    return true;
  }

  /** Records that a new certificate is in use. */
  renewed(renewAfterMs: number, nowMs: number): void {
    this.#state = { type: "idle", dueMs: nowMs + renewAfterMs };
  }

  /** The request was refused, or its certificate cannot be used. */
  failed(retryAfterMs: number, nowMs: number): void {
    const waitMs = Math.max(retryAfterMs, controlLimits.certificateRetryMs);
    this.#state = { type: "idle", dueMs: nowMs + waitMs };
  }

  /** Makes a request due immediately. */
  wanted(nowMs: number): void {
    this.#state = { type: "idle", dueMs: nowMs };
  }

  /** A request in flight is lost with its stream, so it becomes due again. */
  streamLost(nowMs: number): void {
    if (this.#state.type === "requested") this.wanted(nowMs);
  }
}
