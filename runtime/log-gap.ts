import type { Clock } from "./pure/ports.ts";

/** The minimum interval between two log lines with the same key. */
const logGapMs = 60_000;
/** With more keys than this, all are forgotten and may be logged again. */
const maxThings = 1_000;

/** Keeps a repeating error from flooding the log. Metrics still count every occurrence. */
export class LogGap {
  readonly #clock: Clock;
  readonly #loggedAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @returns whether a line with this key may be logged now. If so, the key is muted for a minute.
   */
  take(what: string): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#loggedAtMs.get(what) ?? -Infinity) < logGapMs) return false;
    // Keys such as network interface names come and go, so the map needs a limit.
    if (this.#loggedAtMs.size >= maxThings) this.#loggedAtMs.clear();
    this.#loggedAtMs.set(what, nowMs);
    return true;
  }
}
