/** A reference implementation of `StatusSchedule`. It sorts and searches all entries each time. */
import {
  type DueWrite,
  statusRates,
  type WritableStatus,
} from "../../../../operator/reconcile/index.ts";
import { differenceOf } from "../../../../operator/reconcile/status-difference.ts";

interface ReferenceEntry<Status> {
  readonly key: string;
  written: Status | undefined;
  desired: Status;
  /** The order in which entries became dirty. Undefined if this entry is clean. */
  dirtyOrder: number | undefined;
  writing: boolean;
  writtenAtMs: number;
  failures: number;
  failedAtMs: number;
}

/** Simple but slow. Writes that change only counts are limited to `countsPerSecond`. */
export class ReferenceStatusSchedule<Status extends WritableStatus> {
  readonly #countsPerSecond: number;
  #entries: ReferenceEntry<Status>[] = [];
  /** Tokens that are there, in thousandths. */
  #tokens: number;
  #refilledAtMs = 0;
  #lastDirtyOrder = 0;

  constructor(countsPerSecond: number) {
    this.#countsPerSecond = countsPerSecond;
    this.#tokens = countsPerSecond * 1_000;
  }

  get dirtyCount(): number {
    return this.#entries.filter(({ dirtyOrder }) => dirtyOrder !== undefined).length;
  }

  setDesired(key: string, desired: Status): void {
    const known = this.#find(key);
    const entry = known ?? {
      key,
      written: undefined,
      desired,
      dirtyOrder: undefined,
      writing: false,
      writtenAtMs: Number.NEGATIVE_INFINITY,
      failures: 0,
      failedAtMs: 0,
    };
    if (known === undefined) this.#entries.push(entry);
    entry.desired = desired;
    this.#updateDirty(entry);
  }

  observe(key: string, stored: Status): void {
    const entry = this.#find(key);
    if (entry === undefined || entry.writing) return;
    entry.written = stored;
    this.#updateDirty(entry);
  }

  forget(key: string): void {
    this.#entries = this.#entries.filter((it) => it.key !== key);
  }

  takeDue(nowMs: number, limit: number): DueWrite<Status>[] {
    this.#refill(nowMs);
    const inOrder = this.#entries.toSorted(
      (left, right) =>
        Number(isUrgent(right)) - Number(isUrgent(left)) ||
        (left.dirtyOrder ?? 0) - (right.dirtyOrder ?? 0),
    );
    return inOrder.flatMap((entry) => {
      if (limit <= 0 || this.#dueAtMs(entry, nowMs) > nowMs) return [];
      limit -= 1;
      entry.writing = true;
      if (!isUrgent(entry)) this.#tokens -= 1_000;
      return [{ key: entry.key, status: entry.desired }];
    });
  }

  done(key: string, status: Status, nowMs: number): void {
    const entry = this.#find(key);
    if (entry === undefined) return;
    Object.assign(entry, { writing: false, written: status, failures: 0, writtenAtMs: nowMs });
    entry.dirtyOrder = undefined;
    this.#updateDirty(entry);
  }

  failed(key: string, nowMs: number): void {
    const entry = this.#find(key);
    if (entry === undefined) return;
    Object.assign(entry, { writing: false, failures: entry.failures + 1, failedAtMs: nowMs });
  }

  nextDueMs(nowMs: number): number {
    this.#refill(nowMs);
    return Math.min(...this.#entries.map((it) => Math.max(nowMs, this.#dueAtMs(it, nowMs))));
  }

  #find(key: string): ReferenceEntry<Status> | undefined {
    return this.#entries.find((it) => it.key === key);
  }

  #updateDirty(entry: ReferenceEntry<Status>): void {
    const differs = differenceOf(entry.written, entry.desired) !== "none";
    entry.dirtyOrder = differs ? (entry.dirtyOrder ?? (this.#lastDirtyOrder += 1)) : undefined;
  }

  #dueAtMs(entry: ReferenceEntry<Status>, nowMs: number): number {
    if (entry.writing || entry.dirtyOrder === undefined) return Number.POSITIVE_INFINITY;
    const { failures, failedAtMs, writtenAtMs } = entry;
    const pauseMs = Math.min(statusRates.retryMs * 2 ** (failures - 1), 60_000);
    const retryAtMs = failures === 0 ? 0 : failedAtMs + pauseMs;
    if (isUrgent(entry)) return Math.max(retryAtMs, writtenAtMs + statusRates.intervalMs);
    const missing = Math.max(0, 1_000 - this.#tokens);
    const tokenAtMs = nowMs + missing / this.#countsPerSecond;
    return Math.max(retryAtMs, writtenAtMs + statusRates.countsIntervalMs, tokenAtMs);
  }

  #refill(nowMs: number): void {
    const refilled = (nowMs - this.#refilledAtMs) * this.#countsPerSecond;
    this.#tokens = Math.min(this.#countsPerSecond * 1_000, this.#tokens + refilled);
    this.#refilledAtMs = nowMs;
  }
}

function isUrgent<Status extends WritableStatus>(entry: ReferenceEntry<Status>): boolean {
  return differenceOf(entry.written, entry.desired) === "urgent";
}
