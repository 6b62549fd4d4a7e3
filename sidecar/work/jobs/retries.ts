/**
 * The jobs that wait for a retry, and the rule by which a queue reports failing work. With the
 * default retries no job is dead for two hours, so dead jobs would be too late a signal. Work
 * counts as failing while one of these holds:
 * - A job that waits for its retry has failed three times in a row.
 * - At least five jobs wait for a retry, or five attempts have failed in the last minute. Either
 *   number must also reach a quarter of the jobs that were done meanwhile, so that the stray
 *   failures of a busy queue raise no alarm.
 *
 * Past attempts stop counting as soon as ten in a row have succeeded, or the queue is empty.
 */
import type { DemandReport } from "../../reports/demand-report.ts";
import { type Job, waitsForRetry } from "../core/job.ts";
import { type FailureGroup, FailureGroups } from "./failure-counts.ts";
import { failureOf } from "./job-attempts.ts";

const thresholds = { inARow: 3, failures: 5, shareOfDone: 1 / 4, successes: 10 } as const;
const windowLimits = { maxFailures: 100, maxAgeMs: 60_000 } as const;

export class Retries {
  /** The number of jobs that got their result. */
  done = 0;
  readonly #waiting = new FailureGroups();
  readonly #failedInARow = new Set<Job>();
  /** The latest failed attempts that got a retry, each with the value of `done` at its time. */
  readonly #latest: { readonly code: string; readonly atMs: number; readonly done: number }[] = [];
  /** When the last job is due that has failed in a row, and has then left the window. */
  #leftUntilMs = -Infinity;

  /** Call this when a job was delayed, or its delay has changed. */
  review(job: Job): void {
    this.remove(job);
    // A job that has only paused its tenant has not failed.
    if (!waitsForRetry(job) || job.failed === 0) return;
    this.#waiting.add(job);
    if (job.failed >= thresholds.inARow) this.#failedInARow.add(job);
  }

  remove(job: Job): void {
    this.#waiting.remove(job);
    this.#failedInARow.delete(job);
  }

  /** Call this when a waiting job leaves the queue, and stays in the database. */
  forget(job: Job): void {
    if (this.#failedInARow.has(job)) {
      this.#leftUntilMs = Math.max(this.#leftUntilMs, job.delayedUntilMs);
    }
    this.remove(job);
  }

  /** Counts a failed attempt that was not the job's last. */
  countFailure(job: Job, atMs: number): void {
    this.#latest.push({ code: failureOf(job)?.code ?? "", atMs, done: this.done });
    if (this.#latest.length > windowLimits.maxFailures) this.#latest.shift();
  }

  groups(): FailureGroup[] {
    return this.#waiting.largest();
  }

  /**
   * @param waiting the jobs that wait for a retry, by their codes, if the queue lacks some.
   * @returns undefined while the work is healthy.
   */
  failing(
    pendingJobs: number,
    nowMs: number,
    waiting: ReadonlyMap<string, number> = this.#waiting.counts(),
  ): DemandReport["failing"] {
    if (pendingJobs === 0) return undefined;
    const latest = this.#latest.filter(({ atMs }) => nowMs - atMs < windowLimits.maxAgeMs);
    const [done = 0, successes = 0] = [latest[0], latest.at(-1)].map(
      (failure) => this.done - (failure?.done ?? this.done),
    );
    const retrying = [...waiting.values()].reduce((sum, count) => sum + count, 0);
    const failures = Math.max(retrying, successes < thresholds.successes ? latest.length : 0);
    const areMany = failures >= Math.max(thresholds.failures, done * thresholds.shareOfDone);
    const isInARow = retrying > 0 && (this.#failedInARow.size > 0 || nowMs < this.#leftUntilMs);
    if (!areMany && !isInARow) return undefined;
    const counts = new Map(waiting);
    for (const { code } of latest) counts.set(code, (counts.get(code) ?? 0) + 1);
    const [code] = [...counts].reduce((most, it) => (it[1] > most[1] ? it : most));
    return { code, retrying, failed: latest.length, done };
  }
}
