/**
 * How long items waited and attempts ran. The engine collects these samples until the host takes
 * them.
 */
export interface ItemTimes {
  /**
   * The time from becoming ready to the first grant. The producer's delay and the backoff between
   * attempts are not included.
   */
  readonly waitedMs: number[];
  /**
   * The time from the start of an attempt to its end, however it ended. Both are measured when the
   * queue learns of them.
   */
  readonly ranMs: number[];
}
