/** The failure counts of a queue: items by error code, and attempts by worker. */
import type { Item, ItemLease } from "../core/item.ts";
import { failureOf } from "./item-attempts.ts";

/** The most codes that are reported, and the most workers that are counted. */
const maxRows = 100;

/** A worker that has ended no attempt for this long is the first to make room for another. */
const workerIdleMs = 3_600_000;

export interface FailureGroup {
  readonly code: string;
  readonly count: number;
  /** When the last of these items failed. */
  readonly lastAtMs: number;
}

export interface WorkerCount {
  /** Its node id. */
  readonly id: string;
  readonly capability: string;
  readonly attempts: number;
  readonly failed: number;
  /** The sum of the durations of its attempts. */
  readonly runMs: number;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** A set of items that have failed, counted by their codes. */
export class FailureGroups {
  readonly #groups = new Map<string, Mutable<FailureGroup>>();
  /** An item stays in the group that it has joined, even if its attempts change. */
  readonly #members = new Map<Item, Mutable<FailureGroup>>();
  /** Whether a group has lost its latest item, so that its `lastAtMs` is too late. */
  #isStale = false;

  get size(): number {
    return this.#members.size;
  }

  items(): Iterable<Item> {
    return this.#members.keys();
  }

  counts(): Map<string, number> {
    return new Map([...this.#groups.values()].map(({ code, count }) => [code, count]));
  }

  add(item: Item): void {
    const code = failureOf(item)?.code ?? "UNKNOWN";
    const group = this.#groups.get(code) ?? { code, count: 0, lastAtMs: -Infinity };
    group.count += 1;
    group.lastAtMs = Math.max(group.lastAtMs, failedAtMs(item));
    this.#groups.set(code, group);
    this.#members.set(item, group);
  }

  remove(item: Item): void {
    const group = this.#members.get(item);
    if (group === undefined) return;
    this.#members.delete(item);
    group.count -= 1;
    if (group.count === 0) this.#groups.delete(group.code);
    else this.#isStale ||= failedAtMs(item) >= group.lastAtMs;
  }

  largest(): FailureGroup[] {
    if (this.#isStale) {
      this.#isStale = false;
      for (const group of this.#groups.values()) group.lastAtMs = -Infinity;
      for (const [item, group] of this.#members) {
        group.lastAtMs = Math.max(group.lastAtMs, failedAtMs(item));
      }
    }
    return [...this.#groups.values()]
      .sort((one, other) => other.count - one.count || other.lastAtMs - one.lastAtMs)
      .slice(0, maxRows)
      .map((group) => ({ ...group }));
  }
}

/** The end of the last attempt. Unlike the time of the outcome, it is part of the record. */
export function failedAtMs({ attempts, createdAtMs }: Item): number {
  const last = attempts.at(-1);
  return last === undefined ? createdAtMs : last.startedAtMs + last.durationMs;
}

/** The attempts that have ended in this queue, by worker. */
export class WorkerCounts {
  readonly #rows = new Map<string, Mutable<WorkerCount> & { lastAtMs: number }>();

  /** Counts a lease that has just ended, unless it was released or its work never began. */
  count({ provider, startedAtMs, end }: ItemLease, nowMs: number): void {
    const isSettled = end === "complete" || end === "fail" || end === "reject";
    if (end === "release" || (!isSettled && startedAtMs === undefined)) return;
    const { nodeId: id, capability } = provider;
    let row = this.#rows.get(id);
    if (row === undefined) {
      if (this.#rows.size >= maxRows) this.#evict(nowMs);
      row = { id, capability, attempts: 0, failed: 0, runMs: 0, lastAtMs: nowMs };
      this.#rows.set(id, row);
    }
    row.attempts += 1;
    if (end !== "complete" && end !== "withdrawn") row.failed += 1;
    row.runMs += nowMs - (startedAtMs ?? nowMs);
    row.lastAtMs = nowMs;
  }

  /** The most failures first. */
  rows(): WorkerCount[] {
    return [...this.#rows.values()]
      .map(({ id, capability, attempts, failed, runMs }) => ({
        id,
        capability,
        attempts,
        failed,
        runMs,
      }))
      .sort((one, other) => other.failed - one.failed);
  }

  /** Drops an idle worker, or else one with the fewest failures. People look for the others. */
  #evict(nowMs: number): void {
    let [evicted, least] = ["", Infinity];
    for (const { id, failed, lastAtMs } of this.#rows.values()) {
      const rank = nowMs - lastAtMs >= workerIdleMs ? -1 : failed;
      if (rank < least) [evicted, least] = [id, rank];
    }
    this.#rows.delete(evicted);
  }
}
