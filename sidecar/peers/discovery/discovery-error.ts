import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** What this node was configured with wrongly. What peers send is refused and counted instead. */
export type DiscoveryErrorCode = "INVALID_PERIOD";

/** A value outside its bounds; the message names both. */
export class DiscoveryError extends CodedError<DiscoveryErrorCode> {}
