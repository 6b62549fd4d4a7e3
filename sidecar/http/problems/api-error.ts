import type { Refusal } from "../../refusals/refusal.ts";

/**
 * `REFUSED`: a body was rejected while it was parsed. `LISTEN_FAILED`: a listener cannot be opened.
 */
export type ApiErrorCode = "REFUSED" | "LISTEN_FAILED";

/** The error class of the HTTP module. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: ApiErrorCode;
  /** With `REFUSED`: the response for the client. */
  readonly refusal: Refusal | undefined;

  constructor(code: ApiErrorCode, message: string, options?: ErrorOptions & { refusal?: Refusal }) {
    super(message, options);
    this.code = code;
    this.refusal = options?.refusal;
  }
}
