/** Requests that the API server rejects for a lasting reason are retried slowly, or not at all. */
import {
  ApiError,
  type ApiErrorCode,
  type Reconcile,
  type ReconcileAnswer,
} from "../kubernetes/index.ts";
import type { RefusalLog } from "./refusal-log.ts";
import { LaterError } from "./later-error.ts";

/** The same request would fail again, whatever permissions are granted. */
const terminal: ReadonlySet<ApiErrorCode> = new Set(["BAD_REQUEST", "INVALID"]);

/** The same request would fail again until a permission, a policy or a spec changes. */
const lasting: ReadonlySet<ApiErrorCode> = new Set([...terminal, "FORBIDDEN", "REFUSED"]);

/** The requeue delay after a rejection. A change of the object still enqueues it at once. */
export const refusedRetryMs = 60_000;

/** Whether retrying a request is useless until the spec that caused it changes. */
export function isTerminal(error: unknown): boolean {
  return error instanceof ApiError && terminal.has(error.code);
}

export interface RefusedSlowlyOptions {
  /** The kind in the log, such as the controller's name. */
  readonly kind: string;
  /** Where the rejections are logged. */
  readonly refusals: RefusalLog;
}

/**
 * Wraps a reconcile. A lasting rejection is logged as an error, and requeues the key after
 * `rejectedRetryMs` instead of with backoff. Other errors are rethrown. The key is requeued even
 * after a terminal rejection, for the rest of its work, so a reconcile must remember that itself.
 */
export function refusedSlowly(
  reconcile: Reconcile,
  { kind, refusals }: RefusedSlowlyOptions,
): Reconcile {
  return async (key, context): Promise<ReconcileAnswer> => {
    try {
      return await reconcile(key, context);
    } catch (error) {
      if (error instanceof LaterError) return { requeueAfterMs: error.afterMs };
      if (!(error instanceof ApiError) || !lasting.has(error.code)) throw error;
      refusals.note({
        level: "error",
        kind,
        code: error.code,
        fields: { key, error },
        sentence:
          "the API server refuses this request. Correct the object, or give the operator the permission",
      });
      return { requeueAfterMs: refusedRetryMs };
    }
  };
}
