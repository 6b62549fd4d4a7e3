/** Every bound of the control stream, in one place; docs/limits.md lists them. */
export const controlLimits = {
  /** Streams at once on one operator. */
  maxStreams: 20_000,
  /**
   * Connections without a stream at once, those in their handshake included. A stranger can make
   * each take 300 KiB, and 250 sidecars may wait for the review of their tokens.
   */
  maxWithoutStream: 320,
  /** … and how long each may be without. */
  withoutStreamMs: 10_000,
  /** Connections of one pod: that of its stream, and that of the stream which replaces it. */
  maxConnectionsOfPod: 2,
  /** One message, either way; the largest there is (2,048 peers) stays below. */
  maxMessageBytes: 1_048_576,
  /**
   * Values of one message of a sidecar, its absent fields included. The largest report that fits
   * into a message has 256 resources of each kind and 26,000 ids of pods.
   */
  maxMessageValues: 150_000,
  /** … and of one stream: five reports a second about 256 resources of each kind. */
  valuesPerSecond: 150_000,
  /** Bytes of one stream: it also takes time to read past what is not decoded. */
  bytesPerSecond: 2 * 1_048_576,
  /** Demands that a pod is told of; as many Capabilities, and as many SessionTiers. */
  maxResourcesPerKind: 256,
  /** Lost nodes that a sidecar may ask about. */
  maxLostNodes: 64,
  /** Queues that a sidecar may say it took over, for each Demand. */
  maxTakenOver: 16,
  /** Peers that a sidecar is told of. */
  maxPeers: 2_048,
  /** Queues of all those peers together. */
  maxPeerDemands: 4_096,
  /**
   * … told to all pods of a namespace, those with the same Capabilities counted once. What takes
   * more has an even share.
   */
  maxPeerDemandsOfNamespace: 65_536,
  /** Answers that wait for one sidecar to read. */
  maxAnswers: 64,
  /** Messages of one sidecar: on average, and at once after a pause. */
  messagesPerSecond: 20,
  messageBurst: 100,
  /** The first message is due within this. */
  helloTimeoutMs: 5_000,
  /** Silence of this many report intervals ends a stream. */
  silentIntervals: 3,
  /** A pod that the operator does not know is waited for. */
  assignmentTimeoutMs: 10_000,
  /** Changes of peers are gathered for this long: a rollout is one change, not hundreds. */
  gatherPeersMs: 200,
  /** Certificates of one pod: this many at once, then one in this time. */
  certificateBurst: 3,
  certificateEveryMs: 30_000,
  /** Streams that one pod begins. */
  attachesOfPod: { perSecond: 1, burst: 30 },
  /** Changes of the address at which one pod's sidecar listens. */
  movesOfPod: { perSecond: 0.1, burst: 3 },
  /** Certificates being issued at once. */
  maxIssuing: 8,
  /** A changed authority asks this many sidecars a second for a request. */
  recertifyPerSecond: 50,
  /** Token reviews: a second, and at once. */
  reviewsPerSecond: 50,
  /** … of tokens from one address: of a pod, or of a machine with many. */
  reviewsOfAddress: { perSecond: 10, burst: 20 },
  /** Reviews that go before others, for a pod that shows its token from its own address. */
  reviewsOfPod: { perSecond: 0.2, burst: 3 },
  /** The others wait this much less than `maxReviewWaitMs`, so that these always find a turn. */
  reviewHeadStartMs: 1_000,
  /** Addresses of which that is known. */
  maxReviewedAddresses: 8_192,
  /**
   * Sidecars that an operator which ends sends to the next one without delay: as many as that one
   * reviews within a second.
   */
  promptHandOvers: 100,
  /** A review waits this long for its turn, then it is refused. */
  maxReviewWaitMs: 5_000,
  /** Requests that wait for one review. Each stays in memory, also after its connection. */
  maxWaitingForReview: 4,
  /** Tokens whose review is remembered. */
  maxKnownTokens: 32_768,
  /** Refused tokens that are remembered, and for how long. */
  maxRefusedTokens: 4_096,
  refusedTokenMs: 10_000,
  /** A token that ended longer ago by this operator's clock is not asked about. */
  tokenClockToleranceMs: 300_000,
  maxTokenBytes: 16_384,
} as const;
