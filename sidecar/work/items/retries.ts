/**
 * The items that wait for a retry, and the rule by which a queue reports failing work. With the
 * default retries no item is dead for two hours, so dead items come too late for that. Work fails
 * while one of these holds:
 * - An item that waits for its retry has failed three times in a row.
 * - At least five items wait for a retry, or five attempts have failed in the last minute. Either
 *   number must also reach a quarter of the items that were done meanwhile, so that the stray
 *   failures of a busy queue raise no alarm.
 *
 * Past attempts stop counting as soon as ten in a row have succeeded, or the queue is empty.
 */
import type { DemandReport } from "../../reports/demand-report.ts";
import { type Item, waitsForRetry } from "../core/item.ts";
import { type FailureGroup, FailureGroups } from "./failure-counts.ts";
import { failureOf } from "./item-attempts.ts";

const thresholds = { inARow: 3, failures: 5, shareOfDone: 1 / 4, successes: 10 } as const;
const windowLimits = { maxFailures: 100, maxAgeMs: 60_000 } as const;

export class Retries {
  /** The number of items that got their result. */
  done = 0;
  readonly #waiting = new FailureGroups();
  readonly #failedInARow = new Set<Item>();
  /** The latest failed attempts that got a retry, each with the value of `done` at its time. */
  readonly #latest: { readonly code: string; readonly atMs: number; readonly done: number }[] = [];
  /** When the last item is due that has failed in a row, and has then left the window. */
  #leftUntilMs = -Infinity;

  /** Call this when an item was delayed, or its delay has changed. */
  review(item: Item): void {
    this.remove(item);
    if (!waitsForRetry(item)) return;
    this.#waiting.add(item);
    if (item.failed >= thresholds.inARow) this.#failedInARow.add(item);
  }

  remove(item: Item): void {
    this.#waiting.remove(item);
    this.#failedInARow.delete(item);
  }

  /** Call this when a waiting item leaves the queue, and stays in its table. */
  forget(item: Item): void {
    if (this.#failedInARow.has(item)) {
      this.#leftUntilMs = Math.max(this.#leftUntilMs, item.delayedUntilMs);
    }
    this.remove(item);
  }

  /** Counts a failed attempt that was not the item's last. */
  countFailure(item: Item, atMs: number): void {
    this.#latest.push({ code: failureOf(item)?.code ?? "", atMs, done: this.done });
    if (this.#latest.length > windowLimits.maxFailures) this.#latest.shift();
  }

  groups(): FailureGroup[] {
    return this.#waiting.largest();
  }

  /**
   * @param waiting the items that wait for a retry, by their codes, if the queue lacks some.
   * @returns undefined while the work is healthy.
   */
  failing(
    pendingItems: number,
    nowMs: number,
    waiting: ReadonlyMap<string, number> = this.#waiting.counts(),
  ): DemandReport["failing"] {
    if (pendingItems === 0) return undefined;
    const latest = this.#latest.filter(({ atMs }) => nowMs - atMs < windowLimits.maxAgeMs);
    const [done = 0, successes = 0] = [latest[0], latest.at(-1)].map(
      (failure) => this.done - (failure?.done ?? this.done),
    );
    const retrying = [...waiting.values()].reduce((sum, count) => sum + count, 0);
    const failures = Math.max(retrying, successes < thresholds.successes ? latest.length : 0);
    const areMany = failures >= Math.max(thresholds.failures, done * thresholds.shareOfDone);
    const isInARow = retrying > 0 && (this.#failedInARow.size > 0 || nowMs < this.#leftUntilMs);
    if (!areMany && !isInARow) return undefined;
    const counts = new Map(waiting);
    for (const { code } of latest) counts.set(code, (counts.get(code) ?? 0) + 1);
    const [code] = [...counts].reduce((most, it) => (it[1] > most[1] ? it : most));
    return { code, retrying, failed: latest.length, done };
  }
}
