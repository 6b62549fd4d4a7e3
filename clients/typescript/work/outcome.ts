import type { Outcome as OutcomeMessage } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  JsonLossError,
  type MessageCodec,
  parseLosslessJson,
} from "../../../sidecar/work/shared-with-clients.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

/** An error of the worker. */
export interface ApplicationError {
  /** The code that the worker set. */
  readonly code: string;
  readonly message: string;
  /** True if all attempts failed, false if the worker rejected the job. */
  readonly retryable: boolean;
  /** The `details` of the worker's error, if any. They stay text if an integer would change. */
  readonly details: unknown;
}

/** Why there is neither a result nor an error of the worker. */
export interface SystemError {
  /**
   * From the queue: `CANCELLED`, `DEADLINE_EXCEEDED`, `ATTEMPTS_EXHAUSTED`, `QUEUE_FULL`,
   * `QUEUE_LOST`, `UNKNOWN_DEMAND`, `IDEMPOTENCY_CONFLICT`, `PAYLOAD_TOO_LARGE`, `INVALID_PAYLOAD`,
   * `TENANT_ERASED`, `DRAINING`, … (docs/reference/errors.md). From the SDK: `DEMAND_CLOSED`,
   * `SIDECAR_UNREACHABLE`, `CONTRACT_MISMATCH`, `INVALID_RESULT`, `NODE_FAILED`.
   */
  readonly code: string;
  readonly message: string;
}

/** How a job ended. `kind` says which of the three it is. */
export type Outcome<Res> = {
  /** 1, and one more each time that a dead job is tried again. 0 if the job was refused. */
  readonly run: number;
  /** The pod or program that did the work, if it is known. */
  readonly worker?: string;
} & (
  | { readonly kind: "result"; readonly result: Res }
  | { readonly kind: "error"; readonly error: ApplicationError }
  | { readonly kind: "system"; readonly system: SystemError }
);

/** The outcome of a job that never entered a queue, or that the SDK no longer watches. */
export function refusedOutcome({ code, message }: SystemError): Outcome<never> {
  return { run: 0, kind: "system", system: { code, message } };
}

/** Decodes an outcome. A result that this program's contract cannot read is `INVALID_RESULT`. */
export function decodeOutcome<Res>(codec: MessageCodec<Res>, sent: OutcomeMessage): Outcome<Res> {
  const { run, kind } = sent;
  const worker = sent.worker || undefined;
  if (kind.case === "error") {
    const { code, message, retryable, details } = kind.value;
    const error = { code, message, retryable, details: parseDetails(details) };
    return { run, worker, kind: "error", error };
  }
  if (kind.case !== "result") {
    const { code = "INTERNAL", message = "The outcome is of an unknown kind." } = kind.value ?? {};
    return { run, worker, kind: "system", system: { code, message } };
  }
  try {
    return { run, worker, kind: "result", result: codec.fromBinary(kind.value) };
  } catch (error) {
    const code = error instanceof JsonLossError ? "INVALID_PAYLOAD" : "INVALID_RESULT";
    const message = `The result is not a valid ${codec.typeName}: ${errorMessage(error)}.`;
    return { run, worker, kind: "system", system: { code, message } };
  }
}

function parseDetails(details: string): unknown {
  if (details === "") {
    return undefined;
  }
  try {
    return parseLosslessJson(Buffer.from(details));
  } catch {
    return details;
  }
}
