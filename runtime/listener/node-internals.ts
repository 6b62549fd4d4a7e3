/**
 * The private fields of Node that the guards use. Each has an accessor, and a check that runs on an
 * in-memory connection when a guard is installed. If a field is still missing on a real connection,
 * the guard fails closed: it closes that connection.
 */
import { Server as HttpServer } from "node:http";
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { createSecureContext, type Server as TlsServer, TLSSocket } from "node:tls";
import { nodeVersion } from "../process/node-version.ts";
import { propertyOf } from "../pure/unknown-value.ts";
import { RuntimeError } from "../runtime-error.ts";

/** The native handle of a socket. TLS reads from it directly, so `pause` has no effect. */
export interface NativeReader {
  readStart(): unknown;
  readStop(): unknown;
}

/** Node's HTTP/1 parser. It calls `onIncoming` for each request, and stops if that returns -1. */
export interface HttpParser {
  onIncoming(request: unknown, keepsAlive: unknown): unknown;
}

/** @returns undefined if the socket has none, for example after it has closed. */
export function nativeReaderOf(socket: Socket): NativeReader | undefined {
  const handle = propertyOf(socket, "_handle");
  return hasMethod(handle, "readStart") && hasMethod(handle, "readStop") ? handle : undefined;
}

/** @returns undefined if the socket has none, for example after it has closed. */
export function httpParserOf(socket: object): HttpParser | undefined {
  const parser = propertyOf(socket, "parser");
  return hasMethod(parser, "onIncoming") ? parser : undefined;
}

/** The stream that a TLS socket wraps, if that is not a plain socket. */
export function underlyingStream(socket: TLSSocket): unknown {
  return ["_handle", "_parentWrap", "stream"].reduce(propertyOf, socket);
}

/** Whether the server requests certificates from its clients. */
export function requestsCertificates(server: TlsServer): boolean {
  return propertyOf(server, "requestCert") === true;
}

/** @throws {RuntimeError} `NODE_UNSUPPORTED` if a field of TLS servers or sockets is missing. */
export function checkTlsInternals(server: TlsServer): void {
  requireField(typeof propertyOf(server, "requestCert") === "boolean", "tls.Server.requestCert");
  const stream = new PassThrough();
  // Without `ca`, Node would load all its root certificates.
  const secureContext = createSecureContext({ ca: [] });
  const socket = new TLSSocket(stream, { isServer: true, secureContext });
  try {
    requireField(nativeReaderOf(socket) !== undefined, "net.Socket._handle.readStart or readStop");
    requireField(underlyingStream(socket) === stream, "tls.TLSSocket._handle._parentWrap.stream");
  } finally {
    socket.destroy();
  }
}

/** @throws {RuntimeError} `NODE_UNSUPPORTED` if the parser of a connection cannot be found. */
export function checkHttpInternals(): void {
  const stream = new PassThrough();
  new HttpServer().emit("connection", stream);
  const parser = httpParserOf(stream);
  stream.destroy();
  requireField(parser !== undefined, "net.Socket.parser.onIncoming");
}

function requireField(isPresent: boolean, field: string): void {
  if (isPresent) return;
  throw new RuntimeError(
    "NODE_UNSUPPORTED",
    `Node ${process.version} has no ${field}, which Spillway needs to protect its ports. ` +
      `Use Node ${nodeVersion}, and report this as a bug.`,
  );
}

function hasMethod<Name extends string>(
  holder: unknown,
  name: Name,
): holder is Record<Name, (...args: unknown[]) => unknown> {
  return typeof propertyOf(holder, name) === "function";
}
