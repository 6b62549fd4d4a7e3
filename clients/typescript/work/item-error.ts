/** The errors that a producer gets for its items. */
import { brandError } from "../error-brand.ts";
import type { ApplicationError, Outcome, SystemError } from "./outcome.ts";

/** The fields of an {@link ItemError}: why a call has ended without a ticket or an outcome. */
export interface Refusal extends SystemError {
  readonly mayBeAdded?: boolean;
  readonly retryAfterMs?: number;
}

/**
 * An item was refused, has ended without a result, or cannot be reached. Match on `code`.
 * @example
 * try {
 *   await mails.add({ to: "ann@example.com" });
 * } catch (error) {
 *   if (!(error instanceof ItemError && error.code === "QUEUE_FULL")) throw error;
 *   console.log("The queue is full. Try again later.");
 * }
 */
export class ItemError extends Error {
  override readonly name: string = "ItemError";
  /** For example `QUEUE_FULL`, `CANCELLED` or `QUEUE_AWAY`. docs/reference/errors.md lists them. */
  readonly code: string;
  /**
   * The call that has failed has added an item, or may have, because the queue has not responded.
   * Repeat such a call only with an `idempotencyKey`.
   */
  readonly mayBeAdded: boolean;
  /** How long to wait before the call is repeated, in ms, if the queue has said so. */
  readonly retryAfterMs: number | undefined;

  static {
    brandError(this, "ItemError");
  }

  constructor({ code, message, mayBeAdded, retryAfterMs }: Refusal, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    this.mayBeAdded = mayBeAdded ?? false;
    this.retryAfterMs = retryAfterMs || undefined;
  }
}

/**
 * The worker has rejected the item, or its last attempt has failed. `code` is the worker's.
 * @example
 * try {
 *   await mails.addAndWait({ to: "nobody" });
 * } catch (error) {
 *   if (!(error instanceof WorkerError)) throw error;
 *   console.log(error.code, error.details);
 * }
 */
export class WorkerError extends ItemError {
  override readonly name = "WorkerError";
  /** True if all attempts failed, false if the worker rejected the item. */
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
 * @param mayBeAdded whether the call that waits has also added the item.
 * @throws {ItemError} unless the outcome is a result.
 */
export function resultOf<Res>(outcome: Outcome<Res>, mayBeAdded: boolean): Res {
  if (outcome.kind === "result") return outcome.result;
  if (outcome.kind === "error") throw new WorkerError(outcome.error, mayBeAdded);
  throw new ItemError({ ...outcome.system, mayBeAdded });
}
