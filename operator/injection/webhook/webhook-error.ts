import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Everything that can go wrong here for the operator's other rooms. */
export type WebhookErrorCode =
  /** The listener can't be opened. */
  "LISTEN_FAILED";

/** The error of the webhook room; match on `code`. */
export class WebhookError extends CodedError<WebhookErrorCode> {}
