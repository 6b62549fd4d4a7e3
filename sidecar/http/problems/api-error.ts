import { CodedError } from "../../../runtime/pure/coded-error.ts";
import type { Refusal } from "../../refusals/refusal.ts";

/**
 * `REFUSED`: a body was rejected while it was parsed. `LISTEN_FAILED`: a listener cannot be opened.
 */
export type ApiErrorCode = "REFUSED" | "LISTEN_FAILED";

/** The error class of the HTTP module. */
export class ApiError extends CodedError<ApiErrorCode> {
  override readonly name = "ApiError";
  /** With `REFUSED`: the response for the client. */
  readonly refusal: Refusal | undefined;

  constructor(code: ApiErrorCode, message: string, options?: ErrorOptions & { refusal?: Refusal }) {
    super(code, message, options);
    this.refusal = options?.refusal;
  }
}
