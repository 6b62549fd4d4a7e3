import type { ConnectionOptions, PeerCertificate, TLSSocket } from "node:tls";
import { TransportError } from "../transport-error.ts";
import type { ClientHttp2Session } from "node:http2";
import type { CertificateIdentity } from "../raw-connection.ts";
import type { DialOrProbe } from "../ports.ts";
import type { Credentials } from "./credentials.ts";
import { http2WindowBytes, openTimeoutMs, packageOptions, sessionPath } from "./limits.ts";
import type { WebTransportPackage } from "./load-package.ts";
import {
  assertShape,
  type ClientInner,
  type ClientSessionFacade,
  type ClientTransport,
  type HttpClient,
} from "./package-shape.ts";
import { stopPackagePings } from "./package-pings.ts";
import { commonTtlMs, hasCertificate, identityMismatch, identityOf } from "./peer-certificate.ts";
import { WebTransportConnection } from "./webtransport-connection.ts";
import { errorMessage } from "../../../../runtime/error-message.ts";
import { destroyOnError } from "../../../../runtime/destroy-on-error.ts";

export interface DialComponents {
  readonly library: WebTransportPackage;
  readonly credentials: Credentials;
  /** Called when the peer violates the protocol on an open connection. */
  readonly onFault: (reason: string, address: string) => void;
}

/**
 * Connects to `target` and verifies the peer's identity.
 * @param signal See `RawConnectionFactory.dial`. Without it, the dial fails after `openTimeoutMs`.
 * @throws {TransportError} `DIAL_FAILED`, `IDENTITY_MISMATCH` or `PACKAGE_CHANGED`.
 */
export async function dialPeer(
  components: DialComponents,
  target: DialOrProbe,
  signal: AbortSignal,
): Promise<WebTransportConnection> {
  const attempt = new DialAttempt(components, target);
  return attempt.run(signal);
}

/** One dial. It either yields a connection, or fails and releases all its resources. */
class DialAttempt {
  readonly #components: DialComponents;
  readonly #target: DialOrProbe;
  readonly #address: string;
  #socket: TLSSocket | undefined;
  #client: HttpClient | undefined;
  #http2Session: ClientHttp2Session | undefined;
  #peer: CertificateIdentity | undefined;
  #certificateTtlMs = 0;
  #connection: WebTransportConnection | undefined;
  #settled = false;
  #resolve: (connection: WebTransportConnection) => void = () => undefined;
  #reject: (error: TransportError) => void = () => undefined;

  constructor(components: DialComponents, target: DialOrProbe) {
    this.#components = components;
    this.#target = target;
    const host = target.host.includes(":") ? `[${target.host}]` : target.host;
    this.#address = `${host}:${target.port}`;
  }

  async run(signal: AbortSignal): Promise<WebTransportConnection> {
    const abort = () => {
      this.#fail("DIAL_FAILED", `${this.#where()}: the connection did not open in time`);
    };
    const timer = setTimeout(abort, openTimeoutMs);
    signal.addEventListener("abort", abort, { once: true });
    try {
      return await new Promise<WebTransportConnection>((resolve, reject) => {
        this.#resolve = resolve;
        this.#reject = reject;
        if (signal.aborted) abort();
        else this.#begin();
      });
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
    }
  }

  #begin(): void {
    try {
      const { WebTransport } = this.#components.library;
      const url = `https://${this.#address}${sessionPath}`;
      const { made, socket } = withTlsConnect(
        (connect, options) => this.#connectSocket(connect, options),
        () => new WebTransport(url, { ...packageOptions, forceReliable: true }),
      );
      // Each of these can reject when the session ends, and would be an unhandled rejection.
      made.ready.catch(() => undefined);
      made.closed.catch(() => undefined);
      made.draining.catch(() => undefined);
      this.#socket = socket;
      this.#takeOver(made);
    } catch (cause) {
      const code = cause instanceof TransportError ? cause.code : "DIAL_FAILED";
      const message = errorMessage(cause);
      this.#fail(code, `${this.#where()}: ${message}`, cause);
    }
  }

  /** The package calls this once, synchronously. It is the only chance to set TLS options. */
  #connectSocket(
    connect: (options: ConnectionOptions) => TLSSocket,
    options: ConnectionOptions,
  ): TLSSocket {
    const { noCa, secureContext } = this.#components.credentials;
    const socket = connect({
      ...options,
      ...secureContext,
      rejectUnauthorized: !noCa,
      checkServerIdentity: (_host, certificate) => this.#checkPeer(certificate),
    });
    destroyOnError(socket);
    socket.setNoDelay(true);
    socket.on("error", (cause: Error) => {
      this.#fail("DIAL_FAILED", `${this.#where()}: ${cause.message}`, cause);
    });
    socket.on("close", () => {
      this.#fail(
        "DIAL_FAILED",
        `${this.#where()}: closed while opening; if our certificate was refused, the reason is in ` +
          "the log of the other side",
      );
    });
    if (noCa) {
      // This runs before the package's own listener, which refuses unauthorized certificates.
      socket.on("secureConnect", () => {
        const mismatch = this.#identityMismatch(socket.getPeerCertificate());
        if (mismatch === undefined) {
          socket.authorized = true;
          return;
        }
        // Deferred, because the package's listener runs next and throws on a destroyed session.
        process.nextTick(() => {
          this.#fail("IDENTITY_MISMATCH", `${this.#where()}: ${mismatch}`);
        });
      });
    }
    return socket;
  }

  /** @returns an error that fails the TLS handshake if the certificate names another node. */
  #checkPeer(certificate: PeerCertificate): Error | undefined {
    const mismatch = this.#identityMismatch(certificate);
    if (mismatch === undefined) return undefined;
    this.#fail("IDENTITY_MISMATCH", `${this.#where()}: ${mismatch}`);
    return new Error(mismatch);
  }

  /** Stores the peer's identity. @returns how it differs from the node that was dialled. */
  #identityMismatch(certificate: PeerCertificate): string | undefined {
    const peer = hasCertificate(certificate) ? identityOf(certificate) : undefined;
    this.#peer = peer;
    this.#certificateTtlMs = commonTtlMs(this.#components.credentials, certificate);
    return identityMismatch(peer, this.#components.credentials.identity, this.#target.nodeId);
  }

  #takeOver(made: ClientTransport): void {
    const facade = clientFacade(made.sessionint);
    const client = facade.parentobj;
    assertShape<HttpClient>(client, "a client", {
      transportInt: "object",
      onClientWebTransportSupport: "function",
    });
    this.#client = client;
    assertShape<ClientInner>(client.transportInt, "a client transport", { clientInt: "object" });
    const http2Session = client.transportInt.clientInt;
    this.#http2Session = http2Session;
    http2Session.prependOnceListener("connect", () => stopPackagePings(http2Session));
    http2Session.on("error", () => undefined);
    http2Session.settings({ initialWindowSize: http2WindowBytes, enablePush: false });
    http2Session.once("connect", () => {
      if (!http2Session.destroyed) http2Session.setLocalWindowSize(http2WindowBytes);
    });
    const setSessionObj = facade.setSessionObj.bind(facade);
    facade.setSessionObj = (native, reliable) => {
      setSessionObj(native, reliable);
      this.#adopt(native, http2Session);
    };
    made.ready.then(
      () => {
        this.#succeed();
      },
      (cause: unknown) => {
        const message = errorMessage(cause);
        this.#fail("DIAL_FAILED", `${this.#where()}: ${message}`, cause);
      },
    );
  }

  /** Takes the session over while the CONNECT is being sent, before any of its data is read. */
  #adopt(native: unknown, http2Session: ClientHttp2Session): void {
    const socket = this.#socket;
    const peer = this.#peer;
    if (socket === undefined || peer === undefined || this.#settled) {
      http2Session.destroy();
      return;
    }
    const remoteAddress = `${socket.remoteAddress ?? this.#target.host}:${this.#target.port}`;
    this.#connection = new WebTransportConnection({
      native,
      dialled: true,
      peer,
      certificateTtlMs: this.#certificateTtlMs,
      remoteAddress,
      http2Session,
      socket,
      onFault: (reason) => {
        this.#components.onFault(reason, remoteAddress);
      },
    });
  }

  #succeed(): void {
    const connection = this.#connection;
    if (connection === undefined) {
      this.#fail("PACKAGE_CHANGED", "the session was ready before it was handed over");
      return;
    }
    if (this.#settled) return;
    this.#settled = true;
    this.#resolve(connection);
  }

  /** Fails the dial and releases its timers and sockets. Only the first call has an effect. */
  #fail(code: TransportError["code"], message: string, cause?: unknown): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#http2Session?.destroy(new Error(message));
    this.#socket?.destroy();
    // Ends the package's wait for SETTINGS, whose timer would keep the process alive.
    this.#client?.onClientWebTransportSupport({});
    this.#reject(new TransportError(code, message, cause === undefined ? undefined : { cause }));
  }

  #where(): string {
    return `dialling ${this.#target.nodeId ?? "a peer"} at ${this.#address}`;
  }
}

function clientFacade(facade: unknown): ClientSessionFacade {
  assertShape<ClientSessionFacade>(facade, "a client session", {
    ready: "object",
    closed: "object",
    draining: "object",
    close: "function",
    onStream: "function",
    parentobj: "object",
    setSessionObj: "function",
  });
  return facade;
}

/**
 * Calls `make` with `tls.connect` replaced by `open`. The package has no option for certificates,
 * but its constructor calls the CommonJS `tls.connect` synchronously, through `http2.connect`. The
 * replacement serves one call and is removed before this returns, so no other code ever sees it.
 * @param open Gets the real function, bound to the package's port and host, and its options.
 * @returns the result of `make`, and the socket.
 * @throws {TransportError} `PACKAGE_CHANGED` if `tls.connect` was not called.
 */
export function withTlsConnect<T>(
  open: (
    connect: (options: ConnectionOptions) => TLSSocket,
    options: ConnectionOptions,
  ) => TLSSocket,
  make: () => T,
): { readonly made: T; readonly socket: TLSSocket } {
  const tls = process.getBuiltinModule("node:tls");
  const original = tls.connect;
  let socket: TLSSocket | undefined;
  Reflect.set(tls, "connect", (port: number, host: string, options: ConnectionOptions) => {
    Reflect.set(tls, "connect", original);
    socket = open((changed) => original(port, host, changed), options);
    return socket;
  });
  let made: T;
  try {
    made = make();
  } finally {
    Reflect.set(tls, "connect", original);
  }
  if (socket === undefined) {
    throw new TransportError(
      "PACKAGE_CHANGED",
      "@fails-components/webtransport 1.6.8 is expected: it did not call tls.connect while its " +
        "WebTransport was made",
    );
  }
  return { made, socket };
}
