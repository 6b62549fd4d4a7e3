/** The errors that a producer gets for its jobs. */
import { brandError } from "../error-brand.ts";
import type { ApplicationError, Outcome, SystemError } from "./outcome.ts";

/** The fields of a {@link JobError}: why a call has ended without a job id or an outcome. */
export interface Refusal extends SystemError {
  readonly mayBeAdded?: boolean;
  readonly retryAfterMs?: number;
}

/**
 * A job was refused, has ended without a result, or cannot be reached. Match on `code`.
 * @example
 * try {
 *   await mails.add({ to: "ann@example.com" });
 * } catch (error) {
 *   if (!(error instanceof JobError && error.code === "QUEUE_FULL")) throw error;
 *   console.log("The queue is full. Try again later.");
 * }
 */
export class JobError extends Error {
  override readonly name: string = "JobError";
  /** For example `QUEUE_FULL`, `CANCELLED` or `QUEUE_AWAY`. docs/reference/errors.md lists them. */
  readonly code: string;
  /**
   * The call that has failed has added a job, or may have, because the queue has not responded.
   * Repeat such a call only with an `idempotencyKey`.
   */
  readonly mayBeAdded: boolean;
  /** How long to wait before the call is repeated, in ms, if the queue has said so. */
  readonly retryAfterMs: number | undefined;

  static {
    brandError(this, "JobError");
  }

  constructor({ code, message, mayBeAdded, retryAfterMs }: Refusal, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.mayBeAdded = mayBeAdded ?? false;
    this.retryAfterMs = retryAfterMs || undefined;
  }
}

/**
 * The worker has rejected the job, or its last attempt has failed. `code` is the worker's.
 * @example
 * try {
 *   await mails.addAndWait({ to: "nobody" });
 * } catch (error) {
 *   if (!(error instanceof WorkerError)) throw error;
 *   console.log(error.code, error.details);
 * }
 */
export class WorkerError extends JobError {
  override readonly name = "WorkerError";
  /** True if all attempts failed, false if the worker rejected the job. */
  readonly retryable: boolean;
  /** The `details` of the worker's error. Undefined if it had none. */
  readonly details: unknown;

  static {
    brandError(this, "WorkerError");
  }

  constructor(error: ApplicationError, mayBeAdded = false) {
    super({ ...error, mayBeAdded });
    this.retryable = error.retryable;
    this.details = error.details;
  }
}

/**
 * @param mayBeAdded whether the call that waits has also added the job.
 * @throws {JobError} unless the outcome is a result.
 */
export function resultOf<Res>(outcome: Outcome<Res>, mayBeAdded: boolean): Res {
  if (outcome.kind === "result") return outcome.result;
  if (outcome.kind === "error") throw new WorkerError(outcome.error, mayBeAdded);
  throw new JobError({ ...outcome.system, mayBeAdded });
}
