/** The drivers of all interfaces implement these calls. driver.py has the same ones. */

/** Each gets a number of items, and returns how many it has handled. */
export type Driver = Partial<Record<Command, (count: number) => Promise<number>>>;

export type Command =
  /** These add 1,000 jobs with each call. */
  | "add"
  | "addIdempotent"
  | "addUnique"
  | "addCostly"
  | "addSchedules"
  | "addSingly"
  /** It adds jobs, and rejects them all. */
  | "addDead"
  | "addAndDrain"
  /** A parent adds the children, waits for them, and reads their results. */
  | "batch"
  | "configure"
  | "unconfigure"
  | "list"
  | "redrive"
  | "erase"
  | "clear";

export const queue = "queue-0";
export const tenant = "acme";
export const slots = 64;
export const pageJobs = 1_000;
export const request = { text: "a".repeat(117) };
export const cron = "0 3 1 1 *";

/** As many as a stream of the SDK has. */
const pendingCalls = 32;

/** Makes one call for each item, several at once. */
export async function singly(count: number, call: (index: number) => Promise<unknown>) {
  let next = 0;
  const repeat = async () => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: pendingCalls }, repeat));
  return count;
}

/** Makes one call for each page of items, one after the other. */
export async function inPages(count: number, call: (indexes: number[]) => Promise<unknown>) {
  for (let first = 0; first < count; first += pageJobs) {
    await call(Array.from({ length: Math.min(pageJobs, count - first) }, (_, it) => first + it));
  }
  return count;
}

/** Its promise resolves when `tick` has been called so many times. */
export function countdown(count: number) {
  const { promise, resolve } = Promise.withResolvers<number>();
  let ticks = 0;
  return { promise, tick: (): void => void (++ticks === count && resolve(count)) };
}
