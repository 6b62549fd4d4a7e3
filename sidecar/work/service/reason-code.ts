/**
 * All codes with which `explain` says why a job is not moving. docs/reference/errors.md lists
 * them.
 */
export const reasonCodes = [
  /** The job waits for its start time, or for the next attempt after a failed one. */
  "DELAYED",
  /** The job sleeps, snoozes or waits for a batch. It may sleep on after `until`. */
  "SLEEPING",
  /** Workers give jobs of this kind back, because they have no code for it. */
  "KIND_UNKNOWN",
  /** An earlier job with the same ordering key has not ended yet. */
  "ORDERING_KEY_BLOCKED",
  /** An earlier job with the same unique key has not ended yet. */
  "UNIQUE_KEY_BLOCKED",
  /** A call or a worker has paused the job's tenant. `reason` says why. */
  "TENANT_PAUSED",
  /** A worker has paused all jobs of the Demand whose cost is above 0. `reason` says why. */
  "PAUSED_BY_WORKER",
  /** As many jobs run as `maxRunning` allows, for the Demand or for the job's tenant. */
  "MAX_RUNNING",
  /** `rateLimit` allows no job yet, for the Demand or for the job's tenant. */
  "RATE_LIMITED",
  /** Urgent jobs wait. They leave the others a tenth of the cost and of the slots. */
  "URGENT_FIRST",
  /** The job's tenant has jobs of a higher priority. The job's priority gets only its share. */
  "LOWER_PRIORITY",
  /**
   * Other tenants have waiting jobs too. A free slot goes to the one that runs fewest, and a scarce
   * rate to the one that has spent least.
   */
  "TAKING_TURNS",
  /** The Demand was removed, or no longer selects the program. Its jobs are deleted later. */
  "DEMAND_REMOVED",
  /** The manifest or a call has paused the Demand, so workers get no jobs. */
  "PAUSED",
  /** The sidecar is shutting down. It accepts no new workers. Connected ones continue. */
  "DRAINING",
  /** No worker is connected to the queue. */
  "NO_WORKER",
  /** Workers are connected, but all are busy, or their programs do not ask for jobs. */
  "NO_CREDIT",
  /** The job is a retry. A worker is free, but it fails while others do not. */
  "WORKER_FAILING",
  /** The application of a worker does not listen on its port. */
  "APPLICATION_NOT_LISTENING",
  /** The application of a worker listens, but is not ready yet. */
  "APPLICATION_NOT_READY",
  /** A worker was refused, because its contract is different. */
  "TYPE_MISMATCH",
  /** A worker runs the job, or has leased it ahead. */
  "RUNNING",
  /** The worker that has the job cannot be reached. Its lease has not ended yet. */
  "WORKER_LOST",
  /** The job has ended and has an outcome. */
  "ENDED",
] as const;

export type ReasonCode = (typeof reasonCodes)[number];
