/** The problems that `spillway status` reports: a message for people and a code for scripts. */
import type { JobLoss } from "../../resources/index.ts";

/**
 * All problem codes. Scripts match on them, docs/reference/errors.md lists them, and each has a row
 * in docs/operations/what-can-break.md.
 */
export const problemCodes = [
  /** No worker is connected to the queue of a Demand. */
  "NO_WORKER",
  /** A queue has fewer workers than `desiredProviders`. */
  "WORKERS_MISSING",
  /** New jobs were refused in the last minutes because a queue, or a tenant's part, was full. */
  "QUEUE_FULL",
  /** Attempts keep failing, or jobs wait for retries. The sentence has the most common error. */
  "ATTEMPTS_FAILING",
  /** Jobs were given up in the last minutes: a worker rejected them, or all attempts failed. */
  "JOBS_DEAD",
  /** Dead jobs were deleted in the last minutes, because of `deadLetter.maxJobs`. */
  "DEAD_JOBS_DROPPED",
  /** Dead jobs take 80 % or more of a queue's room, or of a tenant's. At 100 % adds are refused. */
  "DEAD_JOBS_FILL_QUEUE",
  /** Idempotency keys take 80 % or more of their room. At 100 % new keys are refused. */
  "KEYS_NEARLY_FULL",
  /** Schedules add no runs, because SQL has given them an invalid request, expression or zone. */
  "SCHEDULES_DEAD",
  /** Stored schedules have an expression or a zone with several readings. They go on as before. */
  "SCHEDULES_AMBIGUOUS",
  /** Runs of a schedule wait for the jobs of a paused tenant. Later runs pass them. */
  "RUNS_WAIT_FOR_TENANT",
  /** Unfinished jobs were lost in the last hour. */
  "JOBS_LOST",
  /** A Demand was removed, or its selector changed, before all jobs had ended. */
  "DEMAND_REMOVED",
  /** No pod reports as the primary of a replicated queue, so adds wait. */
  "NO_PRIMARY",
  /** A pod of a Demand with `store: Postgres` cannot use its database, or uses another one. */
  "DATABASE_AWAY",
  /** The primary of such a Demand has lately needed a second or more to find new rows. */
  "DATABASE_SLOW",
  /** Every role may call routines of the schema, or some role may write to its tables. */
  "DATABASE_OPEN",
  /**
   * A Demand has unfinished jobs in the database, but no primary, or it now has another store. Or a
   * node leaves a Demand with limits or schedules to an older node.
   */
  "DEMAND_UNSERVED",
  /** A replicated queue has no backup, so it would be lost with its primary. */
  "NO_BACKUP",
  /** The backup of a replicated queue does not confirm, and the primary has no new term yet. */
  "QUEUE_STALLED",
  /** The manifest or a call has paused a Demand: nothing is granted. */
  "DEMAND_PAUSED",
  /** For a minute, workers have given jobs back, because they have no code for their kind. */
  "KIND_UNKNOWN",
  /** For ten minutes, no page was added to an unfinished batch, and none of its jobs has ended. */
  "BATCH_STALLED",
  /** For a minute, jobs could have run, but a worker with free slots has got none of them. */
  "DELIVERY_STALLED",
  /** The application of a Capability gets no jobs. The sentence says why. */
  "NOT_DELIVERING",
  /** An application took longer than its leases, so its results came too late. */
  "LEASES_LOST",
  /** Results of an application were refused. The sentence has the field and the rule. */
  "RESULTS_REFUSED",
  /** A Capability and a Demand have the same messages, but their contracts differ. */
  "INCOMPATIBLE",
  /** The SQS port cannot be opened, or an unknown queue or action was refused lately. */
  "SQS_REFUSED",
  /** The table of a SessionTier cannot be used in a pod. */
  "TIER_NOT_SERVING",
  /** The table of a SessionTier is full, so sessions were removed before their end. */
  "SESSIONS_EVICTED",
  /** The Redis listener has refused commands or dropped writes lately. Libraries hide that. */
  "COMMANDS_REFUSED",
  /** The relief pods of a SessionTier use fewer than three nodes, although another one is free. */
  "RELIEF_PODS_SHARE_NODE",
  /** All relief pods of a SessionTier lost their sessions, or two nodes their last writes. */
  "SESSIONS_LOST",
  /** The disk of a relief node is too slow, or its store was damaged in the last hour. */
  "DISK_UNHEALTHY",
  /** A relief node has refused calls in the last minute, because they could not start in time. */
  "TIER_OVERLOADED",
  /** The Valkey of a SessionTier may evict keys, so a revocation by tag may miss sessions. */
  "STORE_MAY_EVICT",
  /** The certificate of a node of `spillway run` expires within 30 days, or has expired. */
  "CERTIFICATE_ENDS",
  /** Two sidecars cannot connect, so a queue has fewer workers. */
  "PEER_NOT_CONNECTED",
  /** A sidecar does not answer, or has no configuration yet. */
  "SIDECAR_SILENT",
  /** A pod that keeps shared sessions is not ready. The sentence says why. */
  "SIDECAR_NOT_READY",
  /** A pod with a sidecar does not run, or its node is not ready. A finished pod is no problem. */
  "POD_NOT_RUNNING",
  /** A workload lacks pods, because the webhook failed or refused them. */
  "PODS_REFUSED",
  /** No operator holds and renews the Lease. */
  "NO_OPERATOR",
  /** A pod runs, but is not ready. */
  "POD_NOT_READY",
  /** No sidecar could be asked. The numbers come from the status of the resources. */
  "NOT_LIVE",
  /** The namespace has too many sidecars to ask all of them. */
  "NOT_ALL_ASKED",
  /** A resource has no status, so no operator has read it. */
  "NO_STATUS",
  /** A resource has a bad condition. The sentence has its reason and message. */
  "CONDITION",
  /** A program or its sidecar has ended. `spillway up` starts it again. */
  "STARTS_AGAIN",
  /** A program failed. It is not started again, because apps.yaml says so. */
  "PROGRAM_FAILED",
  /** A worker ended without an error, and is not started again. */
  "PROGRAM_ENDED",
  /** The selector of a resource matches no program of the folder. */
  "SELECTS_NO_PROGRAM",
  /** Several programs use a SessionTier, but each has its own sessions. */
  "NOT_SHARED",
  /** A changed file is invalid or needs a restart, so the version before it still runs. */
  "CHANGE_NOT_IN_EFFECT",
] as const;

export type ProblemCode = (typeof problemCodes)[number];

export interface Problem {
  readonly code: ProblemCode;
  /** A sentence. */
  readonly text: string;
}

/** Problems in `spillway status --json`: two lists in the same order. */
export interface ProblemLists {
  readonly problems: readonly string[];
  readonly problemCodes: readonly ProblemCode[];
}

export function toProblemLists(found: readonly Problem[]): ProblemLists {
  return {
    problems: found.map(({ text }) => text),
    problemCodes: found.map(({ code }) => code),
  };
}

/** @param text A clause or a sentence. */
export function problem(code: ProblemCode, text: string): Problem {
  return { code, text: sentence(text) };
}

/** Jobs that are stranded in a database are not lost. */
export function codeOfLoss({ cause }: Pick<JobLoss, "cause">): ProblemCode {
  return cause === "Stranded" ? "DEMAND_UNSERVED" : "JOBS_LOST";
}

/** Adds a full stop if there is none. */
export function sentence(text: string): string {
  return text.endsWith(".") ? text : `${text}.`;
}

/** Names and job ids come from sidecars. Only safe ones go into a command that users paste. */
export const shellSafe = /^\w[-\w.]{0,255}$/;
