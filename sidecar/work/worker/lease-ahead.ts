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
 * **Beside a flood** a small tenant would wait twice: for credit, and behind the parked jobs. So:
 * - While it leases ahead, the worker gives each demand one *spare* credit. The queue uses it only
 *   for a sparse tenant (../core/fairness.ts), or for an urgent job while none runs. It is counted
 *   apart from the other credit, so it is never hoarded, and a queue that ignores it loses nothing.
 * - Urgent jobs are parked before the others, and within both, the jobs of sparse tenants come
 *   first. Tenants with backlogs stay in the order of their grants, because turns in the worker
 *   would undo their weights. A job that has waited for half its time is not passed any more.
 *
 * **A worker that turns slow** gives back what has not started within `aheadParkMs`, without
 * counting an attempt. It then forgets its run times, so it leases nothing ahead until jobs end
 * quickly again. When a job asks for a pause, the worker releases the parked jobs at once.
 *
 * Source of sparse tenants: RFC 8290, "The Flow Queue CoDel Packet Scheduler", 2018.
 */
import type { Delivery } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { maxAheadRunMs } from "../core/credit-limits.ts";
import type { HeldLease, PoolChannel } from "./held-lease.ts";

/** How much work is leased ahead. It is rounded up to whole jobs. */
const horizonMs = 10;

/** How long a job that was leased ahead may wait for a slot. */
export const aheadParkMs = 50;

/** More would gain nothing. A queue also limits the bytes that have not started. */
export const maxJobsAhead = 256;

/** The mean run time follows about this many of the latest jobs. */
const meanOf = 16;

export function parkingRank({ isUrgent, isSparse }: Delivery): number {
  return (isUrgent === true ? 2 : 0) + (isSparse === true ? 1 : 0);
}

/** Its time grows only with the jobs that the lease passes. */
export function insertParked(parked: HeldLease[], lease: HeldLease, nowMs: number): void {
  const before = parked.findLastIndex(
    ({ rank, dueMs }) => rank >= lease.rank || dueMs - nowMs <= aheadParkMs / 2,
  );
  if (before === parked.length - 1) parked.push(lease);
  else parked.splice(before + 1, 0, lease);
}

/**
 * The next state of a channel's spare credit.
 * @param room how much more credit the worker may give. Undefined unless it leases ahead.
 */
export function nextSpare({ spare }: PoolChannel, room: number | undefined): PoolChannel["spare"] {
  if (room !== undefined) return room >= 0 ? "offered" : spare;
  return spare === "offered" ? "withdrawn" : spare === "used" ? "none" : spare;
}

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
