import { CodedError } from "../../../runtime/pure/coded-error.ts";

/**
 * What can fail in this room.
 * - `CREDENTIALS_INVALID`: certificate, key and authorities cannot be used together.
 * - `LISTEN_FAILED`: the port cannot be bound.
 */
export type AgentErrorCode = "CREDENTIALS_INVALID" | "LISTEN_FAILED";

/** The one error class of `sidecar/peers/agent`. Match on `code`. */
export class AgentError extends CodedError<AgentErrorCode> {}
