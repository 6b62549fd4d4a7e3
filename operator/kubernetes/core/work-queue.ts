/**
 * Decides which key is reconciled next. The queue holds keys, not events. A key that is added ten
 * times while it waits runs once. A key that is added while it runs is run again afterwards, and
 * never twice at the same time. Failures are retried with exponential backoff.
 *
 * States of a key:
 * - idle: neither queued nor running. It may have a deadline, from `addAfter` or its last run. Left
 *   by `add`, or when the deadline passes (ready). An idle key with no deadline and no failures has
 *   no entry.
 * - ready: waits for a free worker. Namespaces are served round robin, and the keys of each in FIFO
 *   order. Left by `run` (running).
 * - running: a worker has it. Left by `done`: ready if it was added meanwhile, else idle, with a
 *   deadline after a failure or a requeue.
 *
 * Source: k8s.io/client-go `util/workqueue` (queue, delaying and rate-limiting queue), with three
 * differences. Thousands of objects in one namespace do not hold up the others. A requeue that a
 * run asked for ("again in 30 s") is cancelled by the key's next run. And shutdown drops the keys
 * that have not started, because the next leader lists everything again.
 */
import { backoffCeilingMs, type Backoff } from "../../../runtime/pure/backoff.ts";
import { FairQueue } from "../../../runtime/pure/collections/fair-queue.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import { type Rate, TokenBucket } from "../../../runtime/pure/token-bucket.ts";

export interface WorkQueueOptions {
  /** The number of keys that may run at once, an integer ≥ 1. */
  readonly concurrency: number;
  /** The backoff of a key that fails repeatedly. @default 5 ms … 1,000 s */
  readonly backoff?: Backoff;
  /** The rate limit of retries over all keys. @default 10 a second, burst 100 */
  readonly retryRate?: Rate;
}

/** client-go's default. */
export const defaultBackoff: Backoff = { initialMs: 5, maxMs: 1_000_000 };

/** client-go's default. */
export const defaultRetryRate: Rate = { perSecond: 10, burst: 100 };

/** How a run ended. */
export type RunOutcome =
  /** Nothing left to do. */
  | { readonly type: "settled" }
  /** Nothing left to do now. Requeue after `delayMs`. */
  | { readonly type: "after"; readonly delayMs: number }
  /** Retry with exponential backoff. */
  | { readonly type: "failed" }
  /** It failed and would fail again, so it is not retried until it is added again. */
  | { readonly type: "terminal" };

export type QueueInput =
  | { readonly type: "add"; readonly key: string }
  /** The earliest of several deadlines applies. */
  | { readonly type: "addAfter"; readonly key: string; readonly delayMs: number }
  /** Ends a run that a `run` effect began. */
  | { readonly type: "done"; readonly key: string; readonly outcome: RunOutcome }
  /** Starts the workers. Until then, keys are only collected. */
  | { readonly type: "open" }
  /** No key is accepted or started any more, but running ones may finish. Final. */
  | { readonly type: "shutdown" };

/** An effect that the caller must carry out. */
export type QueueEffect =
  /** Reconcile a key, which has been ready for `waitedMs`. */
  | { readonly type: "run"; readonly key: string; readonly waitedMs: number }
  /** The queue is shut down and the last run has ended. Emitted once. */
  | { readonly type: "drained" };

interface Entry {
  readonly key: string;
  state: "idle" | "ready" | "running";
  /** Added while it runs. */
  dirty: boolean;
  readySinceMs: number;
  startedAtMs: number;
  /** Consecutive failures. */
  failures: number;
  /** The deadline that its last run asked for, or Infinity. */
  requeueAtMs: number;
  /** The deadline from `addAfter`, or Infinity. */
  addAtMs: number;
  /** Its index in the heap of deadlines, or -1. */
  heapIndex: number;
}

/** A rate-limited queue that never gives a key to two workers. It stores nothing but keys. */
export class WorkQueue {
  readonly #concurrency: number;
  readonly #backoff: Backoff;
  readonly #retries: TokenBucket;
  readonly #entries = new Map<string, Entry>();
  /** The entries that have a deadline. */
  readonly #deadlines = new IndexedHeap<Entry>({
    before: (left, right) => deadlineOf(left) < deadlineOf(right),
    indexOf: ({ heapIndex }) => heapIndex,
    setIndex: (entry, index) => {
      entry.heapIndex = index;
    },
  });
  /** Ready keys, in one queue for each namespace. */
  #ready = new FairQueue<Entry>();
  #running = new Set<Entry>();
  #phase: "collecting" | "open" | "shutdown" | "drained" = "collecting";

  /** @throws {RangeError} if an option is out of range. */
  constructor(options: WorkQueueOptions) {
    const { concurrency, backoff = defaultBackoff, retryRate = defaultRetryRate } = options;
    if (!Number.isInteger(concurrency) || concurrency < 1) {
      throw new RangeError(`work queue: concurrency ${concurrency} must be an integer ≥ 1`);
    }
    if (!(backoff.initialMs > 0) || !(backoff.maxMs >= backoff.initialMs)) {
      throw new RangeError(
        `work queue: initialMs ${backoff.initialMs} must be > 0 and ≤ maxMs ${backoff.maxMs}`,
      );
    }
    const { perSecond, burst } = retryRate;
    if (!(perSecond > 0) || !(burst >= 1)) {
      throw new RangeError(
        `token bucket: perSecond ${perSecond} must be > 0, and burst ${burst} ≥ 1`,
      );
    }
    this.#concurrency = concurrency;
    this.#backoff = backoff;
    this.#retries = new TokenBucket(retryRate);
  }

  /** Keys that wait for a worker. */
  get depth(): number {
    return this.#ready.size;
  }

  /** Keys that are running. */
  get runningCount(): number {
    return this.#running.size;
  }

  /** All keys that it tracks: ready, running, delayed, or with earlier failures. */
  get size(): number {
    return this.#entries.size;
  }

  /** How long each current run has lasted. */
  runningForMs(nowMs: number): number[] {
    return [...this.#running].map(({ startedAtMs }) => nowMs - startedAtMs);
  }

  /**
   * Handles one input.
   * @throws {Error} for `done` with a key that is not running, which is a bug in the caller.
   */
  handle(input: QueueInput, nowMs: number): QueueEffect[] {
    switch (input.type) {
      case "add":
        if (!this.#isShutDown()) this.#add(this.#entry(input.key), nowMs);
        break;
      case "addAfter":
        if (!this.#isShutDown()) this.#addAfter(input.key, nowMs, input.delayMs);
        break;
      case "done":
        this.#done(input.key, input.outcome, nowMs);
        break;
      case "open":
        if (this.#phase === "collecting") this.#phase = "open";
        break;
      case "shutdown":
        this.#shutdown();
        break;
      default: {
        const unknown: never = input;
        throw new Error(`unreachable: ${JSON.stringify(unknown)}`);
      }
    }
    return this.advance(nowMs);
  }

  /** When the next delayed key is due. Infinity if there is none. */
  nextDeadlineMs(): number {
    const next = this.#deadlines.peek();
    return next === undefined ? Infinity : deadlineOf(next);
  }

  /** Makes the keys that are due ready, and starts ready keys while workers are free. */
  advance(nowMs: number): QueueEffect[] {
    for (let next = this.#deadlines.peek(); next !== undefined; next = this.#deadlines.peek()) {
      if (deadlineOf(next) > nowMs) break;
      if (next.requeueAtMs <= nowMs) next.requeueAtMs = Infinity;
      if (next.addAtMs <= nowMs) next.addAtMs = Infinity;
      this.#reschedule(next);
      this.#add(next, nowMs);
    }
    return this.#phase === "open" ? this.#startReady(nowMs) : this.#maybeDrained();
  }

  #entry(key: string): Entry {
    const known = this.#entries.get(key);
    if (known !== undefined) return known;
    const entry: Entry = {
      key,
      state: "idle",
      dirty: false,
      readySinceMs: 0,
      startedAtMs: 0,
      failures: 0,
      requeueAtMs: Infinity,
      addAtMs: Infinity,
      heapIndex: -1,
    };
    this.#entries.set(key, entry);
    return entry;
  }

  #add(entry: Entry, nowMs: number): void {
    if (entry.state === "running") entry.dirty = true;
    if (entry.state !== "idle") return;
    entry.state = "ready";
    entry.readySinceMs = nowMs;
    this.#ready.add(namespaceOf(entry.key), entry);
  }

  #addAfter(key: string, nowMs: number, delayMs: number): void {
    const entry = this.#entry(key);
    if (!(delayMs > 0)) {
      this.#add(entry, nowMs);
      return;
    }
    const atMs = nowMs + delayMs;
    if (atMs >= entry.addAtMs) return;
    entry.addAtMs = atMs;
    this.#reschedule(entry);
  }

  /** Call this after each change of an entry's deadlines. */
  #reschedule(entry: Entry): void {
    if (deadlineOf(entry) === Infinity) this.#deadlines.remove(entry);
    else this.#deadlines.put(entry);
  }

  #startReady(nowMs: number): QueueEffect[] {
    const effects: QueueEffect[] = [];
    while (this.#running.size < this.#concurrency) {
      const entry = this.#ready.next();
      if (entry === undefined) break;
      entry.state = "running";
      entry.dirty = false;
      entry.startedAtMs = nowMs;
      // This run sees the current state, and asks for its own requeue if it needs one.
      entry.requeueAtMs = Infinity;
      this.#reschedule(entry);
      this.#running.add(entry);
      effects.push({ type: "run", key: entry.key, waitedMs: nowMs - entry.readySinceMs });
    }
    return effects;
  }

  #done(key: string, outcome: RunOutcome, nowMs: number): void {
    const entry = this.#entries.get(key);
    if (entry?.state !== "running") throw new Error(`work queue: ${key} does not run`);
    this.#running.delete(entry);
    entry.state = "idle";
    if (outcome.type === "failed") {
      const waitMs = backoffCeilingMs(this.#backoff, entry.failures + 1);
      entry.failures += 1;
      this.#requeue(entry, nowMs, Math.max(waitMs, this.#retries.waitMs(nowMs)));
      this.#retries.take(nowMs, Infinity);
    } else {
      entry.failures = 0;
      if (outcome.type === "after") this.#requeue(entry, nowMs, outcome.delayMs);
    }
    if (entry.dirty && !this.#isShutDown()) this.#add(entry, nowMs);
    this.#forgetIdle(entry);
  }

  #requeue(entry: Entry, nowMs: number, delayMs: number): void {
    if (this.#isShutDown()) return;
    // Wait at least 1 ms, or a key that always asks for 0 would starve the event loop.
    entry.requeueAtMs = nowMs + Math.max(1, delayMs);
    this.#reschedule(entry);
  }

  #forgetIdle(entry: Entry): void {
    const delayed = deadlineOf(entry) !== Infinity;
    if (entry.state !== "idle" || delayed || entry.failures > 0) return;
    this.#entries.delete(entry.key);
  }

  #isShutDown(): boolean {
    return this.#phase === "shutdown" || this.#phase === "drained";
  }

  #shutdown(): void {
    if (this.#isShutDown()) return;
    this.#phase = "shutdown";
    this.#ready = new FairQueue();
    for (const entry of [...this.#entries.values()]) {
      this.#deadlines.remove(entry);
      if (entry.state !== "running") this.#entries.delete(entry.key);
    }
  }

  #maybeDrained(): QueueEffect[] {
    if (this.#phase !== "shutdown" || this.#running.size > 0) return [];
    this.#phase = "drained";
    this.#entries.clear();
    return [{ type: "drained" }];
  }
}

function deadlineOf({ requeueAtMs, addAtMs }: Entry): number {
  return Math.min(requeueAtMs, addAtMs);
}

/** The namespace of `namespace/name`. Keys without one share a queue. */
function namespaceOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf("/")));
}
