/**
 * Why a peer connection ends. GOODBYE frames carry one of these codes, and any other is malformed.
 */
export const closeCodes = [
  /** The node is stopping. */
  "SHUTDOWN",
  /** The node is shutting down. It takes no new work, and finishes or passes on what it has. */
  "DRAINING",
  /** Neither side has used the connection for a while. */
  "IDLE",
  /** Both sides connected at the same time. One of the two connections is kept. */
  "DUPLICATE_SESSION",
  /** The same node has connected again. */
  "SUPERSEDED",
  /** The certificate is for another node, cluster or namespace than expected. */
  "IDENTITY_MISMATCH",
  /** The two sides did not agree on the settings of the connection. This is a bug. */
  "NEGOTIATION_MISMATCH",
  /** The two sides have no common version of a feature that both need. */
  "NO_COMMON_VALUE",
  /** The other side sent invalid data. */
  "MALFORMED",
  /** The other side exceeded a limit. */
  "LIMIT_EXCEEDED",
  /** This node could not handle a message. This is a bug. Its log has the details. */
  "INTERNAL",
  /** Connecting took too long. */
  "OPEN_TIMEOUT",
  /** The certificate of one side has expired. */
  "CERTIFICATE_ENDED",
  /** Nothing arrived for three heartbeats. */
  "HEARTBEAT_TIMEOUT",
  /** The network connection was lost. */
  "TRANSPORT_LOST",
] as const;

export type CloseCode = (typeof closeCodes)[number];

const known: ReadonlySet<string> = new Set(closeCodes);

export function isCloseCode(code: string): code is CloseCode {
  return known.has(code);
}
