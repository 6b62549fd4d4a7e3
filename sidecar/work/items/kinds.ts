/** The counts of a queue by kind, and the kinds for which its workers have no code. */
import type { DemandReport, ItemCounts } from "../../reports/demand-report.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import type { ItemState, KnownItem } from "../core/item.ts";

/** Each kind is a row of the console and a series of metrics, so later ones share a name. */
export const kindLimits = { counted: 100, rest: "other" } as const;

/** An item of an unknown kind comes back after a delay that doubles with each delivery. */
export const unknownKindBackoff = { initialMs: 1_000, maxMs: 60_000 } as const;

/** A kind is reported once its items have come back for `afterMs`, without a gap of `gapMs`. */
const unknownLimits = { afterMs: 60_000, gapMs: 90_000 } as const;

export function noItems(): Record<ItemState, number> {
  return { ready: 0, leased: 0, delayed: 0, done: 0, dead: 0, cancelled: 0, expired: 0 };
}

export function totalOf(counts: ItemCounts): number {
  const { ready, leased, delayed, done, dead, cancelled, expired } = counts;
  return ready + leased + delayed + done + dead + cancelled + expired;
}

interface Row {
  readonly counts: Record<ItemState, number>;
  doneItems: number;
  failedAttempts: number;
}

export class Kinds {
  readonly #rows = new Map<string, Row>();
  /** When items of a kind first and last came back. Those without one have the empty name. */
  readonly #unknown = new RecentMap<string, { sinceMs: number; lastMs: number }>(
    kindLimits.counted,
  );

  /** Counts an item that has entered its state (1), or is about to leave it (-1). */
  countState({ kind, state }: KnownItem, change: 1 | -1): void {
    if (kind !== undefined) this.#rowOf(kind).counts[state] += change;
  }

  countEvent({ kind }: KnownItem, event: "doneItems" | "failedAttempts"): void {
    if (kind !== undefined) this.#rowOf(kind)[event] += 1;
  }

  /** A worker has given the item back, because it lacks its kind. */
  countUnknown({ kind = "" }: KnownItem, nowMs: number): void {
    const sinceMs = this.isUnknown(kind, nowMs) ? this.#unknown.get(kind)?.sinceMs : undefined;
    this.#unknown.set(kind, { sinceMs: sinceMs ?? nowMs, lastMs: nowMs });
  }

  /** Whether a worker has lately lacked this kind. */
  isUnknown(kind: string, nowMs: number): boolean {
    return nowMs - (this.#unknown.get(kind)?.lastMs ?? -Infinity) < unknownLimits.gapMs;
  }

  report(nowMs: number): Pick<DemandReport, "kinds" | "unknownKinds"> {
    const kinds = [...this.#rows].map(([name, it]) => ({ name, ...it, counts: { ...it.counts } }));
    const unknownKinds = [...this.#unknown.entries()].flatMap(([kind, { sinceMs, lastMs }]) =>
      lastMs - sinceMs >= unknownLimits.afterMs && this.isUnknown(kind, nowMs) ? kind : [],
    );
    return { kinds, unknownKinds };
  }

  #rowOf(kind: string): Row {
    const name =
      this.#rows.has(kind) || this.#rows.size < kindLimits.counted ? kind : kindLimits.rest;
    let row = this.#rows.get(name);
    if (row === undefined) {
      row = { counts: noItems(), doneItems: 0, failedAttempts: 0 };
      this.#rows.set(name, row);
    }
    return row;
  }
}
