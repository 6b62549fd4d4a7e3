import type { Http2Session } from "node:http2";
import type { TLSSocket } from "node:tls";
import type {
  ByteStream,
  RawConnection,
  RawClose,
  CertificateIdentity,
} from "../raw-connection.ts";
import { TransportError } from "../transport-error.ts";
import type { DirectStream } from "./direct-stream.ts";
import { DirectSession } from "./direct-session.ts";

/** How long a close may take to reach the peer before the socket is destroyed. */
const closeGraceMs = 500;

export interface WebTransportConnectionParts {
  /** The package's native session, which is taken over. */
  readonly native: unknown;
  readonly dialled: boolean;
  readonly peer: CertificateIdentity;
  readonly certificateTtlMs: number;
  readonly remoteAddress: string;
  readonly http2Session: Http2Session;
  /** The real socket under the HTTP/2 session, and not the session's proxy for it. */
  readonly socket: TLSSocket;
  /** Called when the peer violates the protocol. The connection is then closed. */
  readonly onFault: (reason: string) => void;
}

/**
 * A raw connection over WebTransport. It goes from `open` to `closing` while our close travels to
 * the peer, and then to `closed`. A lost connection goes to `closed` at once.
 */
export class WebTransportConnection implements RawConnection {
  readonly dialled: boolean;
  readonly peer: CertificateIdentity;
  readonly certificateTtlMs: number;
  readonly remoteAddress: string;
  readonly #parts: WebTransportConnectionParts;
  readonly #session: DirectSession;
  #state: "open" | "closing" | "closed" = "open";
  #streamListener: ((stream: ByteStream) => void) | undefined;
  #earlyStreams: DirectStream[] = [];
  #closeListener: ((close: RawClose) => void) | undefined;
  #close: RawClose = { reason: "" };
  #graceTimer: NodeJS.Timeout | undefined;

  /** @throws {TransportError} `PACKAGE_CHANGED`. */
  constructor(parts: WebTransportConnectionParts) {
    this.dialled = parts.dialled;
    this.peer = parts.peer;
    this.certificateTtlMs = parts.certificateTtlMs;
    this.remoteAddress = parts.remoteAddress;
    this.#parts = parts;
    this.#session = new DirectSession(parts.native, parts.dialled, {
      stream: (stream) => {
        if (this.#streamListener === undefined) this.#earlyStreams.push(stream);
        else this.#streamListener(stream);
      },
      fault: (reason) => {
        parts.onFault(reason);
        this.#finish({ reason });
        this.destroy();
      },
      peerClosed: (reason) => {
        this.#close = { reason };
      },
    });
    this.#session.onHttp2Close((cause) => {
      this.#finish(cause === undefined ? this.#close : { reason: cause.message, cause });
      this.#endConnection();
    });
    parts.socket.on("error", (cause: Error) => {
      this.#close = { reason: cause.message, cause };
    });
    parts.socket.on("close", () => {
      this.#finish(this.#close);
      clearTimeout(this.#graceTimer);
    });
  }

  openStream(): ByteStream {
    if (!this.dialled) {
      throw new TransportError("ACCEPTOR_OPENS_STREAM", "only the dialling side opens streams");
    }
    if (this.#state !== "open") throw new TransportError("CLOSED", "the connection has ended");
    return this.#session.openStream();
  }

  onStream(listener: (stream: ByteStream) => void): void {
    this.#streamListener = listener;
    const early = this.#earlyStreams;
    this.#earlyStreams = [];
    for (const stream of early) listener(stream);
  }

  close(reason: string): void {
    if (this.#state !== "open") return;
    this.#state = "closing";
    this.#close = { reason };
    this.#graceTimer = setTimeout(() => {
      this.destroy();
    }, closeGraceMs).unref();
    this.#session.close(reason);
  }

  onClose(listener: (close: RawClose) => void): void {
    this.#closeListener = listener;
    if (this.#state === "closed") listener(this.#close);
  }

  /** Destroys the socket. Nothing more is sent. */
  destroy(): void {
    this.#parts.socket.destroy();
    // The socket's `close` event may be late, or never come for a half-established connection.
    this.#finish(this.#close);
  }

  #finish(close: RawClose): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#close = close;
    this.#session.end();
    this.#closeListener?.(close);
  }

  /** After the session has ended, closes the HTTP/2 connection, by force if that takes too long. */
  #endConnection(): void {
    const { http2Session, socket } = this.#parts;
    if (socket.destroyed) return;
    if (!http2Session.closed && !http2Session.destroyed) http2Session.close();
    this.#graceTimer ??= setTimeout(() => {
      socket.destroy();
    }, closeGraceMs).unref();
  }
}
