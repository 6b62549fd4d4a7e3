import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Why multicast cannot be set up as configured. */
export type MulticastErrorCode =
  | "INVALID_GROUP"
  | "INVALID_PORT"
  | "INVALID_PERIOD"
  | "INVALID_PATTERN"
  | "BIND_FAILED";

/** Multicast cannot start. The message names the setting and its value. */
export class MulticastError extends CodedError<MulticastErrorCode> {}
