/**
 * The outcomes that a queue retains: its jobs that are done, cancelled or expired.
 *
 * A job of a batch stays with the batch's record (batches.ts), and any other for
 * `retention.maxAge`. The two kinds share `retention.maxBytes` and the pod's memory as tenants
 * share a queue: the children may have eight times as much as the others.
 *
 * A busy queue always has as many of the others as fit, and every major collection marks them. So
 * each counts for at least the charge of a job, unless the manifest has chosen their number.
 *
 * An outcome that a limit forces out before its age must not look like a job that is long gone.
 * Remembering its id would take the memory that is lacking. So one record says until when any
 * missing job may be such a one, and the record of a batch says whether it has lost a child.
 */
import { exceedsRoom } from "../../../runtime/pure/tenant-room.ts";
import { EndedJob, type KnownJob } from "../core/job.ts";
import { recordBytes } from "../core/memory-charge.ts";
import { evictionBatch, type Measure } from "../core/retention-shares.ts";
import type { Batches } from "./batches.ts";
import type { DemandOptions } from "./demand-options.ts";
import { OutcomeLog } from "./outcome-log.ts";
import type { QueueRecord, RecordOf, RestoredRecord, StateRecords } from "./state-records.ts";

type Retention = DemandOptions["retention"];

/** The record of early drops lasts this much of `maxAge` longer, so that it is rarely written. */
const earlyDropSlack = 1 / 64;

/** For this long after the bytes have forced an outcome out, an excerpt would not last either. */
const crowdedMs = 10_000;

export class Outcomes {
  readonly #records: StateRecords;
  readonly #batches: Batches;
  readonly #drop: (job: KnownJob) => void;
  readonly #plain = new OutcomeLog();
  readonly #children = new OutcomeLog();
  #earlyDrop: { readonly sequence: number; readonly untilMs: number } | undefined;
  #crowdedUntilMs = -Infinity;
  #batchDueAtMs = -Infinity;
  #dropped = 0;

  /** @param drop called for each job that has left because of its age or a limit. */
  constructor(records: StateRecords, batches: Batches, drop: (job: KnownJob) => void) {
    this.#records = records;
    this.#batches = batches;
    this.#drop = (job) => {
      this.#dropped += 1;
      drop(job);
    };
  }

  /** The number of jobs that have left because of their age or a limit. */
  get dropped(): number {
    return this.#dropped;
  }

  /** Whether a missing job may have been forced out before its age. */
  get hasDroppedEarly(): boolean {
    return this.#earlyDrop !== undefined || this.#batches.hasDroppedChildren;
  }

  /** Without the excerpts. */
  get sizeBytes(): number {
    return this.#plain.sizeBytes + this.#children.sizeBytes;
  }

  get excerptBytes(): number {
    return this.#plain.excerptBytes + this.#children.excerptBytes;
  }

  get heapBytes(): number {
    return this.#plain.heapBytes + this.#children.heapBytes;
  }

  get payloadBytes(): number {
    return this.#plain.payloadBytes + this.#children.payloadBytes;
  }

  hasRoomForExcerpts(nowMs: number): boolean {
    return nowMs >= this.#crowdedUntilMs;
  }

  add(job: EndedJob, nowMs: number): void {
    (this.#batches.holdChild(job) ? this.#children : this.#plain).add(job, nowMs);
    this.#batchDueAtMs = nowMs + evictionBatch.delayMs;
  }

  /** Removes a job that is discarded, or stored elsewhere. */
  remove(job: EndedJob): void {
    (this.#batches.releaseChild(job) ? this.#children : this.#plain).remove(job);
  }

  /** Drops the children of a record that has gone. */
  dropChildren(jobs: Iterable<EndedJob>): void {
    for (const job of jobs) {
      this.#children.remove(job);
      this.#drop(job);
    }
  }

  /** Drops what has expired or exceeds the limits. */
  trim(retention: Retention, nowMs: number): void {
    const { maxJobs = Infinity, maxBytes, maxAgeMs } = retention;
    for (const job of this.#plain.expire(maxAgeMs, nowMs)) this.#drop(job);
    if (this.#earlyDrop !== undefined && this.#earlyDrop.untilMs <= nowMs) {
      this.#records.remove(this.#earlyDrop.sequence);
      this.#earlyDrop = undefined;
    }
    if (nowMs < this.#evictionAtMs(retention)) return;
    this.evict("bytes", maxBytes, retention, nowMs);
    this.evict("count", maxJobs, retention, nowMs);
    const maxPlain = maxPlainOf(retention);
    if (this.#plain.size > maxPlain) this.noteEarlyDrop(maxAgeMs, nowMs);
    while (this.#plain.size > maxPlain) this.#evictOne(false, "count", maxPlain);
  }

  /** Forces outcomes out until they are within a limit. */
  evict(measure: Measure, limit: number, { maxAgeMs }: Retention, nowMs: number): void {
    const [plain, children] = [this.#plain, this.#children];
    if (plain.amount(measure) + children.amount(measure) <= limit) return;
    if (measure === "bytes") this.#crowdedUntilMs = nowMs + crowdedMs;
    this.noteEarlyDrop(maxAgeMs, nowMs);
    while (plain.amount(measure) + children.amount(measure) > limit) {
      const isChild = exceedsRoom(children.amount(measure), plain.amount(measure));
      if (!this.#evictOne(isChild, measure, limit)) return;
    }
  }

  noteEarlyDrop(maxAgeMs: number, nowMs: number): void {
    if (nowMs + maxAgeMs <= (this.#earlyDrop?.untilMs ?? -Infinity)) return;
    this.#setEarlyDrop(nowMs + (1 + earlyDropSlack) * maxAgeMs, this.#earlyDrop?.sequence);
  }

  restore({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"earlyDrop">>): void {
    this.#setEarlyDrop(recordedAtMs + record.remainingMs, sequence);
  }

  /** See `OutcomeLog.trimExcerpts`. Those of children go first. */
  trimExcerpts(maxBytes: number): readonly KnownJob[] {
    const ofChildren = this.#children.trimExcerpts(maxBytes - this.#plain.excerptBytes);
    const others = this.#plain.trimExcerpts(maxBytes);
    return ofChildren.length === 0 ? others : [...ofChildren, ...others];
  }

  nextDeadlineMs(retention: Retention): number {
    return Math.min(
      this.#plain.nextExpiryMs(retention.maxAgeMs),
      this.#earlyDrop?.untilMs ?? Infinity,
      this.#evictionAtMs(retention),
    );
  }

  /** @returns false if there is none. */
  #evictOne(isChild: boolean, measure: Measure, limit: number): boolean {
    const job = (isChild ? this.#children : this.#plain).evict(measure, limit);
    if (job === undefined) return false;
    if (isChild && job instanceof EndedJob) this.#batches.releaseChild(job);
    if (isChild) this.#batches.markDropped(job.batch);
    this.#drop(job);
    return true;
  }

  /** A slight excess may wait. */
  #evictionAtMs(retention: Retention): number {
    const { maxJobs = Infinity, maxBytes } = retention;
    const count = this.#plain.size + this.#children.size;
    const usedShare = Math.max(
      count === 0 ? 0 : count / maxJobs,
      this.sizeBytes / maxBytes,
      this.#plain.size / maxPlainOf(retention),
    );
    if (usedShare <= 1) return Infinity;
    return usedShare < 1 + evictionBatch.share ? this.#batchDueAtMs : 0;
  }

  #setEarlyDrop(untilMs: number, sequence: number | undefined): void {
    const record = (nowMs: number): QueueRecord => ({
      case: "earlyDrop",
      value: { $typeName: "spillway.queues.v1.EarlyDropRecord", remainingMs: untilMs - nowMs },
    });
    this.#earlyDrop = { untilMs, sequence: this.#records.put({ record }, sequence) };
  }
}

/** The most outcomes that are of no batch. */
function maxPlainOf({ maxJobs, maxBytes }: Retention): number {
  return maxJobs === undefined ? Math.ceil(maxBytes / recordBytes.job) : Infinity;
}
