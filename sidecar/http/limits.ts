/** The largest binary payload. It fits into a 16 MiB message with the other fields. */
const payloadBytes = 16 * 1024 * 1024 - 128 * 1024;

/** The limits of the HTTP and gRPC APIs. */
export const apiLimits = {
  payloadBytes,
  /** A JSON body, including a whole bulk add. Base64 makes bytes fields a third longer. */
  jsonBodyBytes: 24 * 1024 * 1024,
  /** A body without a payload. An application error has at most 16 KiB of details. */
  smallBodyBytes: 128 * 1024,
  /** A session's value. No table has larger entries. */
  sessionBytes: 1024 * 1024,
  /** A session's id or tag, in UTF-8. */
  sessionIdBytes: 255,
  /** Tags of a session. */
  sessionTags: 4,
  /** The budget of all programs for incoming bodies and for unread responses and events. */
  programBudgetBytes: 64 * 1024 * 1024,
  /**
   * A body or response up to this size never waits for a budget, so heartbeats and sessions pass a
   * burst of uploads. Node buffers as much for each connection anyway.
   */
  uncountedBytes: 64 * 1024,
  /** The window of one gRPC stream: commands without a response, and their bytes. */
  windowCommands: 1_000,
  windowBytes: 8 * 1024 * 1024,
  /** Calls of one gRPC stream whose response has not been sent. Each may hold a result. */
  pendingCalls: 32,
  /** Characters of a heartbeat's progress. */
  progressLength: 256,
  /** Jobs that one call adds, or leases that one call settles. */
  maxBulkEntries: 1_000,
  /**
   * The adds that the bulk adds of one Demand have in flight, and their JSON. The windows of 64
   * pods fit into a queue's limits on waiting adds.
   */
  bulkWindowAdds: 250,
  bulkWindowBytes: 1024 * 1024,
  pullJobs: 100,
  /** Bytes of JSON after which a pull takes no further job. */
  pullJsonLength: 16 * 1024 * 1024,
  /** `Prefer: wait`, `?wait=`, the wait of a pull, and how long a call waits for capacity. */
  waitMs: 300_000,
  /** The time for receiving a request's headers. */
  headersTimeoutMs: 10_000,
  /** The time for receiving a body, from when the sidecar is ready to read it. */
  requestTimeoutMs: 30_000,
  /** How often Node checks its request timeouts. */
  timeoutCheckMs: 5_000,
  /** The idle timeout of a keep-alive connection. */
  keepAliveMs: 75_000,
  /** The time that a client has to read a response. */
  responseTimeoutMs: 60_000,
  /** A stream is disconnected if its client reads nothing for this long. */
  streamStallMs: 30_000,
  /** The interval of keep-alive comments on an event stream, which reveal a dead connection. */
  streamKeepAliveMs: 15_000,
  /** Requests in flight on one connection. */
  requestsInFlight: 16,
  /** Open connections of the application listener or the operations listener. */
  connections: 4_096,
  /** Further connections that may wait at a unix socket. */
  waitingConnections: 16_384,
  /** A unix socket may park one connection for each such part of the sidecar's memory limit. */
  memoryPerParkedConnectionBytes: 64 * 1024,
  /** Open connections of the listener for probes and scrapers. */
  opsConnections: 256,
  /** Entries of one page. */
  maxPageSize: 1_000,
  defaultPageSize: 100,
  /** The results on one page of jobs. A page always has at least one job. */
  pageResultBytes: 4 * 1024 * 1024,
  /** JSON of one page of jobs. The page ends with the job that exceeds it. */
  pageJsonBytes: 16 * 1024 * 1024,
  /** Length of a job id or lease in a path. */
  tokenLength: 512,
} as const;
