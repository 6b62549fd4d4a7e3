/**
 * Decides where and when to connect next. A redirect to the leader is followed immediately, but
 * only a few times in a row. During a leader hand-over, attempts follow at short intervals.
 * Otherwise the wait grows exponentially with full jitter, so that sidecars do not all connect in
 * the same second. Source: AWS Architecture Blog, "Exponential Backoff And Jitter".
 */
import { type Refusal, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Random } from "../../../runtime/pure/ports.ts";
import { controlLimits } from "./control-limits.ts";
import { durationToMs } from "../../../runtime/pure/duration-message.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

export interface NextOpening {
  readonly delayMs: number;
  /** The leader's "HOST:PORT", or undefined for the configured address. */
  readonly address: string | undefined;
}

export class Reconnect {
  readonly #random: Random;
  #failures = 0;
  #hops = 0;
  /** The remaining time for attempts at short intervals. */
  #handOverMs = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Records that a stream was attached, and for how long. */
  held(heldMs: number): void {
    this.#hops = 0;
    this.#handOverMs = 0;
    if (heldMs >= controlLimits.steadyAfterMs) this.#failures = 0;
  }

  /**
   * Plans the next attempt after a stream has ended or failed to open.
   * @param wasOpen Whether the stream had received Welcome.
   * @param refusal The operator's refusal, if it sent one.
   */
  next(wasOpen: boolean, refusal: Refusal | undefined): NextOpening {
    const leader = this.#leaderOf(refusal);
    if (leader !== undefined) {
      this.#hops += 1;
      return { delayMs: 0, address: leader };
    }
    this.#hops = 0;
    const stepMs = this.#handOverStepMs(refusal);
    if (stepMs !== undefined) return { delayMs: stepMs, address: undefined };
    this.#failures += 1;
    const leastMs = durationToMs(refusal?.retryAfter) ?? 0;
    return { delayMs: leastMs + this.#jitterMs(wasOpen, refusal), address: undefined };
  }

  /**
   * The delay during a hand-over, which starts when an operator shuts down gracefully without
   * asking for a delay. A new leader is elected within seconds. Until then, operators know no
   * leader or still name the old one.
   * @returns undefined if no hand-over is in progress.
   */
  #handOverStepMs(refusal: Refusal | undefined): number | undefined {
    const { handOverMs, handOverStepMs } = controlLimits;
    const leastMs = durationToMs(refusal?.retryAfter);
    if (refusal?.code === RefusalCode.STOPPING) {
      this.#handOverMs = leastMs === undefined ? handOverMs : 0;
      return leastMs === undefined ? this.#random.next() * handOverStepMs : undefined;
    }
    const goesOn = refusal === undefined || refusal.code === RefusalCode.NOT_LEADER;
    if (!goesOn || this.#handOverMs <= 0) return undefined;
    const stepMs = (leastMs ?? handOverStepMs / 2) + (this.#random.next() * handOverStepMs) / 2;
    this.#handOverMs -= stepMs;
    return stepMs;
  }

  #leaderOf(refusal: Refusal | undefined): string | undefined {
    const address = refusal?.leaderAddress ?? "";
    const isHop = refusal?.code === RefusalCode.NOT_LEADER && address !== "";
    return isHop && this.#hops < controlLimits.leaderHops ? address : undefined;
  }

  #jitterMs(wasOpen: boolean, refusal: Refusal | undefined): number {
    const { backoffInitialMs: initialMs, backoffMaxMs: maxMs, reconnectJitterMs } = controlLimits;
    const backoffMs = backoffCeilingMs({ initialMs, maxMs }, this.#failures + 1);
    const spread = wasOpen || refusal?.retryAfter !== undefined;
    const boundMs = spread ? Math.max(backoffMs, reconnectJitterMs) : backoffMs;
    // Otherwise two sidecars with the same pod identity would replace each other in a tight loop.
    const replaced = refusal?.code === RefusalCode.REPLACED ? reconnectJitterMs : 0;
    return replaced + this.#random.next() * boundMs;
  }
}
