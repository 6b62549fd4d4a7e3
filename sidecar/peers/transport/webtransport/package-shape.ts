/**
 * Types for the internals of `@fails-components/webtransport` 1.6.8 that this folder uses, and a
 * run-time check that they exist. A missing part causes an error that names it, and never a silent
 * fallback. test/integration/transport has a test for each run-time patch.
 */
import type { EventEmitter } from "node:events";
import type { ClientHttp2Session, Http2SecureServer, ServerHttp2Stream } from "node:http2";
import { propertyOf } from "../../../../runtime/pure/unknown-value.ts";
import { TransportError } from "../transport-error.ts";

/** `HttpServer` (lib/server.js). */
export interface HttpServer {
  readonly ready: Promise<unknown>;
  readonly closed: Promise<unknown>;
  transportInt: unknown;
  startServer(): void;
  stopServer(): void;
  address(): { readonly host: string; readonly port: number } | null;
  setRequestCallback(callback: () => Promise<{ status: number; path: string }>): void;
  /** Patched on the instance, to refuse a CONNECT. It passes the others to that callback. */
  onSessionRequest(request: SessionRequest): void;
  /** Patched on the instance, to get each session before any of its data is read. */
  onHttpWTSessionVisitor(args: SessionVisit): void;
}

export interface SessionRequest {
  readonly header: Readonly<Record<string, unknown>>;
  readonly session: ServerHttp2Stream;
}

/** The argument of `onHttpWTSessionVisitor`. */
export interface SessionVisit {
  readonly session: unknown;
}

/** `Http2WebTransportServer` (lib/http2/node/server.js). */
export interface ServerTransport {
  readonly serverInt: Http2SecureServer;
}

/** `WebTransport` (lib/webtransport.node.js). */
export interface ClientTransport {
  readonly ready: Promise<unknown>;
  readonly closed: Promise<unknown>;
  readonly draining: Promise<unknown>;
  readonly sessionint: unknown;
}

/** `HttpWTSession` (lib/session.js), the package's public session object. */
export interface SessionFacade {
  readonly ready: Promise<unknown>;
  readonly closed: Promise<unknown>;
  readonly draining: Promise<unknown>;
  close(info: { readonly closeCode: number; readonly reason: string }): void;
  /** Patched on the instance, so that no web streams are created. */
  onStream(args: { readonly stream: unknown; readonly incoming: boolean }): void;
}

/** `HttpWTSession` at the dialling side, before its native session exists. */
export interface ClientSessionFacade extends SessionFacade {
  readonly parentobj: unknown;
  /** Wrapped on the instance, to get the native session before any of its data is read. */
  setSessionObj(session: unknown, reliable: boolean): void;
}

/** `HttpClient` (lib/client.js). */
export interface HttpClient {
  readonly transportInt: unknown;
  onClientWebTransportSupport(args: object): void;
}

/** `Http2WebTransportClient` (lib/http2/node/client.js). */
export interface ClientInner {
  readonly clientInt: ClientHttp2Session;
}

/** `Http2WebTransportSession` (lib/http2/session.js). */
export interface NativeSession {
  readonly jsobj: SessionFacade;
  readonly capsParser: CapsuleParser;
  readonly flowController: FlowController;
  orderBidiStream(options: {
    readonly sendGroup: null;
    readonly sendOrder: number;
    readonly waitUntilAvailable: boolean;
  }): boolean;
}

/** `FlowController` (lib/http2/flowcontroller.js): only its initial values are read. */
export interface FlowController {
  readonly sendWindowOffset: bigint;
  readonly receiveWindowOffset: bigint;
}

/** `Http2CapsuleParser` (lib/http2/node/capsuleparser.js). */
export interface CapsuleParser {
  readonly stream: CapsuleStream;
  readonly initialStreamSendWindowOffsetBidi: number;
  readonly initialStreamReceiveWindowOffset: number;
  readonly wtstreams: { delete(id: bigint): boolean };
  readonly scheduler: { Unregister(id: bigint): void };
  /** Patched on the instance. */
  parseData(chunk: Uint8Array): void;
  /** Patched on the instance. The package calls it on `drain`. */
  drainWrites(): void;
  newStream(
    id: bigint,
    priority: { readonly sendOrder: number; readonly sendGroupId: bigint },
  ): unknown;
  onCloseWebTransportSession(close: { readonly code: number; readonly reason: string }): void;
}

/** The part of an HTTP/2 stream that carries the capsules. */
export type CapsuleStream = EventEmitter &
  Pick<
    ServerHttp2Stream,
    "cork" | "destroy" | "destroyed" | "resume" | "session" | "uncork" | "writableLength" | "write"
  >;

/** `Http2WebTransportStream` (lib/http2/stream.js). */
export interface NativeStream {
  readonly streamid: bigint;
}

/** The expected `typeof` of a member. */
type Kind = "function" | "object" | "number" | "bigint";

/**
 * Checks that a part of the package has the members that we use, and narrows its type.
 * @param what The name of the part, for the error message.
 * @throws {TransportError} `PACKAGE_CHANGED` with the version, the part and the member.
 */
export function assertShape<T>(
  value: unknown,
  what: string,
  members: Readonly<Record<keyof T & string, Kind>>,
): asserts value is T {
  for (const [member, kind] of Object.entries(members)) {
    const found = propertyOf(value, member);
    if (typeof found !== kind || found === null) {
      throw new TransportError(
        "PACKAGE_CHANGED",
        `@fails-components/webtransport 1.6.8 is expected: ${what} has no ${member} ` +
          `(${String(kind)} wanted, ${found === null ? "null" : typeof found} found)`,
      );
    }
  }
}
