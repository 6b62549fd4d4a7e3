/**
 * Paces the writes of statuses.
 *
 * A status has counts that change with every report of a busy queue. Writing each change would turn
 * the load on the queues into load on the API server and on all its watchers. But users and tools
 * wait for conditions, so those must be prompt.
 *
 * The schedule therefore has two values for each object: the status that is stored in the API
 * server, and the desired one. A newer desired status replaces an older one that is still waiting.
 * How the two differ (`status-difference.ts`) decides the object's state:
 *
 * - settled: they are equal, and nothing is written. Left when either changes.
 * - urgent: there is no status yet, a condition has changed, or a count has left or reached zero.
 *   The write is due at once, but not within 500 ms of the object's last write.
 * - counts: only other counts differ. The write is due 30 s after the object's last write, and
 *   needs a token from a bucket that all objects share. Urgent writes go first.
 * - writing: `takeDue` has returned it. After `done`, the two statuses are compared again. After
 *   `failed`, the write is retried with a backoff of 1 s, which doubles up to a minute. After
 *   `refused`, nothing is written until the object is forgotten.
 *
 * An object has at most one write in flight. Within each of the two classes, namespaces are served
 * round robin, and the objects of a namespace in the order in which they changed. So a namespace
 * with thousands of objects does not delay the others.
 *
 * If another client overwrites a status, `observe` notices the difference and the status is written
 * again. Nothing here has to survive the process: a new leader computes every status again, and
 * writes those that differ.
 *
 * `operator/controller/loops/status-writer.ts` carries out the writes. It limits their concurrency,
 * and divides the 20 count writes a second among the kinds.
 */
import { TokenBucket } from "../../runtime/pure/token-bucket.ts";
import { DelayQueue, type DelayQueueMember } from "./delay-queue.ts";
import { differenceOf, type StatusDifference, type WritableStatus } from "./status-difference.ts";

export interface StatusRates {
  /** The minimum time between two writes of an object. @default 500 */
  readonly intervalMs: number;
  /** The minimum time since an object's last write if only counts have changed. @default 30,000 */
  readonly countsIntervalMs: number;
  /** The rate of writes that only change counts, over all objects. @default 20 */
  readonly countsPerSecond: number;
  /** The backoff after a failed write. It doubles up to a minute. @default 1,000 */
  readonly retryMs: number;
}

export const statusRates: StatusRates = {
  intervalMs: 500,
  countsIntervalMs: 30_000,
  countsPerSecond: 20,
  retryMs: 1_000,
};

const maxRetryMs = 60_000;

interface Entry<Status> extends DelayQueueMember {
  readonly key: string;
  /** The status in the API server, as far as it is known. Undefined if there is none. */
  written: Status | undefined;
  desired: Status;
  /** How `desired` differs from `written`. */
  difference: StatusDifference;
  writtenAtMs: number;
  failures: number;
  notBeforeMs: number;
  writing: boolean;
  /** The queue that it waits in. Undefined if it is settled, or a write is in flight. */
  queue: DelayQueue<Entry<Status>> | undefined;
}

export interface DueWrite<Status> {
  readonly key: string;
  readonly status: Status;
}

/** The initial state of an object that the schedule does not know yet. */
interface InitialState<Status> {
  readonly stored?: Status | undefined;
  readonly writtenAtMs?: number | undefined;
}

/** Decides which status is written when. Each operation on an object takes O(log n). */
export class StatusSchedule<Status extends WritableStatus> {
  readonly #rates: StatusRates;
  readonly #entries = new Map<string, Entry<Status>>();
  readonly #urgent = new DelayQueue<Entry<Status>>();
  readonly #counts = new DelayQueue<Entry<Status>>();
  readonly #countsRate: TokenBucket;
  #dirtyCount = 0;
  /** The highest rank that was taken so far: the virtual time of the fair queue. */
  #servedRank = 0;
  /** The last rank of each namespace, so that its objects queue only behind each other. */
  readonly #lastRanks = new Map<string, number>();

  /** @param rates overrides of `statusRates`. */
  constructor(rates: Partial<StatusRates> = {}) {
    this.#rates = { ...statusRates, ...rates };
    const { countsPerSecond } = this.#rates;
    this.#countsRate = new TokenBucket({ perSecond: countsPerSecond, burst: countsPerSecond });
  }

  /** The number of objects whose status waits to be written. */
  get dirtyCount(): number {
    return this.#dirtyCount;
  }

  /**
   * Sets the desired status of an object.
   * @param at.stored the status in the API server. Ignored if the object is known: use `observe`.
   * @param at.writtenAtMs what `settle` returned. Ignored if the object is known.
   */
  setDesired(key: string, desired: Status, at: InitialState<Status> & { readonly nowMs: number }) {
    const entry = this.#entries.get(key) ?? newEntry(key, desired, at);
    this.#entries.set(key, entry);
    entry.desired = desired;
    this.#reschedule(entry, at.nowMs);
  }

  /** The last desired status, if there is one. */
  desired(key: string): Status | undefined {
    return this.#entries.get(key)?.desired;
  }

  /**
   * Records a status that another client wrote. It is ignored while a write is in flight, because
   * only the response shows which of the two is newer. The caller must repeat the call after that.
   */
  observe(key: string, stored: Status | undefined, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined || entry.writing) return;
    entry.written = stored;
    this.#reschedule(entry, nowMs);
  }

  /** Whether the object has no write that is waiting or in flight. */
  isSettled(key: string): boolean {
    const entry = this.#entries.get(key);
    return entry === undefined || (!entry.writing && entry.difference === "none");
  }

  /**
   * Forgets a settled object to save memory.
   * @returns the time of its last write, to be passed to the next `setDesired`. Undefined if the
   *   object is unknown or not settled.
   */
  settle(key: string): number | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined || !this.isSettled(key)) return undefined;
    this.#entries.delete(key);
    return entry.writtenAtMs;
  }

  /** Forgets an object, even if its status has not been written. */
  forget(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#dequeue(entry);
    this.#setDifference(entry, "none");
  }

  /**
   * Takes up to `limit` writes that are due, urgent ones first. An object is not due again until
   * the caller reports the result with `done` or `failed`.
   */
  takeDue(nowMs: number, limit: number): DueWrite<Status>[] {
    const due: DueWrite<Status>[] = [];
    while (due.length < limit) {
      const entry = this.#urgent.take(nowMs) ?? this.#takeCounts(nowMs);
      if (entry === undefined) break;
      entry.queue = undefined;
      entry.writing = true;
      this.#servedRank = Math.max(this.#servedRank, entry.rank);
      due.push({ key: entry.key, status: entry.desired });
    }
    return due;
  }

  /** Records a successful write. */
  done(key: string, status: Status, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    entry.writing = false;
    entry.written = status;
    entry.failures = 0;
    entry.notBeforeMs = 0;
    entry.writtenAtMs = nowMs;
    this.#setDifference(entry, "none");
    this.#reschedule(entry, nowMs);
  }

  /** Records a failed write, which will be retried. */
  failed(key: string, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    entry.writing = false;
    entry.failures += 1;
    const pauseMs = this.#rates.retryMs * 2 ** Math.min(entry.failures - 1, 10);
    entry.notBeforeMs = nowMs + Math.min(pauseMs, maxRetryMs);
    this.#enqueue(entry, nowMs);
  }

  /** Records a permanent failure. The object is never due again until it is forgotten. */
  refused(key: string, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    entry.writing = false;
    entry.notBeforeMs = Number.POSITIVE_INFINITY;
    this.#enqueue(entry, nowMs);
  }

  /** When `takeDue` may next return a write. Infinity if that needs a change. */
  nextDueMs(nowMs: number): number {
    const countsMs = Math.max(this.#counts.nextMs(nowMs), nowMs + this.#countsRate.waitMs(nowMs));
    return Math.min(this.#urgent.nextMs(nowMs), countsMs);
  }

  #takeCounts(nowMs: number): Entry<Status> | undefined {
    if (this.#countsRate.waitMs(nowMs) > 0) return undefined;
    const entry = this.#counts.take(nowMs);
    if (entry !== undefined) this.#countsRate.take(nowMs);
    return entry;
  }

  #reschedule(entry: Entry<Status>, nowMs: number): void {
    this.#dequeue(entry);
    this.#setDifference(entry, differenceOf(entry.written, entry.desired));
    this.#enqueue(entry, nowMs);
  }

  /** An object that becomes dirty queues behind the other objects of its namespace. */
  #setDifference(entry: Entry<Status>, difference: StatusDifference): void {
    if (entry.difference === "none" && difference !== "none") {
      this.#dirtyCount += 1;
      const namespace = entry.key.slice(0, Math.max(0, entry.key.indexOf("/")));
      entry.rank = Math.max(this.#servedRank, this.#lastRanks.get(namespace) ?? 0) + 1;
      this.#lastRanks.set(namespace, entry.rank);
    }
    if (entry.difference !== "none" && difference === "none") this.#dirtyCount -= 1;
    if (this.#dirtyCount === 0) this.#lastRanks.clear();
    entry.difference = difference;
  }

  #dequeue(entry: Entry<Status>): void {
    entry.queue?.remove(entry);
    entry.queue = undefined;
  }

  #enqueue(entry: Entry<Status>, nowMs: number): void {
    const { difference, notBeforeMs, writtenAtMs, writing } = entry;
    if (difference === "none" || writing) return;
    const urgent = difference === "urgent";
    const pauseMs = urgent ? this.#rates.intervalMs : this.#rates.countsIntervalMs;
    entry.readyAtMs = Math.max(notBeforeMs, writtenAtMs + pauseMs);
    entry.queue = urgent ? this.#urgent : this.#counts;
    entry.queue.add(entry, nowMs);
  }
}

function newEntry<Status>(key: string, desired: Status, at: InitialState<Status>): Entry<Status> {
  return {
    key,
    written: at.stored,
    desired,
    difference: "none",
    writtenAtMs: at.writtenAtMs ?? Number.NEGATIVE_INFINITY,
    failures: 0,
    notBeforeMs: 0,
    writing: false,
    queue: undefined,
    readyAtMs: 0,
    rank: 0,
    heapIndex: -1,
  };
}
