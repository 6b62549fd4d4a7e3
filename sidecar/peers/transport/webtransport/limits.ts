/** The limits and settings of a WebTransport connection, for both sides. */

/** The path of the CONNECT request. */
export const sessionPath = "/spillway/v1";

/** The time allowed from the first packet to the accepted CONNECT. */
export const openTimeoutMs = 5_000;

/** How many connections may be opening at once. One more evicts another. */
export const maxOpening = 256;

/**
 * The maximum number of accepted connections from one node, which needs one and its replacement.
 * Node reads up to 2 MiB from each in one iteration of the event loop, and small TLS records can
 * make that take a second.
 */
export const maxConnectionsPerNode = 4;

const mebibyte = 1024 * 1024;

/** The receive window of a stream. A power of two, because the package halves and doubles it. */
export const streamWindowBytes = 4 * mebibyte;

/** The receive window of a session, for all its streams. */
const sessionWindowBytes = 16 * mebibyte;

/** The HTTP/2 receive window, for both the stream and the connection. */
export const http2WindowBytes = mebibyte;

/**
 * Options for the package's client and server. Windows start at their maximum, because the package
 * stalls forever with smaller ones. Its timeouts are longer than ours, because a handshake that
 * finishes after the first of them crashes the process.
 */
export const packageOptions = {
  initialStreamFlowControlWindow: streamWindowBytes,
  streamFlowControlWindowSizeLimit: streamWindowBytes,
  initialSessionFlowControlWindow: sessionWindowBytes,
  sessionFlowControlWindowSizeLimit: sessionWindowBytes,
  // The package never returns stream credit, so this is high. `maxStreams` is the real limit.
  initialBidirectionalStreams: 65_536,
  initialBidirectionalSendStreams: 65_536,
  quicConnectTimeout: 2 * openTimeoutMs,
  webTransportConnectTimeout: 2 * openTimeoutMs,
} as const;

/**
 * The HTTP/2 settings of a listener (draft-ietf-webtrans-http2 §11.2). They replace those of the
 * package, which lack 0x2b60 and 0x2b66: a client that follows the draft could then open no
 * session, or send nothing. No unidirectional streams are allowed.
 */
export const listenerSettings = {
  // WT_ENABLED. In earlier drafts it is WT_MAX_SESSIONS, and 1 is right for that too.
  0x2b60: 1,
  // WT_INITIAL_MAX_DATA
  0x2b61: sessionWindowBytes,
  // WT_INITIAL_MAX_STREAM_DATA_BIDI_LOCAL. The package takes it for the streams of both sides.
  0x2b63: streamWindowBytes,
  // WT_INITIAL_MAX_STREAMS_BIDI
  0x2b65: packageOptions.initialBidirectionalStreams,
  // WT_INITIAL_MAX_STREAM_DATA_BIDI_REMOTE
  0x2b66: streamWindowBytes,
} as const;
