/**
 * Decides where and when to connect next. A redirect to the leader is followed immediately, but
 * only a few times in a row. While another operator takes over, attempts follow at short intervals.
 * Otherwise the wait grows exponentially with full jitter, so that sidecars do not all connect in
 * the same second. Source: AWS Architecture Blog, "Exponential Backoff And Jitter".
 *
 * When a stable stream breaks, the leader's Kubernetes node may have failed. Every attempt then
 * fails until its lease has expired, and half of them fail until the Service has dropped its pod,
 * which takes 50 s. A backoff would have grown to half a minute by then.
 */
import { type Refusal, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Random } from "../../../runtime/pure/ports.ts";
import { controlLimits } from "./control-limits.ts";
import { durationToMs } from "../../../runtime/pure/duration-message.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

export interface NextAttempt {
  readonly delayMs: number;
  /** The leader's "HOST:PORT", or undefined for the configured address. */
  readonly address: string | undefined;
}

export class Reconnect {
  readonly #random: Random;
  #failures = 0;
  #redirects = 0;
  /** The remaining time for attempts at short intervals. */
  #handOverLeftMs = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Records that a stream was attached, and for how long. */
  streamLasted(lastedMs: number): void {
    this.#redirects = 0;
    const wasSteady = lastedMs >= controlLimits.steadyAfterMs;
    this.#handOverLeftMs = wasSteady ? controlLimits.failoverMs : 0;
    if (wasSteady) this.#failures = 0;
  }

  /**
   * Plans the next attempt after a stream has ended or failed to open.
   * @param wasOpen Whether the stream had received Welcome.
   * @param refusal The operator's refusal, if it sent one.
   */
  next(wasOpen: boolean, refusal: Refusal | undefined): NextAttempt {
    const leader = this.#leaderOf(refusal);
    if (leader !== undefined) {
      this.#redirects += 1;
      return { delayMs: 0, address: leader };
    }
    this.#redirects = 0;
    const stepMs = this.#handOverStepMs(wasOpen, refusal);
    if (stepMs !== undefined) return { delayMs: stepMs, address: undefined };
    this.#failures += 1;
    const minDelayMs = durationToMs(refusal?.retryAfter) ?? 0;
    return { delayMs: minDelayMs + this.#jitterMs(wasOpen, refusal), address: undefined };
  }

  /**
   * The delay during a hand-over, which starts when an operator shuts down gracefully without
   * asking for a delay. A new leader is elected within seconds. Until then, operators know no
   * leader or still name the old one. After a lost stream it starts with the second attempt, so
   * that the first one spreads the sidecars.
   * @returns undefined if no hand-over is in progress.
   */
  #handOverStepMs(wasOpen: boolean, refusal: Refusal | undefined): number | undefined {
    const { handOverMs, handOverStepMs } = controlLimits;
    const minDelayMs = durationToMs(refusal?.retryAfter);
    if (refusal?.code === RefusalCode.STOPPING) {
      this.#handOverLeftMs = minDelayMs === undefined ? handOverMs : 0;
      return minDelayMs === undefined ? this.#random.next() * handOverStepMs : undefined;
    }
    const continues = refusal === undefined || refusal.code === RefusalCode.NOT_LEADER;
    if (wasOpen || !continues || this.#handOverLeftMs <= 0) return undefined;
    const stepMs = (minDelayMs ?? handOverStepMs / 2) + (this.#random.next() * handOverStepMs) / 2;
    this.#handOverLeftMs -= stepMs;
    return stepMs;
  }

  #leaderOf(refusal: Refusal | undefined): string | undefined {
    const address = refusal?.leaderAddress ?? "";
    const isRedirect = refusal?.code === RefusalCode.NOT_LEADER && address !== "";
    return isRedirect && this.#redirects < controlLimits.maxRedirects ? address : undefined;
  }

  #jitterMs(wasOpen: boolean, refusal: Refusal | undefined): number {
    const { backoffInitialMs: initialMs, backoffMaxMs: maxMs, reconnectJitterMs } = controlLimits;
    const backoffMs = backoffCeilingMs({ initialMs, maxMs }, this.#failures + 1);
    const spread = wasOpen || refusal?.retryAfter !== undefined;
    const maxJitterMs = spread ? Math.max(backoffMs, reconnectJitterMs) : backoffMs;
    // Otherwise two sidecars with the same pod identity would replace each other in a tight loop.
    const replaced = refusal?.code === RefusalCode.REPLACED ? reconnectJitterMs : 0;
    return replaced + this.#random.next() * maxJitterMs;
  }
}
