/** Decides when the database is scanned. window.ts explains it. */
import { Hints } from "./hints.ts";

const poll = { busyMs: 100, idleMs: 1_000, idleAfterMs: 60_000 } as const;

/**
 * After a scan or a poll comes a rest of `factor` times its length beyond `freeMs`. It has a
 * limit, because one that has met a pause of the database cannot be told from one that has kept it
 * busy.
 */
const rest = { freeMs: 10, factor: 4, maxMs: 1_000 } as const;

export function restAfterMs(tookMs: number): number {
  return Math.min(rest.maxMs, rest.factor * Math.max(0, tookMs - rest.freeMs));
}

/** The next multiple of a period. The Demands of a pod meet at these, and share one statement. */
export function nextMultipleMs(periodMs: number, nowMs: number): number {
  return (Math.floor(nowMs / periodMs) + 1) * periodMs;
}

export class Scans {
  readonly #hints = new Hints();
  /** Undefined while none runs. */
  #startedAtMs: number | undefined;
  #restUntilMs = 0;
  #pollAtMs = 0;
  #busyAtMs: number;
  #isAsked = false;
  /** When the last scan began that was asked for. */
  #askedAtMs = -Infinity;
  /** The next periodic scan runs only when a poll has ended. */
  #needsPoll = false;

  constructor(nowMs: number) {
    this.#busyAtMs = nowMs;
  }

  /** Lets the next scan follow the rest, without waiting for the poll. */
  ask(): void {
    this.#isAsked = true;
  }

  /** A program is about to commit a row. */
  expect(nowMs: number): void {
    this.busy(nowMs);
    this.#hints.expect(nowMs);
  }

  /** The window has gained this many rows of its lanes. */
  loaded(rows: number): void {
    this.#hints.loaded(rows);
  }

  /** @param wantsPage the lanes have room for their next page. */
  dueAtMs(wantsPage: boolean): number {
    if (this.#startedAtMs !== undefined) return Infinity;
    const pollAtMs = this.#needsPoll ? Infinity : this.#pollAtMs;
    const wantedAtMs = this.#isAsked || wantsPage ? 0 : Math.min(pollAtMs, this.#hints.dueAtMs);
    return Math.max(this.#restUntilMs, wantedAtMs);
  }

  /** @returns the period of the poll that must run now, if one must. */
  pollPeriodMs(nowMs: number): number | undefined {
    return this.#needsPoll ? this.#periodMs(nowMs) : undefined;
  }

  /**
   * A poll just after an add at a sidecar sees the rows that are on their way, so the next decides.
   */
  polled(nowMs: number): void {
    if (nowMs - this.#askedAtMs >= poll.busyMs) this.#needsPoll = false;
  }

  started(nowMs: number): void {
    this.#startedAtMs = nowMs;
    this.#hints.scanStarted(nowMs);
    if (this.#isAsked) this.#askedAtMs = nowMs;
    this.#isAsked = false;
  }

  /** @param result is undefined if it has failed. */
  ended(result: { lanes: readonly unknown[]; tookMs?: number } | undefined, nowMs: number): void {
    const tookMs = result?.tookMs ?? nowMs - (this.#startedAtMs ?? nowMs);
    this.#restUntilMs = nowMs + restAfterMs(tookMs);
    this.#startedAtMs = undefined;
    if (result?.lanes.length) this.busy(nowMs);
    this.#pollAtMs = nextMultipleMs(this.#periodMs(nowMs), nowMs);
    this.#needsPoll = result !== undefined;
  }

  /** The Demand has had work. */
  busy(nowMs: number): void {
    this.#busyAtMs = nowMs;
  }

  #periodMs(nowMs: number): number {
    return nowMs - this.#busyAtMs >= poll.idleAfterMs ? poll.idleMs : poll.busyMs;
  }
}
