/**
 * Decides how many due schedules a scan wakes. Each takes two loads and four writes until its run
 * is done. If thousands became ready at once, other tenants would wait for seconds behind their
 * pages. So the next few are woken when the runs of the last are written, or the window is idle.
 */

const batchSchedules = 100;

/** A window that is busy with other jobs wakes the next after this time. */
const maxPauseMs = 200;

export class DueSchedules {
  /** Whether the last scan has left some. */
  #hasMore = false;
  #pausedUntilMs = -Infinity;

  /** Whether the next scan should not wait for a poll. */
  wantsScan(nowMs: number): boolean {
    return this.#hasMore && nowMs >= this.#pausedUntilMs;
  }

  /** @returns how many the scan at this time may wake. */
  take(nowMs: number): number {
    if (nowMs < this.#pausedUntilMs) return 0;
    this.#hasMore = false;
    return batchSchedules;
  }

  /** @param allowed what `take` has returned for that scan. */
  scanned(allowed: number, hasMore: boolean, nowMs: number): void {
    this.#hasMore = hasMore;
    if (hasMore && allowed > 0) this.#pausedUntilMs = nowMs + maxPauseMs;
  }

  endPause(): void {
    this.#pausedUntilMs = -Infinity;
  }
}
