/** The limits of connections between sidecars and their agent. */
export const agentLimits = {
  /** The number of connections that are not authenticated yet. */
  unauthenticatedSockets: 512,
  handshakeTimeoutMs: 5_000,
  /**
   * With more than this buffered, the agent disconnects the reader, and a sidecar drops packets.
   */
  bufferedBytes: 256 * 1_024,
} as const;
