/**
 * The connection between a sidecar and the discovery agent of its host: signed announcements in
 * length-prefixed frames over mutual TLS. `AgentServer` is the agent's side, and `AgentConnection`
 * the sidecar's. `PacketRelay` and `AgentReconnector` in sidecar/peers/discovery make the
 * decisions. No packet passes before both sides are authenticated, and nothing here verifies a
 * packet.
 */
export {
  type AgentAddress,
  AgentConnection,
  type AgentConnectionEvents,
  type AgentSecurity,
} from "./agent-connection.ts";
export { AgentError, type AgentErrorCode } from "./agent-security.ts";
export { AgentServer, type AgentServerComponents } from "./agent-server.ts";
export { agentLimits } from "./limits.ts";
export { agentMetrics, agentServerMetrics } from "./metrics.ts";
