/**
 * The transport connection underneath a `PeerConnection`. It provides authenticated byte streams
 * and nothing else. WebTransport implements it, and so does an in-memory network for tests. The
 * handshake, framing, flow control and heartbeats are built on top, once for both.
 */

import type { DialOrProbe } from "./ports.ts";

/** A bidirectional byte stream of a raw connection. */
export interface ByteStream {
  /**
   * How many bytes the caller must leave free before each view that it writes, in the same
   * ArrayBuffer. The stream puts its own header there, which saves a copy. May be 0.
   */
  readonly headroomBytes: number;
  /**
   * Sends bytes in order. It never blocks or throws, and drops what is written after the end.
   * @param bytes A view with `headroomBytes` free bytes before it. The stream owns the view and the
   *   headroom until it calls `written`: the caller must not read or change them.
   * @param written Called once when the stream no longer needs the bytes, possibly during this
   *   call. If the stream ends first, it is called with an error or not at all. In that case, and
   *   if it is omitted, the caller must never reuse the memory.
   */
  write(bytes: Uint8Array, written?: (error?: Error | null) => void): void;
  /**
   * Sets the only receiver. Bytes that arrived earlier are delivered at once.
   * @param sink Gets each chunk as a view that is valid only during the call.
   */
  onBytes(sink: (chunk: Uint8Array) => void): void;
  /**
   * Sets the only end listener. A stream ends when either side ends it or the connection closes.
   */
  onEnd(listener: () => void): void;
  /** Bytes that were written but have not been passed to the operating system yet. */
  readonly bufferedBytes: number;
}

/** Why a raw connection closed, as far as this layer can tell. */
export interface RawClose {
  /** A human-readable sentence, or empty if the reason is unknown. */
  readonly reason: string;
  readonly cause?: Error;
}

/** The identity in a certificate. */
export interface CertificateIdentity {
  readonly clusterId: string;
  readonly namespace: string;
  readonly nodeId: string;
  /** SHA-256 of the leaf certificate, lower-case hex. */
  readonly fingerprint: string;
}

/** An open transport connection to one peer. */
export interface RawConnection {
  /** True on the side that dialled. Only that side opens streams. */
  readonly dialled: boolean;
  /** The identity in the peer's certificate. With `noCa` it is self-signed and proves nothing. */
  readonly peer: CertificateIdentity;
  /**
   * The time from connecting until the first of the two certificates expires. Infinity if
   * certificates are not verified.
   */
  readonly certificateTtlMs: number;
  /** Address and port of the peer, for logs. */
  readonly remoteAddress: string;
  /** @throws {TransportError} `ACCEPTOR_OPENS_STREAM` on the accepting side. */
  openStream(): ByteStream;
  /** Sets the only receiver of streams that the dialler opens. They arrive in opening order. */
  onStream(listener: (stream: ByteStream) => void): void;
  /** Closes the connection at once. Idempotent. */
  close(reason: string): void;
  /** Sets the only close listener. It is called exactly once, even if the connection has closed. */
  onClose(listener: (close: RawClose) => void): void;
}

export interface RawListener {
  /** The bound address. Its port is never 0. */
  readonly address: { readonly host: string; readonly port: number };
  /** Stops accepting. Open connections stay open. Idempotent. */
  close(): Promise<void>;
}

/**
 * Creates raw connections. It holds the node's credentials and verifies the peer's certificate: the
 * chain, the cluster and namespace in the SAN URI, and when dialling also the node id. The layers
 * above check everything else.
 */
export interface RawConnectionFactory {
  /**
   * Starts accepting connections.
   * @param accept Called for each authenticated connection, before any of its streams is delivered.
   *   It must set the connection's listeners before it returns, and must not throw.
   * @throws {TransportError} `LISTEN_FAILED` with the address and the cause.
   */
  listen(
    address: { readonly host: string; readonly port: number },
    accept: (connection: RawConnection) => void,
  ): Promise<RawListener>;
  /**
   * Connects to `target` and verifies that the peer is `target.nodeId`.
   * @param signal The caller aborts it on timeout or shutdown, and always sets a timeout. The
   *   attempt is then destroyed, and the promise rejects with `DIAL_FAILED`.
   * @throws {TransportError} `DIAL_FAILED` with the address and the cause, or `IDENTITY_MISMATCH`
   *   if the certificate names another node.
   */
  dial(target: DialOrProbe, signal: AbortSignal): Promise<RawConnection>;
}
