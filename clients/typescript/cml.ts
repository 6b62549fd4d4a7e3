import { thisProgram } from "./program.ts";

/**
 * The configuration of this program. Call `CML.Config` before you create a Demand or a Capability.
 */
export const CML = { Config: thisProgram.config } as const;
