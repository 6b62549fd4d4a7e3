/**
 * Limits the requests on one connection. With HTTP/1 a client can pipeline thousands of them in one
 * chunk. With HTTP/2 it can reset each stream at once, which frees its slot for the next one (rapid
 * reset, CVE-2023-44487).
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2Session, ServerHttp2Stream } from "node:http2";
import type { Server, Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import { checkHttpInternals, httpParserOf } from "./node-internals.ts";

/** The limit for one HTTP/2 connection. A client needs one request, plus one for each refusal. */
export const maxRequests = 4;

/**
 * The limit on a request's headers, in characters. One byte can repeat a header of 4 KiB (HPACK),
 * and Node's own limit applies only to clients that acknowledge its settings.
 */
const maxHeadersLength = 20_480;

/**
 * Closes a connection that has too many requests, oversized headers, any trailers, or a request
 * whose handler throws. Node and libraries throw on some headers, which would crash the process.
 * @param server must have its handlers already.
 */
export function limitHttp2Requests(server: Server): void {
  const requestCounts = new WeakMap<Http2Session, number>();
  const handlers = server.listeners("stream");
  server.removeAllListeners("stream");
  server.on("stream", (stream: ServerHttp2Stream, ...rest: unknown[]) => {
    stream.on("error", () => undefined);
    const connection = stream.session;
    if (connection === undefined || connection.destroyed) return;
    const count = (requestCounts.get(connection) ?? 0) + 1;
    requestCounts.set(connection, count);
    const [, , rawHeaders] = rest;
    if (count > maxRequests || lengthOf(rawHeaders) > maxHeadersLength) connection.destroy();
    stream.once("trailers", () => connection.destroy());
    if (stream.destroyed || stream.closed) return;
    try {
      for (const handler of handlers) handler.call(server, stream, ...rest);
    } catch (cause) {
      connection.destroy(new Error("a request cannot be handled", { cause }));
    }
  });
}

function lengthOf(rawHeaders: unknown): number {
  const strings: readonly unknown[] = Array.isArray(rawHeaders) ? rawHeaders : [];
  return strings.reduce<number>((sum, text) => sum + String(text).length, 0);
}

/**
 * Closes an HTTP/1 connection that has more than `max` requests without a response.
 * @param server must have its handlers already.
 */
export function limitPipelining(server: Server, max: number, end: (socket: Socket) => void): void {
  checkHttpInternals();
  limitInFlight(server, max, end);
  limitParsing(server, max, end);
}

/**
 * Runs before the server's request handlers. A chunk of 64 KiB can hold two thousand small
 * requests, and those beyond the limit never reach the handlers.
 */
function limitInFlight(server: Server, max: number, end: (socket: Socket) => void): void {
  const handlers = server.listeners("request");
  server.removeAllListeners("request");
  const inFlight = new WeakMap<Socket, readonly ServerResponse[]>();
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    const { socket } = request;
    if (socket.destroyed) return;
    // The client may have the whole response before Node reports that it was sent.
    const waiting = (inFlight.get(socket) ?? []).filter((it) => !it.writableEnded);
    if (waiting.length >= max) {
      end(socket);
      return;
    }
    inFlight.set(socket, [...waiting, response]);
    for (const handler of handlers) handler.call(server, request, response);
  });
}

/** The return value that aborts Node's HTTP parser. */
const parserFails = -1;

/**
 * Closes a connection that sends too many requests in one tick, whether or not they got a response.
 * Node responds to some by itself, such as those without `Host`. It also parses everything that it
 * has read, even after the connection has closed, which takes megabytes for each connection until
 * the tick ends.
 */
function limitParsing(server: Server, max: number, end: (socket: Socket) => void): void {
  const inTick = new Map<Socket, number>();
  server.on(server instanceof TlsServer ? "secureConnection" : "connection", (socket: Socket) => {
    const parser = httpParserOf(socket);
    if (parser === undefined) {
      socket.destroy();
      return;
    }
    const onIncoming = parser.onIncoming.bind(parser);
    parser.onIncoming = (request: unknown, keepsAlive: unknown): number => {
      if (inTick.size === 0) setImmediate(() => inTick.clear());
      const count = (inTick.get(socket) ?? 0) + 1;
      inTick.set(socket, count);
      // One extra: a request may have waited for this tick, and got its response before the next
      // was sent.
      if (count <= max + 1) return Number(onIncoming(request, keepsAlive));
      if (!socket.destroyed) end(socket);
      return parserFails;
    };
  });
}
