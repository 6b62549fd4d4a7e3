import { CodedError } from "../../runtime/pure/coded-error.ts";

export type InspectErrorCode =
  /** A command-line argument is invalid. */
  | "ARGUMENT_INVALID"
  /** The sidecar refused the input as malformed, and did nothing. */
  | "INPUT_REFUSED"
  /** No sidecar has the demand. */
  | "UNKNOWN_DEMAND"
  /** No queue has the job. */
  | "UNKNOWN_JOB"
  /** No sidecar has the session tier. */
  | "UNKNOWN_TIER"
  /** No session of the tag has the handle. */
  | "UNKNOWN_SESSION"
  /** No sidecar responds. */
  | "NOTHING_ANSWERS";

/** The default remedy for a sidecar that does not respond. */
export const seeStatus = "See its state with spillway status.";

/** An expected failure of a query, with its remedy. */
export class InspectError extends CodedError<InspectErrorCode> {
  /**
   * @param text What is wrong, as a clause.
   * @param remedy What to do, as a sentence.
   */
  constructor(code: InspectErrorCode, text: string, remedy: string) {
    super(code, `${text.replace(/\.$/, "")}. ${remedy}`);
  }
}
