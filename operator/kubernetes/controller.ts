/**
 * Runs a reconcile function for the keys of a work queue. `core/work-queue.ts` makes all decisions,
 * and this file adds promises, timers and metrics.
 */
import { ApiError } from "./api-error.ts";
import type { Backoff } from "../../runtime/pure/backoff.ts";
import { WorkQueue, type QueueEffect, type RunOutcome } from "./core/work-queue.ts";
import type { ResultLabel, RuntimeMetrics } from "./metrics.ts";
import type { RuntimeDependencies } from "./dependencies.ts";
import { Scheduler } from "../../runtime/engine/scheduler.ts";

/** The result of a reconcile. If the reconcile throws instead, it is retried with backoff. */
export interface ReconcileResult {
  /** Reconcile again after this delay, ≥ 0. If it is absent, only a change triggers a reconcile. */
  readonly requeueAfterMs?: number | undefined;
  /**
   * A sentence for the log, if the reconcile failed and would fail again. It is not retried until
   * the key is enqueued again.
   */
  readonly terminalError?: string | undefined;
}

export interface ReconcileContext {
  /** Aborted when the run times out, or when the grace period of `stop` has passed. */
  readonly signal: AbortSignal;
}

/** Moves the cluster towards the desired state of an object. It must be idempotent. */
export type Reconcile = (key: string, context: ReconcileContext) => Promise<ReconcileResult>;

export interface ControllerOptions {
  /** The name in metrics and logs, for example `deployment`. */
  readonly name: string;
  /** Called for each key. */
  readonly reconcile: Reconcile;
  /** The number of concurrent reconciles, an integer ≥ 1. @default 1 */
  readonly concurrency?: number;
  /**
   * A run's signal is aborted after this time. It holds its key until it returns. @default 60,000
   */
  readonly timeoutMs?: number;
  /** The backoff of a key that fails repeatedly. @default 5 ms … 1,000 s */
  readonly backoff?: Backoff;
}

export interface ControllerComponents {
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
}

/** After this much work, yield to the event loop. Reconciles without I/O would starve it. */
const timeSliceMs = 10;

/** Collects keys as soon as it is created, and reconciles them between `start` and `stop`. */
export class Controller {
  readonly name: string;
  readonly #reconcile: Reconcile;
  readonly #timeoutMs: number;
  readonly #dependencies: RuntimeDependencies;
  readonly #metrics: RuntimeMetrics;
  readonly #queue: WorkQueue;
  readonly #scheduler: Scheduler;
  /** One for each run. `AbortSignal.any` is avoided, because it leaks into a long-lived signal. */
  readonly #runs = new Set<AbortController>();
  #abortReason: ApiError | undefined;
  readonly #drained = Promise.withResolvers<undefined>();
  readonly #unregisterMetrics: () => void;
  /** When the first run of the current tick of the event loop began. */
  #tickStartMs: number | undefined;
  /** Callbacks that start the runs that are waiting for a time slice. */
  readonly #waiting: (() => void)[] = [];

  /** @throws {RangeError} if an option is out of range. */
  constructor(options: ControllerOptions, { dependencies, metrics }: ControllerComponents) {
    const { name, reconcile, concurrency = 1, timeoutMs = 60_000, backoff } = options;
    this.name = name;
    this.#reconcile = reconcile;
    this.#timeoutMs = timeoutMs;
    this.#dependencies = dependencies;
    this.#metrics = metrics;
    this.#queue = new WorkQueue({ concurrency, backoff });
    const { clock, timers } = dependencies;
    this.#scheduler = new Scheduler({
      clock,
      timers,
      nextDeadlineMs: () => this.#queue.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#applyEffects(this.#queue.advance(nowMs));
      },
    });
    metrics.reconcile.maxConcurrent.set({ controller: name }, concurrency);
    this.#unregisterMetrics = metrics.watchQueue(name, () => ({
      depth: this.#queue.depth,
      runningForMs: this.#queue.runningForMs(clock.nowMs()),
    }));
  }

  /** Keys that wait for a worker. */
  get depth(): number {
    return this.#queue.depth;
  }

  /** Adds a key unless it is already waiting. It has no effect after `stop`. */
  enqueue(key: string): void {
    this.#metrics.queue.adds.inc({ name: this.name, controller: this.name });
    this.#dispatch({ type: "add", key });
  }

  /** Adds a key after a delay. Of several deadlines, the earliest applies. */
  enqueueAfter(key: string, delayMs: number): void {
    this.#dispatch({ type: "addAfter", key, delayMs });
  }

  /** Starts to reconcile. Idempotent. */
  start(): void {
    this.#dispatch({ type: "open" });
  }

  /**
   * Stops for good. It drops the keys that have not started, and waits for the running ones.
   * @param graceMs how long runs may continue before their signals are aborted. @default 10,000
   */
  async stop(graceMs = 10_000): Promise<void> {
    const cancel = this.#dependencies.timers.after(graceMs, () => {
      const reason = new ApiError("ABORTED", `controller ${this.name} stops`);
      this.#abortReason = reason;
      for (const run of this.#runs) run.abort(reason);
    });
    this.#dispatch({ type: "shutdown" });
    this.#scheduler.close();
    await this.#drained.promise;
    cancel();
    this.#unregisterMetrics();
  }

  #dispatch(input: Parameters<WorkQueue["handle"]>[0]): void {
    this.#applyEffects(this.#queue.handle(input, this.#dependencies.clock.nowMs()));
  }

  #applyEffects(effects: readonly QueueEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "drained") this.#drained.resolve(undefined);
      else void this.#run(effect.key, effect.waitedMs);
    }
    this.#scheduler.arm();
  }

  /** Never rejects. */
  async #run(key: string, waitedMs: number): Promise<void> {
    const controller = this.name;
    const { clock } = this.#dependencies;
    const { reconcile, queue } = this.#metrics;
    this.#startNext();
    await new Promise<void>((begin) => this.#waiting.push(begin));
    const startedAtMs = clock.nowMs();
    queue.waitSeconds.observe({ name: controller, controller }, waitedMs / 1_000);
    reconcile.activeWorkers.inc({ controller });
    const outcome = await this.#runReconcile(key);
    const durationMs = clock.nowMs() - startedAtMs;
    const durationSeconds = durationMs / 1_000;
    reconcile.activeWorkers.dec({ controller });
    reconcile.seconds.observe({ controller }, durationSeconds);
    queue.workSeconds.observe({ name: controller, controller }, durationSeconds);
    this.#count(outcome);
    this.#dispatch({ type: "done", key, outcome });
  }

  /** Runs start one by one, so that the time of each is counted before the next one starts. */
  #startNext(): void {
    const { clock, immediate } = this.#dependencies;
    immediate(() => {
      const nowMs = clock.nowMs();
      if (this.#tickStartMs === undefined) {
        this.#tickStartMs = nowMs;
        immediate(() => (this.#tickStartMs = undefined));
      }
      if (nowMs - this.#tickStartMs < timeSliceMs) this.#waiting.shift()?.();
      else this.#startNext();
    });
  }

  async #runReconcile(key: string): Promise<RunOutcome> {
    const { timers, log } = this.#dependencies;
    const run = new AbortController();
    this.#runs.add(run);
    if (this.#abortReason !== undefined) run.abort(this.#abortReason);
    const cancel = timers.after(this.#timeoutMs, () => {
      run.abort(new ApiError("TIMEOUT", `${key}: no end within ${this.#timeoutMs} ms`));
    });
    try {
      const { signal } = run;
      const { requeueAfterMs, terminalError } = await this.#reconcile(key, { signal });
      if (terminalError !== undefined) {
        log.error({ controller: this.name, key }, terminalError);
        return { type: "terminal" };
      }
      if (requeueAfterMs === undefined) return { type: "settled" };
      return { type: "after", delayMs: requeueAfterMs };
    } catch (error) {
      const fields = { controller: this.name, key, error };
      log.warn(fields, `reconcile failed: ${error instanceof Error ? error.message : "no error"}`);
      return { type: "failed" };
    } finally {
      cancel();
      this.#runs.delete(run);
    }
  }

  #count(outcome: RunOutcome): void {
    const controller = this.name;
    const { reconcile, queue } = this.#metrics;
    const failed = outcome.type === "failed" || outcome.type === "terminal";
    const settled: ResultLabel = outcome.type === "after" ? "requeue_after" : "success";
    reconcile.total.inc({ controller, result: failed ? "error" : settled });
    if (failed) reconcile.errors.inc({ controller });
    if (outcome.type === "terminal") reconcile.terminal.inc({ controller });
    if (outcome.type === "failed") queue.retries.inc({ name: controller, controller });
  }
}
