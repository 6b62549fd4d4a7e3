/**
 * The jobs and the activity of a queue, from the primary to the commands and the console's page.
 * proto/spillway/queues/v1/inspection.proto describes the fields.
 */
import type * as messages from "../../proto/gen/spillway/queues/v1/inspection_pb.ts";
import type { JobCounts } from "./demand-report.ts";
import type { Plain } from "./plain-message.ts";

export type JobState = keyof JobCounts;

export interface ListedJob extends Plain<messages.ListedJob> {
  readonly state: JobState;
  readonly attempts: readonly ListedAttempt[];
}

export interface ListedAttempt extends Plain<messages.ListedAttempt> {
  readonly end: "running" | "done" | "failed";
}

export interface ListedJobs extends Plain<messages.ListedJobs> {
  readonly jobs: readonly (ListedJob & { readonly cursor: string })[];
}

export type Payloads = Plain<messages.Payloads>;
export type PayloadText = Plain<messages.PayloadText>;
export type Activity = Plain<messages.Activity>;
export type QueueActivity = Plain<messages.QueueActivity>;
export type HistoryStep = Plain<messages.HistoryStep>;
export type FailureGroup = Plain<messages.FailureGroup>;
export type WorkerCount = Plain<messages.WorkerCount>;

/** The query of a search. A job is listed if it matches all given fields. */
export interface JobQuery {
  readonly demand?: string | undefined;
  readonly state?: JobState | undefined;
  /** The empty string selects the jobs without a kind. */
  readonly kind?: string | undefined;
  /** The id of a batch. */
  readonly batch?: string | undefined;
  /** The empty string selects the jobs without a tenant. */
  readonly tenant?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly orderingKey?: string | undefined;
  readonly isSchedule?: boolean | undefined;
  readonly olderThanMs?: number | undefined;
  /** Any key of the job. */
  readonly key?: string | undefined;
  readonly code?: string | undefined;
  /** A worker that has run one of the last attempts. */
  readonly worker?: string | undefined;
  /** A key, a kind, the name of a Demand, the end of a job id, or a part of an error. */
  readonly search?: string | undefined;
  /** From an earlier response. After a restart or a failover: INVALID_ARGUMENT. */
  readonly cursor?: string | undefined;
  /** 1 to 1,000. @default 100 */
  readonly limit?: number | undefined;
}
