import type { DemandQueue } from "./demand-queue.ts";
import type { HandOverEffect } from "./hand-over-events.ts";
import { recordAt } from "./backup.ts";

/** The delay before a failed write is retried. */
const retryMs = 5_000;

type LogWrite = Extract<HandOverEffect, { readonly type: "writeLog" }>;

/** Decides what to write to a queue's write-ahead log, and tracks which writes have finished. */
export class LogWriter {
  readonly #queue: DemandQueue;
  #isEnabled = false;
  /** The log is empty or outdated, so the next write must replace all of it. */
  #needsRewrite = false;
  /** The sequences that have changed since the last write began. */
  readonly #changed = new Set<number>();
  /** The writes in flight, by number. */
  readonly #inFlight = new Map<
    number,
    Pick<LogWrite, "isSnapshot"> & { readonly sequences: number[] }
  >();
  #writes = 0;
  /** The last write failed, or the log is closed. Replies do not wait for the disk then. */
  #isUnavailable = false;
  /** The earliest time for the next write. */
  #retryAtMs = 0;

  constructor(queue: DemandQueue) {
    this.#queue = queue;
    this.setEnabled(queue.isOnDisk);
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The number of the write that contains the latest changes, or will contain them. */
  get lastWrite(): number {
    return this.#changed.size > 0 ? this.#writes + 1 : this.#writes;
  }

  /** All writes up to this number have finished. Infinity while the disk is unavailable. */
  get finishedWrite(): number {
    if (this.#isUnavailable) return Infinity;
    const [oldest] = this.#inFlight.keys();
    return oldest === undefined ? this.#writes : oldest - 1;
  }

  /** Turns logging on or off. */
  setEnabled(isEnabled: boolean): void {
    if (isEnabled === this.#isEnabled) return;
    this.#isEnabled = isEnabled;
    this.#needsRewrite = true;
    if (isEnabled) this.#queue.trackChanges(true);
  }

  /**
   * Stops writing for good, so that the next incarnation resumes from the log.
   * @returns a last write with the remaining changes, if there are any.
   */
  close(nowMs: number): LogWrite | undefined {
    const last =
      this.#isEnabled && this.#changed.size > 0 ? this.#writeChanged(false, nowMs) : undefined;
    this.#isEnabled = false;
    this.#needsRewrite = false;
    this.#isUnavailable = true;
    return last;
  }

  /** Called after the queue was restored from the log, when both have the same contents. */
  restored(): void {
    this.#queue.takeChanges();
    this.#needsRewrite = false;
  }

  writeFinished(write: number, succeeded: boolean, nowMs: number): void {
    const failed = succeeded ? undefined : this.#inFlight.get(write);
    this.#inFlight.delete(write);
    this.#isUnavailable = !succeeded;
    if (failed === undefined) return;
    for (const sequence of failed.sequences) this.#changed.add(sequence);
    this.#needsRewrite ||= failed.isSnapshot;
    this.#retryAtMs = nowMs + retryMs;
  }

  nextDeadlineMs(): number {
    return this.#changed.size > 0 && this.#inFlight.size === 0 ? this.#retryAtMs : Infinity;
  }

  /**
   * Called after each tick with the sequences that changed. Changes made during a write are batched
   * into the next one (group commit).
   * @returns the write to start now, if any.
   */
  next(changes: Iterable<number>, nowMs: number): LogWrite | undefined {
    const isSnapshot = this.#needsRewrite;
    if (!this.#isEnabled && !isSnapshot) return undefined;
    if (!this.#isEnabled) this.#changed.clear();
    else for (const it of isSnapshot ? this.#queue.sequences() : changes) this.#changed.add(it);
    if (nowMs < this.#retryAtMs || this.#inFlight.size > 0) return undefined;
    if (!isSnapshot && this.#changed.size === 0) return undefined;
    this.#needsRewrite = false;
    return this.#writeChanged(isSnapshot, nowMs);
  }

  /** Empties the log after a hand-over. */
  clear(): LogWrite | undefined {
    return this.#isEnabled ? this.#write([], [], true) : undefined;
  }

  #writeChanged(isSnapshot: boolean, nowMs: number): LogWrite {
    const sequences = [...this.#changed];
    this.#changed.clear();
    const records = sequences.map((it) => recordAt(this.#queue, it, nowMs));
    return this.#write(records, sequences, isSnapshot);
  }

  #write(records: LogWrite["records"], sequences: number[], isSnapshot: boolean): LogWrite {
    this.#writes += 1;
    this.#inFlight.set(this.#writes, { sequences, isSnapshot });
    return { type: "writeLog", write: this.#writes, records, isSnapshot };
  }
}
