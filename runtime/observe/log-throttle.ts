import type { Clock } from "../pure/ports.ts";

/** The minimum interval between two log lines with the same key. */
const intervalMs = 60_000;
/** With more keys than this, all are forgotten and may be logged again. */
const maxKeys = 1_000;

/** Keeps a repeating error from flooding the log. Metrics still count every occurrence. */
export class LogThrottle {
  readonly #clock: Clock;
  readonly #loggedAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @returns whether a line with this key may be logged now. If so, the key is muted for a minute.
   */
  shouldLog(key: string): boolean {
    const nowMs = this.#clock.nowMs();
    if (nowMs - (this.#loggedAtMs.get(key) ?? -Infinity) < intervalMs) return false;
    // Keys such as network interface names come and go, so the map needs a limit.
    if (this.#loggedAtMs.size >= maxKeys) this.#loggedAtMs.clear();
    this.#loggedAtMs.set(key, nowMs);
    return true;
  }
}
