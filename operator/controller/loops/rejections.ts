/** Requests that the API server rejects with a persistent error are retried slowly, or never. */
import {
  ApiError,
  type ApiErrorCode,
  type Reconcile,
  type ReconcileResult,
} from "../../kubernetes/index.ts";
import type { ErrorLog } from "../error-log.ts";

/** The same request would fail again, whatever permissions are granted. */
const terminalCodes: ReadonlySet<ApiErrorCode> = new Set(["BAD_REQUEST", "INVALID"]);

/** The same request would fail again until a permission, a policy or a spec changes. */
const lastingCodes: ReadonlySet<ApiErrorCode> = new Set([...terminalCodes, "FORBIDDEN", "REFUSED"]);

/** The requeue delay after a rejection. A change of the object still enqueues it at once. */
export const rejectedRetryMs = 60_000;

/** Whether retrying a request is useless until the spec that caused it changes. */
export function isTerminal(error: unknown): boolean {
  return error instanceof ApiError && terminalCodes.has(error.code);
}

/** Whether retrying a request is useless until somebody changes something. */
export function isLasting(error: unknown): error is ApiError {
  return error instanceof ApiError && lastingCodes.has(error.code);
}

export interface SlowRetryOptions {
  /** The kind in the log, such as the controller's name. */
  readonly kind: string;
  /** Where the rejections are logged. */
  readonly errorLog: ErrorLog;
}

/**
 * Wraps a reconcile. A lasting rejection is logged as an error, and requeues the key after
 * `rejectedRetryMs` instead of with backoff. Other errors are rethrown. The key is requeued even
 * after a terminal rejection, for the rest of its work, so a reconcile must remember that itself.
 */
export function withSlowRetry(
  reconcile: Reconcile,
  { kind, errorLog }: SlowRetryOptions,
): Reconcile {
  return async (key, context): Promise<ReconcileResult> => {
    try {
      return await reconcile(key, context);
    } catch (error) {
      if (error instanceof LaterError) return { requeueAfterMs: error.afterMs };
      if (!isLasting(error)) throw error;
      errorLog.report({
        level: "error",
        kind,
        code: error.code,
        fields: { key, error },
        message:
          "the API server refuses this request. Correct the object, or give the operator the permission",
      });
      return { requeueAfterMs: rejectedRetryMs };
    }
  };
}

/** Postpones a reconcile so that others can run. It is not a failure, and causes no backoff. */
export class LaterError extends Error {
  override readonly name = "LaterError";
  readonly afterMs: number;

  constructor(message: string, afterMs: number) {
    super(message);
    this.afterMs = afterMs;
  }
}
