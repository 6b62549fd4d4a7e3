/**
 * Lease-ahead: a worker with short jobs leases more of them than it has free slots.
 *
 * **Problem.** A slot that becomes free waits for four hops and a replication. A job of a few
 * milliseconds takes less time than that, so the worker would mostly wait.
 *
 * **Rule.** The worker pod also gives credit for the jobs that its application will finish in the
 * next `horizonMs`, by the run times that it has seen. They are parked until a slot is free. That
 * needs a backlog, so an idle worker pod sends no further Credit. It also needs the consent of
 * every joined demand (Admit), because a parked job would count towards `maxRunning` and
 * `rateLimit`. Among several tenants, a queue uses such credit only for those whose jobs are short
 * (../core/fairness.ts).
 *
 * **A worker that turns slow** gives back what has not started within `aheadParkMs`, without
 * counting an attempt. It then forgets its run times, so it leases nothing ahead until jobs end
 * quickly again. When a job asks for a pause, the worker releases the parked jobs at once.
 */
import { maxAheadRunMs } from "../core/credit-limits.ts";

/** How much work is leased ahead. It is rounded up to whole jobs. */
const horizonMs = 10;

/** How long a job that was leased ahead may wait for a slot. */
export const aheadParkMs = 50;

/** More would gain nothing. A queue also limits the bytes that have not started. */
export const maxJobsAhead = 256;

/** The mean run time follows about this many of the latest jobs. */
const meanOf = 16;

/** The run times of an application's jobs. */
export class RunTimes {
  #count = 0;
  #meanMs = 0;

  add(runMs: number): void {
    this.#count = Math.min(this.#count + 1, maxJobsAhead);
    this.#meanMs += (runMs - this.#meanMs) / Math.min(this.#count, meanOf);
  }

  forget(): void {
    this.#count = 0;
  }

  /**
   * How many jobs to lease ahead. It is at most the number of runs that were seen, so that one
   * quick job proves little.
   * @param slots those that the application uses or pulls for.
   */
  jobsAhead(slots: number): number {
    if (slots === 0 || this.#meanMs > maxAheadRunMs) return 0;
    return Math.min(this.#count, Math.ceil((slots * horizonMs) / this.#meanMs));
  }
}
