/** Errors stay visible in `spillway status` for a while, for a person who looks a little later. */

/** How long an error is reported after its last occurrence. */
const toldMs = 300_000;

/** A series of errors of one kind. The count restarts after a gap of `recentWindowMs`. */
export interface Trouble {
  readonly count: number;
  readonly lastMs: number;
}

/** Counts one more occurrence. */
export function countTrouble(before: Trouble | undefined, nowMs: number): Trouble {
  const isFirst = before === undefined || !isTold(before.lastMs, nowMs);
  return { count: isFirst ? 1 : before.count + 1, lastMs: nowMs };
}

/** Whether something that last happened at `lastMs` is still reported. */
export function isTold(lastMs: number, nowMs: number): boolean {
  return nowMs - lastMs < toldMs;
}
