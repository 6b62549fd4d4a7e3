/**
 * The operations listener's view of this node's own queues. It never queries another pod: the
 * command line queries each pod and merges the responses. All times are Unix time.
 */
import type { Refusal, Result } from "../../refusals/refusal.ts";
import type { FailureGroup, WorkerCount } from "../jobs/failure-counts.ts";
import type { JobSearch } from "../queue/job-search.ts";
import type { Attempt, JobDetails } from "../core/job.ts";
import type { HistoryStep } from "../jobs/queue-history.ts";
import type { JobState, JobInfo } from "./work-service.ts";

export interface QueueActivity {
  readonly demand: string;
  readonly steps: readonly HistoryStep[];
  readonly failures: readonly FailureGroup[];
  readonly retries: readonly FailureGroup[];
  readonly workers: readonly WorkerCount[];
}

/** A job without its result. cli/inspect/queue-reports.ts describes the fields. */
export interface JobRow {
  readonly id: string;
  readonly demand: string;
  readonly state: JobState;
  readonly kind: string | undefined;
  readonly batch: string | undefined;
  readonly createdAtMs: number;
  readonly priority: number;
  readonly attemptCount: number;
  readonly idempotencyKey: string | undefined;
  readonly orderingKey: string | undefined;
  readonly fairnessKey: string | undefined;
  readonly uniqueKey: string | undefined;
  readonly worker: string | undefined;
  readonly code: string | undefined;
  readonly message: string | undefined;
  readonly waitsForRetry: boolean;
  readonly isSleeping: boolean;
  readonly checkpointBytes: number | undefined;
  readonly preview: string | undefined;
}

export type AttemptRow = Omit<Attempt, "startedAtMs" | "message"> & {
  readonly startAtMs: number;
  readonly message?: string;
};

export interface RowQuery extends Omit<JobSearch, "after"> {
  readonly demand?: string | undefined;
  readonly cursor?: string | undefined;
}

export interface RowPage {
  readonly jobs: readonly (JobRow & { readonly cursor: string })[];
  readonly next: { readonly cursor: string; readonly createdAtMs: number } | undefined;
}

/** `restart` is a redrive that clears the checkpoint. */
export const jobActions = ["cancel", "redrive", "restart", "discard"] as const;

export type JobAction = (typeof jobActions)[number];

export interface JobChanges {
  readonly changed: readonly string[];
  readonly refused: readonly (Pick<Refusal, "code" | "detail"> & { readonly id: string })[];
}

/** A pod that is not the primary has no jobs. */
export interface OwnQueueService {
  /** @param demand if absent, all Demands. */
  activity(demand: string | undefined, withSteps: boolean): QueueActivity[];
  /** The messages of the groups in `byMessage`, by their codes. */
  errorMessages(demand: string): Record<string, string>;
  /** The newest first. Refusals: INVALID_ARGUMENT for a cursor of another process. */
  list(query: RowQuery): Promise<Result<RowPage>>;
  /** Refusals: UNKNOWN_JOB, OUTCOME_DROPPED, and QUEUE_LOST if another pod may have the job. */
  job(id: string): Promise<Result<JobRow & { readonly attempts: readonly AttemptRow[] }>>;
  /** The job, with its checkpoint and what there is of its request. It is refused like `job`. */
  withPayloads(id: string): Promise<Result<JobInfo & Pick<JobDetails, "checkpoint">>>;
  /** Ignores the ids whose jobs may be at another pod. */
  change(action: JobAction, ids: readonly string[]): Promise<JobChanges>;
}
