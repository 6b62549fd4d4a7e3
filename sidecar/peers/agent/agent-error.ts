import { CodedError } from "../../../runtime/pure/coded-error.ts";

/**
 * - `CREDENTIALS_INVALID`: the certificate, key and CAs cannot be used together.
 * - `LISTEN_FAILED`: the port cannot be bound.
 */
export type AgentErrorCode = "CREDENTIALS_INVALID" | "LISTEN_FAILED";

export class AgentError extends CodedError<AgentErrorCode> {}
