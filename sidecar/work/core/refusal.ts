import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** The refusal codes of queues and workers, a subset of the API's error codes. */
export type WorkRefusalCode =
  | "INVALID_ARGUMENT"
  | "UNKNOWN_DEMAND"
  | "UNKNOWN_JOB"
  | "UNKNOWN_LEASE"
  | "UNKNOWN_PRESENCE"
  | "ALREADY_ENDED"
  | "IDEMPOTENCY_CONFLICT"
  | "TENANT_ERASED"
  | "STALE_LEASE"
  | "QUEUE_LOST"
  | "OUTCOME_DROPPED"
  | "PAYLOAD_TOO_LARGE"
  | "INVALID_PAYLOAD"
  | "QUEUE_FULL"
  | "QUEUE_AWAY"
  | "STORAGE_FULL"
  | "TOO_MANY_WAITERS"
  | "DRAINING";

/** An expected refusal. It has the shape of the API's refusals, so it is passed on unchanged. */
export interface WorkRefusal {
  readonly code: WorkRefusalCode;
  /** One or two sentences: what was refused, the value, the limit, and what to do. */
  readonly detail: string;
  /** The limit that was exceeded. */
  readonly bound?: number | string;
  /** The value that exceeded it. */
  readonly value?: number | string;
  /** How long the caller should wait before it tries again. */
  readonly retryAfterMs?: number;
}

/** The refusal for a string that no sidecar can have issued as a job id. */
export const invalidJobId: WorkRefusal = {
  code: "UNKNOWN_JOB",
  detail: "This is not a valid job id. Use the id from the answer when the job was added.",
};

export const invalidCursor: WorkRefusal = {
  code: "INVALID_ARGUMENT",
  detail: "This is no cursor of this call. Send `next` of the response before, or no cursor.",
};

/** The refusal for an add to a Demand that is no longer configured. */
export function removedDemand(name: string): WorkRefusal {
  const detail =
    `The Demand ${name} was removed, or no longer selects this program. Restore its manifest ` +
    "to add jobs.";
  return { code: "UNKNOWN_DEMAND", detail };
}

/** Expected refusals are returned, not thrown. */
export type WorkResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly refusal: WorkRefusal };

export function refused(refusal: WorkRefusal): {
  readonly ok: false;
  readonly refusal: WorkRefusal;
} {
  return { ok: false, refusal };
}

export function refusalIf(refusal: WorkRefusal | undefined): WorkResult<never> | undefined {
  return refusal && refused(refusal);
}

export type WorkErrorCode = "INVALID_OPTION" | "BROKEN_INVARIANT";

/** A bug in the caller (an option out of range) or in an engine (a broken invariant). */
export class WorkError extends CodedError<WorkErrorCode> {}

export function foreignJobId(demand: string): WorkRefusal {
  return { code: "UNKNOWN_JOB", detail: `The Demand ${demand} has no job with this id.` };
}

/** How long a producer should wait after QUEUE_FULL. */
export const fullRetryMs = 1_000;
