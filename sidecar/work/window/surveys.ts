/** Decides when the table is surveyed. window.ts explains it. */

const poll = { busyMs: 100, idleMs: 1_000, idleAfterMs: 60_000 } as const;

/**
 * After a survey comes a rest that is `factor` times as long. It has a limit, because a survey that
 * has only waited for the database cannot be told from one that has kept it busy.
 */
const rest = { factor: 4, maxMs: 1_000 } as const;

/** The next multiple of a period. The Demands of a pod meet at these, and share one statement. */
export function nextMultipleMs(periodMs: number, nowMs: number): number {
  return (Math.floor(nowMs / periodMs) + 1) * periodMs;
}

export class Surveys {
  /** Undefined while none runs. */
  #startedAtMs: number | undefined;
  #restUntilMs = 0;
  #pollAtMs = 0;
  #busyAtMs: number;
  #isAsked = false;

  constructor(nowMs: number) {
    this.#busyAtMs = nowMs;
  }

  /** Lets the next survey follow the rest, without waiting for the poll. */
  ask(): void {
    this.#isAsked = true;
  }

  /** @param wantsPage the lanes have room for their next page. */
  dueAtMs(wantsPage: boolean): number {
    if (this.#startedAtMs !== undefined) return Infinity;
    return Math.max(this.#restUntilMs, this.#isAsked || wantsPage ? 0 : this.#pollAtMs);
  }

  started(nowMs: number): void {
    this.#startedAtMs = nowMs;
    this.#isAsked = false;
  }

  ended(hasFoundRows: boolean, nowMs: number): void {
    const tookMs = nowMs - (this.#startedAtMs ?? nowMs);
    this.#restUntilMs = nowMs + Math.min(rest.maxMs, rest.factor * tookMs);
    this.#startedAtMs = undefined;
    if (hasFoundRows) this.busy(nowMs);
    const isIdle = nowMs - this.#busyAtMs >= poll.idleAfterMs;
    this.#pollAtMs = nextMultipleMs(isIdle ? poll.idleMs : poll.busyMs, nowMs);
  }

  /** The Demand has had work. */
  busy(nowMs: number): void {
    this.#busyAtMs = nowMs;
  }
}
