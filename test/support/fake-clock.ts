import { ManualClock } from "../../runtime/manual-clock.ts";

/** Time that passes only when a test says so. */
export class FakeClock extends ManualClock {
  /**
   * Lets time pass.
   * @param ms 0 or more.
   * @returns the new time, ms.
   */
  advance(ms: number): number {
    return this.advanceTo(this.nowMs() + ms);
  }
}
