/**
 * Connections between nodes. The entry point is `ConnectionManager`, and frames/session-protocol.ts
 * explains the protocol. Nothing here knows about work, demands or tables, and nothing that a peer
 * sends can crash the process.
 */
export type {
  ByteLane,
  Carrier,
  CarrierClose,
  CarrierFactory,
  CarrierListener,
  CertificateIdentity,
} from "./carrier.ts";
export { maxDataLanes } from "./carrier-session.ts";
export {
  CarrierTransport,
  type TransportComponents,
  type TransportOptions,
} from "./carrier-transport.ts";
export { MemoryNetwork, type MemoryNetworkOptions, type MemoryNode } from "./memory/index.ts";
export type {
  DialTarget,
  Lane,
  PeerIdentity,
  PeerSession,
  PeerTransport,
  SessionCloseCode,
  SessionEnd,
  SessionStats,
} from "./ports.ts";
export { TransportError, type TransportErrorCode } from "./transport-error.ts";
export { realTurns, type Turns } from "./turns.ts";
