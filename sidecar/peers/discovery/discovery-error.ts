import { CodedError } from "../../../runtime/pure/coded-error.ts";

/**
 * Errors in this node's configuration. Invalid packets of peers are refused and counted instead.
 */
export type DiscoveryErrorCode = "INVALID_PERIOD";

export class DiscoveryError extends CodedError<DiscoveryErrorCode> {}
