/** The limits of a control stream. docs/limits.md lists them. */
export const streamLimits = {
  /** The largest message in either direction, as `control.proto` specifies. */
  maxMessageBytes: 1024 * 1024,
  /** Messages that may be queued while the operator does not read. */
  maxQueuedMessages: 256,
  /** A ping is sent after this long without traffic. */
  pingIntervalMs: 10_000,
  /** The stream ends if a ping is not answered within this time. */
  pingTimeoutMs: 5_000,
} as const;

/** The DNS name in the operator's certificate, as `control.proto` specifies. */
export const controlServerName = "control.spillway.dev";
