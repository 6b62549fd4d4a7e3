import { randomBytes } from "node:crypto";
import type { Http2SecureServer, Http2Session } from "node:http2";
import { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { realTimers } from "../../../../runtime/clock.ts";
import {
  type ConnectionAdmission,
  guardListener,
  type ListenerOptions,
  type RemoteEnd,
} from "../../../../runtime/listener/index.ts";
import { propertyOf } from "../../../../runtime/pure/unknown-value.ts";
import type { RawConnection, RawListener, CertificateIdentity } from "../raw-connection.ts";
import { TransportError } from "../transport-error.ts";
import type { Credentials } from "./credentials.ts";
import {
  http2WindowBytes,
  listenerSettings,
  maxConnectionsPerNode,
  maxOpening,
  openTimeoutMs,
  packageOptions,
  sessionPath,
} from "./limits.ts";
import type { WebTransportPackage } from "./load-package.ts";
import {
  assertShape,
  type HttpServer,
  type NativeSession,
  type ServerTransport,
} from "./package-shape.ts";
import { stopPackagePings } from "./package-pings.ts";
import { commonTtlMs, hasCertificate, identityOf, identityMismatch } from "./peer-certificate.ts";
import type { RefusalCode, Refusals } from "./refusal.ts";
import { WebTransportConnection } from "./webtransport-connection.ts";
import { errorMessage } from "../../../../runtime/error-message.ts";

export interface ListenComponents {
  readonly library: WebTransportPackage;
  readonly credentials: Credentials;
  readonly refusals: Refusals;
  /** See `ListenerOptions`. */
  readonly mayBegin?: ListenerOptions["mayBegin"];
}

/** A peer whose certificate has been verified. */
interface VerifiedPeer {
  readonly socket: TLSSocket;
  readonly identity: CertificateIdentity;
  readonly certificateTtlMs: number;
  readonly address: string;
  /** Whether it has opened its WebTransport session. Only one is allowed. */
  open: boolean;
}

/** An HTTP/2 session shows only a proxy of its socket, which can be no key of a map. */
const verifiedPeer = Symbol("verifiedPeer");
type PeerSocket = Socket & { [verifiedPeer]?: VerifiedPeer };

/**
 * Starts accepting peers.
 * @throws {TransportError} `LISTEN_FAILED` or `PACKAGE_CHANGED`.
 */
export async function listenForPeers(
  components: ListenComponents,
  address: { readonly host: string; readonly port: number },
  accept: (connection: RawConnection) => void,
): Promise<WebTransportListener> {
  const listener = new WebTransportListener(components, address, accept);
  await listener.ready();
  return listener;
}

/** The accepting side: an HTTP/2 server of the package, patched at run time. */
export class WebTransportListener implements RawListener {
  readonly #refusals: Refusals;
  readonly #accept: (connection: RawConnection) => void;
  readonly #requestedAddress: { readonly host: string; readonly port: number };
  readonly #server: HttpServer;
  readonly #inner: Http2SecureServer;
  /** Limits the connections between their first packet and their CONNECT. */
  readonly #openings: ConnectionAdmission;
  readonly #addresses = new WeakMap<Socket, string>();
  /** The sockets of each node, oldest first. */
  readonly #socketsByNode = new Map<string, Set<TLSSocket>>();
  #credentials: Credentials;
  #closed = false;

  /** @throws {TransportError} `PACKAGE_CHANGED`. */
  constructor(
    components: ListenComponents,
    address: { readonly host: string; readonly port: number },
    accept: (connection: RawConnection) => void,
  ) {
    this.#refusals = components.refusals;
    this.#credentials = components.credentials;
    this.#accept = accept;
    this.#requestedAddress = address;
    const { cert, key } = components.credentials.secureContext;
    this.#server = new components.library.Http2Server({
      ...packageOptions,
      ...address,
      cert,
      privKey: key,
      secret: randomBytes(16).toString("hex"),
    });
    this.#server.ready.catch(() => undefined);
    this.#server.closed.catch(() => undefined);
    this.#server.startServer();
    const transport = this.#server.transportInt;
    assertShape<ServerTransport>(transport, "a server transport", { serverInt: "object" });
    this.#inner = transport.serverInt;
    this.updateCredentials(components.credentials);
    this.#openings = guardListener(this.#inner, {
      max: maxOpening,
      isHttp2: true,
      mayBegin: components.mayBegin,
      wait: { maxMs: openTimeoutMs, timers: realTimers },
      onEvict: (why, end) => {
        this.#refuseOpening(why, formatAddress(end));
      },
    });
    this.#watchConnections();
    this.#watchSessions();
  }

  get address(): { readonly host: string; readonly port: number } {
    return this.#server.address() ?? this.#requestedAddress;
  }

  /** @throws {TransportError} `LISTEN_FAILED`. */
  async ready(): Promise<void> {
    try {
      await this.#server.ready;
    } catch (cause) {
      const message = errorMessage(cause);
      const { host, port } = this.#requestedAddress;
      throw new TransportError("LISTEN_FAILED", `listening on ${host}:${port}: ${message}`, {
        cause,
      });
    }
  }

  /** Uses these credentials from the next handshake on. Open connections stay. */
  updateCredentials(credentials: Credentials): void {
    this.#credentials = credentials;
    Reflect.set(this.#inner, "requestCert", true);
    Reflect.set(this.#inner, "rejectUnauthorized", !credentials.noCa);
    this.#inner.setSecureContext(credentials.secureContext);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#server.stopServer();
  }

  /** Handles the TCP and TLS events, which decide who may connect. */
  #watchConnections(): void {
    const inner = this.#inner;
    inner.prependListener("connection", (socket: Socket) => {
      this.#addresses.set(socket, formatAddress(socket));
      socket.on("error", () => undefined);
    });
    inner.on("tlsClientError", (error: Error & { code?: string }, socket: TLSSocket) => {
      this.#refuseHandshake(error, socket);
    });
    inner.on("secureConnection", (socket: TLSSocket & PeerSocket) => {
      socket.setNoDelay(true);
      const peer = socket.destroyed ? undefined : this.#verifyPeer(socket);
      socket[verifiedPeer] = peer;
      if (peer === undefined) socket.destroy();
      else this.#limitPerNode(peer);
    });
  }

  /** Registers the socket. If its node has too many connections, closes the oldest. */
  #limitPerNode({ socket, identity: { nodeId }, address }: VerifiedPeer): void {
    const sockets = this.#socketsByNode.get(nodeId) ?? new Set();
    this.#socketsByNode.set(nodeId, sockets.add(socket));
    socket.once("close", () => {
      if (sockets.delete(socket) && sockets.size === 0) this.#socketsByNode.delete(nodeId);
    });
    const [oldest] = sockets;
    if (sockets.size <= maxConnectionsPerNode || oldest === undefined) return;
    sockets.delete(oldest);
    this.#refuse(
      "LIMIT_EXCEEDED",
      `more than ${maxConnectionsPerNode} connections of one node`,
      address,
    );
    oldest.destroy();
  }

  /** Handles the HTTP/2 and WebTransport events. */
  #watchSessions(): void {
    const inner = this.#inner;
    // We serve only CONNECT over HTTP/2. The package would also accept WebSocket upgrades.
    inner.removeAllListeners("upgrade");
    inner.updateSettings({ initialWindowSize: http2WindowBytes, customSettings: listenerSettings });
    inner.prependListener("session", (session: Http2Session) => {
      session.on("error", () => undefined);
      session.setLocalWindowSize(http2WindowBytes);
      stopPackagePings(session);
    });
    this.#server.setRequestCallback(async () => ({ status: 200, path: sessionPath }));
    const admit = this.#server.onSessionRequest.bind(this.#server);
    // The package would reset a stream that it refuses, and Node would then drop the status.
    this.#server.onSessionRequest = (request) => {
      const { header, session: stream } = request;
      const wanted = header[":protocol"] === "webtransport" && header[":path"] === sessionPath;
      if (wanted && !this.#closed) admit(request);
      else stream.respond({ ":status": 404 }, { endStream: true });
    };
    const visit = this.#server.onHttpWTSessionVisitor.bind(this.#server);
    this.#server.onHttpWTSessionVisitor = (args) => {
      visit(args);
      this.#adopt(args.session);
    };
  }

  /** @returns undefined if the peer was refused. */
  #verifyPeer(socket: TLSSocket): VerifiedPeer | undefined {
    const address = formatAddress(socket);
    if (socket.alpnProtocol !== "h2") {
      this.#refuse("REQUEST_REFUSED", "the peer did not choose HTTP/2", address);
      return undefined;
    }
    const certificate = socket.getPeerCertificate();
    if (!hasCertificate(certificate)) {
      this.#refuse("CERTIFICATE_MISSING", "the peer showed no certificate", address);
      return undefined;
    }
    const identity = identityOf(certificate);
    const mismatch = identityMismatch(identity, this.#credentials.identity);
    if (identity === undefined || mismatch !== undefined) {
      this.#refuse("IDENTITY_MISMATCH", mismatch ?? "", address);
      return undefined;
    }
    const certificateTtlMs = commonTtlMs(this.#credentials, certificate);
    return { socket, identity, certificateTtlMs, address, open: false };
  }

  #adopt(native: unknown): void {
    assertShape<Pick<NativeSession, "capsParser">>(native, "a native session", {
      capsParser: "object",
    });
    const http2Session = native.capsParser.stream.session;
    const socket: PeerSocket | undefined = http2Session?.socket;
    const peer = socket?.[verifiedPeer];
    if (http2Session === undefined || peer === undefined || peer.open) {
      if (peer !== undefined) {
        this.#refuse(
          "REQUEST_REFUSED",
          "the peer opened a second WebTransport session",
          peer.address,
        );
      }
      native.capsParser.stream.destroy();
      return;
    }
    peer.open = true;
    // From here on, `ConnectionManager` limits the number of connections.
    this.#openings.exempt(peer.socket);
    const connection = new WebTransportConnection({
      native,
      dialled: false,
      peer: peer.identity,
      certificateTtlMs: peer.certificateTtlMs,
      remoteAddress: peer.address,
      http2Session,
      socket: peer.socket,
      onFault: (reason) => {
        this.#refuse("MALFORMED", reason, peer.address);
      },
    });
    this.#accept(connection);
  }

  #refuseHandshake(error: Error & { code?: string }, socket: TLSSocket): void {
    // Set if the certificate failed verification. It is typed as an Error, but is really a code.
    const found: unknown = socket.authorizationError;
    const address = this.#addressOfDestroyed(socket);
    if (typeof found === "string" || found instanceof Error) {
      const reason = `its certificate was refused: ${typeof found === "string" ? found : found.message}`;
      this.#refuse("CERTIFICATE_REFUSED", reason, address);
    } else if (error.code === "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE") {
      this.#refuse("CERTIFICATE_MISSING", "the peer showed no certificate", address);
    } else {
      this.#refuse("TLS_FAILED", `${error.code ?? "no code"}: ${error.message}`, address);
    }
  }

  /** A destroyed TLS socket has no remote address, so use the one saved for its TCP socket. */
  #addressOfDestroyed(socket: TLSSocket): string {
    const tcpSocket = propertyOf(socket, "_parent");
    const known = tcpSocket instanceof Socket ? this.#addresses.get(tcpSocket) : undefined;
    return known ?? formatAddress(socket);
  }

  #refuseOpening(why: "full" | "late", address: string): void {
    if (why === "late") {
      this.#refuse("OPEN_TIMEOUT", `it did not open within ${openTimeoutMs} ms`, address);
    } else {
      this.#refuse("LIMIT_EXCEEDED", `more than ${maxOpening} connections are opening`, address);
    }
  }

  #refuse(code: RefusalCode, reason: string, address: string): void {
    this.#refusals.add({ code, reason, address });
  }
}

function formatAddress({ remoteAddress = "unknown", remotePort = 0 }: RemoteEnd): string {
  return `${remoteAddress}:${remotePort}`;
}
