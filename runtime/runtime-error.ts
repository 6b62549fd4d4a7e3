import { CodedError } from "./pure/coded-error.ts";

export type RuntimeErrorCode =
  | "DURATION_MALFORMED"
  | "DURATION_OUT_OF_RANGE"
  | "METRIC_INVALID"
  | "METRIC_DECLARED_TWICE"
  | "SHUTDOWN_STEP_TIMEOUT"
  | "CERTIFICATE_NAME_INVALID"
  | "CERTIFICATE_VALIDITY_INVALID"
  | "CERTIFICATE_ROLE_INVALID"
  | "CERTIFICATE_MALFORMED"
  | "CERTIFICATE_REQUEST_INVALID"
  | "NODE_UNSUPPORTED"
  | "CLOSED";

/** The error class of the runtime module. */
export class RuntimeError extends CodedError<RuntimeErrorCode> {}
