/**
 * Serves gRPC on the listener of an HTTP/1.1 server. Every HTTP/2 connection begins with `PRI `,
 * and no method of HTTP/1.1 does, so the first bytes decide which of the two gets a connection.
 * Source: RFC 9113 §3.4.
 */
import {
  type IncomingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Server, Socket } from "node:net";
import { type ConnectionAdmission, guardListener } from "../../../runtime/listener/index.ts";
import type { StreamRegistry } from "../server/event-stream.ts";
import { apiLimits } from "../limits.ts";
import { type Refusal, shuttingDown } from "../../refusals/refusal.ts";
import type { CallComponents, StreamRoute } from "./server-call.ts";
import { PreAuthThrottle } from "./pre-auth-throttle.ts";
import { maxSessionMemory, encodeTrailers } from "./wire.ts";

const preface = Buffer.from("PRI ");

/** With HTTP/2's default window of 64 KiB, a large payload would need many round trips. */
const windowBytes = 4 * 1_048_576;

const sessionOptions = { settings: { initialWindowSize: windowBytes }, maxSessionMemory };

export interface GrpcServerOptions {
  readonly routes: readonly StreamRoute[];
  /** Counts the calls, and ends them when the listener closes. */
  readonly streams: StreamRegistry;
  /**
   * Whether untrusted clients can connect. Their connections are limited until a call is
   * authorized.
   */
  readonly isPublic: boolean;
  /** @returns why the call is refused, or undefined. */
  readonly guard: (authorization: string | undefined) => Refusal | undefined;
}

/** The gRPC side of one listener. */
export class GrpcServer {
  readonly #options: GrpcServerOptions;
  readonly #components: CallComponents;
  /** Limits the connections that are unauthenticated, or whose protocol is not known yet. */
  readonly #admission: ConnectionAdmission;
  readonly #undecided = new Set<Socket>();
  readonly #connections = new Map<Socket, ServerHttp2Session>();

  /**
   * @param server must have all its HTTP/1.1 `connection` listeners, and must not be listening yet.
   */
  constructor(server: Server, options: GrpcServerOptions, components: CallComponents) {
    this.#options = options;
    this.#components = components;
    const http1Handlers = server.listeners("connection");
    server.removeAllListeners("connection");
    this.#admission = guardListener(server, {
      max: options.isPublic ? apiLimits.connections : Infinity,
      wait: { maxMs: apiLimits.headersTimeoutMs, timers: components.timers },
    });
    server.on("connection", (socket: Socket) => {
      this.#sniff(socket, () => {
        this.#admission.exempt(socket);
        for (const handler of http1Handlers) handler.call(server, socket);
        socket.resume();
      });
    });
  }

  /** Stops accepting calls. A connection closes when its calls have ended. */
  close(): void {
    for (const session of this.#connections.values()) session.close();
  }

  /** Closes every connection now. */
  destroyAll(): void {
    for (const socket of [...this.#undecided, ...this.#connections.keys()]) socket.destroy();
  }

  #sniff(socket: Socket, serveHttp1: () => void): void {
    let head: Buffer | undefined;
    const drop = (): void => {
      this.#undecided.delete(socket);
      socket.destroy();
    };
    const onData = (chunk: Buffer): void => {
      head = head === undefined ? chunk : Buffer.concat([head, chunk]);
      const length = Math.min(head.length, preface.length);
      const mayBeHttp2 = head.compare(preface, 0, length, 0, length) === 0;
      if (mayBeHttp2 && length < preface.length) return;
      this.#undecided.delete(socket);
      socket.pause().off("data", onData).off("end", drop).off("close", drop).unshift(head);
      if (mayBeHttp2) this.#serveHttp2(socket);
      else serveHttp1();
    };
    this.#undecided.add(socket);
    socket.on("data", onData).on("end", drop).on("close", drop);
    socket.on("error", () => undefined);
  }

  #serveHttp2(socket: Socket): void {
    const gate = this.#options.isPublic ? new PreAuthThrottle(socket) : undefined;
    if (gate === undefined) this.#admission.exempt(socket);
    // The HTTP/1.1 server allows half-open sockets. The streams of a dead program would stay open.
    socket.allowHalfOpen = false;
    const session = performServerHandshake(gate ?? socket, sessionOptions);
    this.#connections.set(socket, session);
    socket.once("close", () => this.#connections.delete(socket));
    session.setLocalWindowSize(4 * windowBytes);
    session.on("error", () => socket.destroy());
    session.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      stream.on("error", () => undefined);
      const refusal = this.#options.guard(headers.authorization);
      const hasToken = refusal?.code !== "UNAUTHENTICATED";
      gate?.countCall(hasToken);
      if (hasToken) this.#admission.exempt(socket);
      if (socket.destroyed || stream.closed || stream.destroyed) return;
      try {
        this.#serveCall(stream, headers, refusal);
      } catch (error) {
        this.#components.logger.error({ err: error }, "a stream could not be opened");
        session.destroy();
      }
    });
  }

  #serveCall(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    refusal: Refusal | undefined,
  ): void {
    const isGrpc = headers["content-type"]?.startsWith("application/grpc") === true;
    if (!isGrpc || headers[":method"] !== "POST") {
      // HTTP Version Not Supported: the HTTP interface is served with HTTP/1.1 only.
      stream.respond({ ":status": 505 }, { endStream: true });
      stream.close();
      return;
    }
    const route = this.#options.routes.find(({ path }) => path === headers[":path"]);
    if (refusal !== undefined || route === undefined) {
      const status = encodeTrailers(refusal ?? this.#unknownMethod());
      stream.respond({ "content-type": "application/grpc", ...status }, { endStream: true });
      stream.resume();
      return;
    }
    const end = route.serve(stream, this.#components);
    stream.once("close", this.#options.streams.track({ end: () => end(shuttingDown) }));
  }

  #unknownMethod(): Refusal {
    const paths = this.#options.routes.map(({ path }) => path).join(", ");
    const detail = `The sidecar has only the gRPC methods ${paths}, and no reflection.`;
    return { code: "UNKNOWN_ROUTE", detail };
  }
}
