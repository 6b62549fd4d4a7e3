import type { Random } from "./ports.ts";

/** The parameters of an exponential backoff. */
export interface Backoff {
  readonly initialMs: number;
  readonly maxMs: number;
  /** Growth from one failure to the next. @default 2 */
  readonly factor?: number;
}

/**
 * The maximum delay before the next attempt: min(maxMs, initialMs × factor^(failures − 1)). Callers
 * wait for a random part of it, so that clients that failed together do not retry together. Source:
 * M. Brooker, "Exponential Backoff And Jitter", AWS Architecture Blog, 2015.
 * @param failures consecutive failures, 1 or more.
 */
export function backoffCeilingMs(
  { initialMs, maxMs, factor = 2 }: Backoff,
  failures: number,
): number {
  return Math.min(maxMs, initialMs * factor ** (failures - 1));
}

/** Exponential backoff with equal jitter. */
export class JitteredBackoff {
  readonly #options: Backoff;
  readonly #random: Random;
  #failures = 0;

  constructor(options: Backoff, random: Random) {
    this.#options = options;
    this.#random = random;
  }

  /** Counts a failure. @returns a delay between half and all of the current maximum. */
  nextMs(): number {
    this.#failures += 1;
    const ceilingMs = backoffCeilingMs(this.#options, this.#failures);
    return ceilingMs / 2 + (ceilingMs / 2) * this.#random.next();
  }

  /** Call this after a success. */
  reset(): void {
    this.#failures = 0;
  }
}
