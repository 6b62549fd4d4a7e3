import { CodedError } from "../../../runtime/pure/coded-error.ts";

export type WebhookErrorCode = "LISTEN_FAILED";

/** The webhook's port could not be opened. */
export class WebhookError extends CodedError<WebhookErrorCode> {}
