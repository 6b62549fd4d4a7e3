import type { Config } from "./config.ts";
import { thisProgram } from "./program.ts";

/**
 * The configuration of this program. With a sidecar you need none, because `SPILLWAY_SOCKET` names
 * its socket. Otherwise call `CML.Config` before you use a Demand or create a Capability.
 */
export const CML: { readonly Config: Config } = { Config: thisProgram.config };
