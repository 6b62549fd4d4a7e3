import { CodedError } from "../../runtime/pure/coded-error.ts";

/** The errors that this module throws to the rest of the operator. Sidecars get a Refusal. */
export type ControlErrorCode =
  /** The Secret does not hold a CA that this version can use. */
  | "AUTHORITY_MALFORMED"
  /** Every attempt to write the Secret lost to another writer. */
  | "AUTHORITY_CONFLICT"
  /** The listener cannot be opened. */
  | "LISTEN_FAILED"
  /** An option is out of range. */
  | "OPTION_INVALID"
  /** The control plane is closed. */
  | "CLOSED";

export class ControlError extends CodedError<ControlErrorCode> {}
