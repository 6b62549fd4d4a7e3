/**
 * The counters of one job have 32 bits in messages and records, but a job can be released or paused
 * any number of times. So counts saturate, and delivery and generation numbers wrap around, far
 * below the limit at which pods reject a record.
 */
const maxCount = 2 ** 30;

export function clampCount(count: number): number {
  return Math.min(count, maxCount);
}

/** For the number of a delivery or a generation, which only has to differ from the recent ones. */
export function wrapNumber(number: number): number {
  return number > maxCount ? ((number - 1) % maxCount) + 1 : number;
}

/** A job is dead after this many failures in one run, whatever progress it has made. */
export const maxFailures = 1_000;
