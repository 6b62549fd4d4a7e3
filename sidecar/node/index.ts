/**
 * One running node with its connections, work and sessions. Start at `startNode`.
 *
 * This module wires engines to IO and makes no decisions that a pure engine could make. It does not
 * import the HTTP API, so a node that is embedded in the SDK loads no server.
 */
export type { Incompatible } from "../work/host/host-components.ts";
export type { NodeResources } from "./ports.ts";
export { checkWork } from "../work/host/work-options.ts";
export { NodeError, type NodeErrorCode } from "../../runtime/node-error.ts";
export { nodeMetrics } from "../work/metrics.ts";
export { type RunningNode, startNode, type StartNodeComponents } from "./start-node.ts";
