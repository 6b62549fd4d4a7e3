/**
 * The dead jobs of a queue. Each stays for `deadLetter.maxAge`, and beyond that as long as the
 * record of its batch. ../queue/dead-room.ts says what limits their number.
 */
import { TenantUsage } from "../../../runtime/pure/tenant-room.ts";
import type { Job, KnownJob } from "../core/job.ts";
import { type Charge, chargeOf } from "../core/memory-charge.ts";
import type { Batches } from "./batches.ts";
import type { DemandOptions } from "./demand-options.ts";
import { OutcomeLog } from "./outcome-log.ts";

export class DeadJobs {
  /** Their number, and the bytes of their requests. */
  readonly usage = new TenantUsage();
  /** The number that have left because of their age or `deadLetter.maxJobs`. */
  dropped = 0;
  /** When one last left because of `deadLetter.maxJobs`. */
  overflowAtMs = -Infinity;
  readonly #log = new OutcomeLog();
  readonly #batches: Batches;
  readonly #drop: (job: KnownJob) => void;

  /** @param drop called for each job that has left because of its age or the limit. */
  constructor(batches: Batches, drop: (job: KnownJob) => void) {
    this.#batches = batches;
    this.#drop = drop;
  }

  get heapBytes(): number {
    return this.#log.heapBytes;
  }

  get payloadBytes(): number {
    return this.#log.payloadBytes;
  }

  /** The tenant that has most of them, and the one that has most bytes. */
  get largestTenants(): (string | undefined)[] {
    return this.#log.largestTenants;
  }

  /** An estimate, in which all jobs take as much heap. */
  chargeOf(tenant: string): Charge {
    const { jobs = 0, bytes = 0 } = this.usage.partOf(tenant) ?? {};
    return chargeOf((this.heapBytes * jobs) / Math.max(1, this.usage.jobs), bytes);
  }

  countOf(tenant: string | undefined): number {
    return this.#log.countOf(tenant);
  }

  /** The most recent one, and when it died. */
  last(): { readonly job: Job; readonly atMs: number } | undefined {
    return this.#log.lastDead();
  }

  /** Undefined unless the job is dead. */
  diedAtMs(job: Job): number | undefined {
    return job.state === "dead" ? this.#log.endedAtMs(job) : undefined;
  }

  add(job: Job, nowMs: number): void {
    this.#log.add(job, nowMs);
    this.usage.count(job.tenant, job.request.length, 1);
  }

  /** Call it before clearing the job's outcome. */
  remove(job: Job): void {
    this.#log.remove(job);
    this.usage.count(job.tenant, job.request.length, -1);
  }

  /** The record of a batch has gone, so the next `trim` tests the jobs again that were kept. */
  release(): void {
    this.#log.forgetKept();
  }

  trim({ maxJobs = Infinity, maxAgeMs }: DemandOptions["deadLetter"], nowMs: number): void {
    for (const job of this.#log.expire(maxAgeMs, nowMs, this.#isHeld)) this.#left(job, nowMs);
    while (this.#log.size > maxJobs) {
      const job = this.#log.evict("count", maxJobs);
      if (job === undefined) return;
      this.overflowAtMs = nowMs;
      this.#batches.markDropped(job.batch);
      this.#left(job, nowMs);
    }
  }

  nextDeadlineMs({ maxJobs = Infinity, maxAgeMs }: DemandOptions["deadLetter"]): number {
    return this.#log.size > maxJobs ? 0 : this.#log.nextExpiryMs(maxAgeMs);
  }

  readonly #isHeld = ({ batch }: KnownJob): boolean => this.#batches.hasRecord(batch);

  #left(job: KnownJob, nowMs: number): void {
    this.#batches.orphan(job.checkpoint, nowMs);
    this.usage.count(job.tenant, job.request?.length ?? 0, -1);
    this.dropped += 1;
    this.#drop(job);
  }
}
