/** Every bound of the HTTP interfaces; docs/limits.md names them. */

/** Largest binary payload: a message of 16 MiB holds it beside its other fields. */
const payloadBytes = 16 * 1024 * 1024 - 128 * 1024;

/** Bounds; times in ms, sizes in bytes. */
export const apiLimits = {
  payloadBytes,
  /** A JSON body: bytes fields are a third longer as base64. Also the bound of a whole batch. */
  jsonBodyBytes: 24 * 1024 * 1024,
  /** A body without a payload: an application error has at most 16 KiB of details. */
  verbBodyBytes: 128 * 1024,
  /** A session: no entry of a table is larger. */
  sessionBytes: 1024 * 1024,
  /** A session's id, or a tag: UTF-8. */
  sessionTextBytes: 255,
  /** Tags of a session. */
  sessionTags: 4,
  /** Bodies that are arriving, and responses and events that are unread, of all programs. */
  programBudgetBytes: 64 * 1024 * 1024,
  /**
   * A body or response up to this size never waits for a budget, so heartbeats and sessions pass a
   * burst of uploads. Node buffers as much for each connection anyway.
   */
  uncountedBytes: 64 * 1024,
  /** Items that one call adds, and leases that one call settles. */
  /** Adds of one gRPC stream that have no response yet, and their bytes. */
  windowCommands: 1_000,
  windowBytes: 8 * 1024 * 1024,
  /** Characters of a heartbeat's progress. */
  progressLength: 256,
  batchItems: 1_000,
  pullItems: 100,
  /** Bytes of JSON after which a pull takes no further item. */
  pullJsonLength: 16 * 1024 * 1024,
  /** Dead items that one call redrives or discards. */
  deadItems: 1_000,
  /** `Prefer: wait`, `?wait=`, the wait of a pull, and how long a call waits for capacity. */
  waitMs: 300_000,
  /** The head of a request must be there. */
  headersTimeoutMs: 10_000,
  /** A body must be there, from when the sidecar is ready to read it. */
  requestTimeoutMs: 30_000,
  /** How often both are looked at. */
  timeoutCheckMs: 5_000,
  /** An idle kept-alive connection is closed. */
  keepAliveMs: 75_000,
  /** An answer must have been taken by its client. */
  answerTimeoutMs: 60_000,
  /** An event stream whose client takes nothing is cut off. */
  streamStallMs: 30_000,
  /** A comment on a silent event stream, so that both sides notice a dead one. */
  streamCommentMs: 15_000,
  /** Requests of one connection that have no answer yet. */
  unanswered: 16,
  /** Open connections of a listener for the application, or for operations. */
  connections: 4_096,
  /** Further connections to a unix socket, which wait. */
  waitingConnections: 16_384,
  /** A unix socket parks one connection for so much of the sidecar's memory limit. */
  memoryPerParkedConnectionBytes: 64 * 1024,
  /** Open connections of the listener for probes and scrapers. */
  opsConnections: 256,
  /** Entries of one page. */
  pageItems: 1_000,
  /** Entries of one page when nothing is asked for. */
  defaultPageItems: 100,
  /** Results of one page of items; the page ends sooner, after one item at least. */
  pageResultBytes: 4 * 1024 * 1024,
  /** JSON of one page of items. The page ends with the item that exceeds it. */
  pageJsonBytes: 16 * 1024 * 1024,
  /** Length of a ticket or lease in a path. */
  tokenLength: 512,
} as const;
