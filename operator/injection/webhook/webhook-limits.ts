/** The webhook's limits. They are sized for the API server as the client. */
export const webhookLimits = {
  /**
   * The API server accepts objects of up to 3 MiB, and a review wraps one of them.
   * Source: kube-apiserver, `MaxRequestBodyBytes`.
   */
  maxBodyBytes: 4 * 1_048_576,
  /** The nesting depth of a review. Pods have about ten levels. */
  maxDepth: 100,
  /** JSON values in a review, which anybody can send. Enough for 50,000 environment variables. */
  maxValues: 160_000,
  /** The members of one object, such as a pod's annotations. Each takes microseconds. */
  maxMembers: 32_768,
  /** The total size of all buffered bodies. Beyond it, the oldest is refused. */
  maxBytesAtOnce: 12 * 1_048_576,
  /** The time from a request's headers to its last byte. The API server sends both at once. */
  bodyTimeoutMs: 1_000,
  /**
   * An API server handles 200 mutations at once, each with its own connection, and keeps 25 idle
   * connections. Source: kube-apiserver, `--max-mutating-requests-inflight`; client-go, `rest`.
   */
  maxConnections: 512,
  /** Applies to the TLS handshake and to a request's headers. */
  headersTimeoutMs: 5_000,
  /**
   * Longer than the 90 s after which the API server closes an idle connection. If we closed it
   * first, a request could be in flight. Source: Go, `http.DefaultTransport.IdleConnTimeout`.
   */
  idleConnectionMs: 120_000,
  /** The longest message in a response. */
  maxMessageCharacters: 2_000,
} as const;
