/** Bounds of the webhook. The API server, not a person, is on the other side of them. */
export const webhookLimits = {
  /**
   * Longest review. The API server takes objects of up to 3 MiB; a review wraps one of them.
   * Source: kube-apiserver, `MaxRequestBodyBytes`.
   */
  maxBodyBytes: 4 * 1_048_576,
  /** Levels of nesting of a review. Pods have about ten. */
  maxDepth: 100,
  /** Values of a review, which a stranger may send: a pod with 50,000 environment variables. */
  maxValues: 160_000,
  /** Members of one object, such as the annotations of a pod. Each takes microseconds. */
  maxMembers: 32_768,
  /** Bytes of all the bodies that are on their way; beyond, the oldest of them is refused. */
  maxBytesAtOnce: 12 * 1_048_576,
  /** From a request's headers to its last byte. The API server sends both at once. */
  bodyTimeoutMs: 1_000,
  /**
   * Connections at once. An API server works on 200 changes at once, a connection for each, and
   * keeps 25 idle ones. Source: kube-apiserver, `--max-mutating-requests-inflight`; client-go,
   * `rest`.
   */
  maxConnections: 512,
  /** For a TLS handshake, and for a request's headers. */
  headersTimeoutMs: 5_000,
  /**
   * An idle connection is closed by the API server, after 90 s; a listener that closes it first
   * may do so while a request is on its way. Source: Go, `http.DefaultTransport.IdleConnTimeout`.
   */
  idleConnectionMs: 120_000,
  /** Longest sentence in an answer, characters. */
  maxMessageCharacters: 2_000,
} as const;
