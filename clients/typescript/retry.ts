import { setTimeout as sleep } from "node:timers/promises";
import { backoffCeilingMs } from "../../runtime/pure/backoff.ts";

const backoff = { initialMs: 50, maxMs: 2_000 } as const;

/** Waits between attempts, with exponential backoff and full jitter. */
export class Retry {
  readonly #signal: AbortSignal;
  readonly #keepsProcessAlive: boolean;
  #failures = 0;

  /** @param signal ends every wait. */
  constructor(signal: AbortSignal, keepsProcessAlive = true) {
    this.#signal = signal;
    this.#keepsProcessAlive = keepsProcessAlive;
  }

  /** Call this after a success. */
  reset(): void {
    this.#failures = 0;
  }

  /**
   * Waits for a random part of a ceiling that doubles from 50 ms to 2 s, but at least `atLeastMs`.
   * Never rejects, and returns at once if the signal has aborted.
   */
  async wait(atLeastMs = 0): Promise<void> {
    this.#failures += 1;
    // Many programs lose one sidecar together. Jitter keeps them from reconnecting together.
    const delayMs = Math.max(atLeastMs, Math.random() * backoffCeilingMs(backoff, this.#failures));
    await pause(delayMs, this.#signal, this.#keepsProcessAlive);
  }
}

/** Sleeps, or returns early when the signal aborts. Never rejects. */
export async function pause(delayMs: number, signal: AbortSignal, ref = true): Promise<void> {
  try {
    await sleep(delayMs, undefined, { signal, ref });
  } catch {
    // Aborted. The caller checks its signal.
  }
}
