/** Waiting between tries: exponential, full jitter, capped; cut short by a signal. */
import { setTimeout as sleep } from "node:timers/promises";
import { backoffCeilingMs } from "../../runtime/pure/backoff.ts";

const backoff = { initialMs: 50, maxMs: 2_000 } as const;

/** Delays of one series of tries. */
export class Retry {
  readonly #signal: AbortSignal;
  #failures = 0;

  /** @param signal ends every wait. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** The series went well: the next delay is short again. */
  reset(): void {
    this.#failures = 0;
  }

  /**
   * Waits before the next try: a random part of 50 ms, doubled with each failure up to 2 s, at
   * least `atLeastMs`.
   * Never rejects; returns at once when the signal has aborted.
   */
  async wait(atLeastMs = 0): Promise<void> {
    this.#failures += 1;
    // Many programs lose one sidecar at once: without jitter they come back at once too.
    const delayMs = Math.max(atLeastMs, Math.random() * backoffCeilingMs(backoff, this.#failures));
    await pause(delayMs, this.#signal);
  }
}

/** Sleeps, or returns early when the signal aborts. Never rejects. */
export async function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  try {
    await sleep(delayMs, undefined, { signal });
  } catch {
    // Aborted: the caller looks at its signal.
  }
}
