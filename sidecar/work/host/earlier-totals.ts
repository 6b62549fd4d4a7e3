import type { DemandTotals } from "../core/snapshot.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";

/** The totals of the queues that a pod had before, so that none of its counters goes back. */
export class EarlierTotals {
  #totals: DemandTotals | undefined;
  #queue: DemandQueue | undefined;

  /** Notes the queue that the pod has now, and retains the totals of the one before. */
  follow(queue: DemandQueue | undefined, nowMs: number): void {
    if (this.#queue !== undefined && this.#queue !== queue) {
      this.#totals = this.addTo(this.#queue.snapshot(nowMs).totals);
    }
    this.#queue = queue;
  }

  /** Adds to each counter the earlier one with its name, if there is one. */
  addTo<Name extends string>(counts: Readonly<Record<Name, number>>): Record<Name, number> {
    if (this.#totals === undefined) return counts;
    const byName: Readonly<Record<string, number>> = { ...this.#totals };
    const sums: Record<Name, number> = { ...counts };
    for (const name in sums) sums[name] += byName[name] ?? 0;
    return sums;
  }
}
