/** How long items waited and attempts ran. The engine collects samples, and its host takes them. */

/** Samples since they were last taken. */
export interface ItemTimes {
  /**
   * From when an item became ready until it was first granted to a provider, ms. The delay that
   * the producer asked for and the backoff between attempts are not waiting time.
   */
  readonly waitedMs: number[];
  /**
   * From when a worker started an attempt until the attempt ended, in whatever way, ms. Both
   * moments are those at which the queue heard of it.
   */
  readonly ranMs: number[];
}
