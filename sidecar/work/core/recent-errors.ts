/** Retains recent errors, so that `spillway status` still shows them for a while afterwards. */

/** How long an error is reported after its last occurrence. */
const recentWindowMs = 300_000;

/** A series of errors of one kind. The count restarts after a gap of `recentWindowMs`. */
export interface RecentErrors {
  readonly count: number;
  readonly lastMs: number;
}

/** Counts one more occurrence. */
export function countError(before: RecentErrors | undefined, nowMs: number): RecentErrors {
  const isFirst = before === undefined || !isRecent(before.lastMs, nowMs);
  return { count: isFirst ? 1 : before.count + 1, lastMs: nowMs };
}

/** Whether something that last happened at `lastMs` is still reported. */
export function isRecent(lastMs: number, nowMs: number): boolean {
  return nowMs - lastMs < recentWindowMs;
}
