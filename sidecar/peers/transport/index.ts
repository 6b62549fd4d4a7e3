/**
 * Connections between nodes. The entry point is `ConnectionManager`, and
 * frames/connection-protocol.ts explains the protocol. Nothing here knows about work, demands or
 * tables, and nothing that a peer sends can crash the process.
 */
export type {
  ByteStream,
  RawConnection,
  RawClose,
  RawConnectionFactory,
  RawListener,
  CertificateIdentity,
} from "./raw-connection.ts";
export {
  ConnectionManager,
  type TransportComponents,
  type TransportOptions,
} from "./connection-manager.ts";
export type {
  DialTarget,
  DataStream,
  PeerIdentity,
  PeerConnection,
  PeerTransport,
  CloseCode,
  ConnectionEnd,
  ConnectionStats,
} from "./ports.ts";
export { TransportError, type TransportErrorCode } from "./transport-error.ts";
export { realTickScheduler, type TickScheduler } from "./tick-scheduler.ts";
