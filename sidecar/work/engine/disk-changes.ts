import type { DemandQueue } from "./demand-queue.ts";
import type { LastingEffect } from "./lasting-events.ts";
import { recordAt } from "./queue-copy.ts";

/** The delay before a failed write is retried. */
const againMs = 5_000;

type Keep = Extract<LastingEffect, { readonly type: "keep" }>;

/** Decides what to write to a queue's write-ahead log, and tracks which writes have finished. */
export class DiskChanges {
  readonly #queue: DemandQueue;
  #isWanted = false;
  /** The log is empty or outdated, so the next write must replace all of it. */
  #isOld = false;
  /** The sequences that have changed since the last write began. */
  readonly #changed = new Set<number>();
  /** The writes in flight, by number. */
  readonly #writing = new Map<number, Pick<Keep, "isWhole"> & { readonly sequences: number[] }>();
  #writes = 0;
  /** The last write failed, or the log is closed. Replies do not wait for the disk then. */
  #isAway = false;
  /** The earliest time for the next write. */
  #atMs = 0;

  constructor(queue: DemandQueue) {
    this.#queue = queue;
    this.use(queue.isOnDisk);
  }

  get isWanted(): boolean {
    return this.#isWanted;
  }

  /** The number of the write that contains the latest changes, or will contain them. */
  get lastWrite(): number {
    return this.#changed.size > 0 ? this.#writes + 1 : this.#writes;
  }

  /** All writes up to this number have finished. Infinity while the disk is unavailable. */
  get endedWrite(): number {
    if (this.#isAway) return Infinity;
    const [oldest] = this.#writing.keys();
    return oldest === undefined ? this.#writes : oldest - 1;
  }

  /** Turns logging on or off. */
  use(isWanted: boolean): void {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    this.#isOld = true;
    if (isWanted) this.#queue.noteChanges(true);
  }

  /**
   * Stops writing for good, so that the next incarnation resumes from the log.
   * @returns a last write with the remaining changes, if there are any.
   */
  leave(nowMs: number): Keep | undefined {
    const last =
      this.#isWanted && this.#changed.size > 0 ? this.#writeChanged(false, nowMs) : undefined;
    this.#isWanted = false;
    this.#isOld = false;
    this.#isAway = true;
    return last;
  }

  /** Called after the queue was restored from the log, when both have the same contents. */
  restored(): void {
    this.#queue.takeChanges();
    this.#isOld = false;
  }

  ended(write: number, isGood: boolean, nowMs: number): void {
    const failed = isGood ? undefined : this.#writing.get(write);
    this.#writing.delete(write);
    this.#isAway = !isGood;
    if (failed === undefined) return;
    for (const sequence of failed.sequences) this.#changed.add(sequence);
    this.#isOld ||= failed.isWhole;
    this.#atMs = nowMs + againMs;
  }

  nextDeadlineMs(): number {
    return this.#changed.size > 0 && this.#writing.size === 0 ? this.#atMs : Infinity;
  }

  /**
   * Called after each tick with the sequences that changed. Changes made during a write are batched
   * into the next one (group commit).
   * @returns the write to start now, if any.
   */
  next(changes: Iterable<number>, nowMs: number): Keep | undefined {
    const isWhole = this.#isOld;
    if (!this.#isWanted && !isWhole) return undefined;
    if (!this.#isWanted) this.#changed.clear();
    else for (const it of isWhole ? this.#queue.sequences() : changes) this.#changed.add(it);
    if (nowMs < this.#atMs || this.#writing.size > 0) return undefined;
    if (!isWhole && this.#changed.size === 0) return undefined;
    this.#isOld = false;
    return this.#writeChanged(isWhole, nowMs);
  }

  /** Empties the log after a hand-over. */
  clear(): Keep | undefined {
    return this.#isWanted ? this.#write([], [], true) : undefined;
  }

  #writeChanged(isWhole: boolean, nowMs: number): Keep {
    const sequences = [...this.#changed];
    this.#changed.clear();
    const records = sequences.map((it) => recordAt(this.#queue, it, nowMs));
    return this.#write(records, sequences, isWhole);
  }

  #write(records: Keep["records"], sequences: number[], isWhole: boolean): Keep {
    this.#writes += 1;
    this.#writing.set(this.#writes, { sequences, isWhole });
    return { type: "keep", write: this.#writes, records, isWhole };
  }
}
