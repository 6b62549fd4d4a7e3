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

/** Requests on one HTTP/2 connection. A client needs one, and one more each time it is refused. */
export const maxRequests = 4;

/**
 * Headers of a request, characters. One byte can repeat a header of 4 KiB, and Node's own bound
 * holds only for clients that confirm its settings.
 */
const maxHeadersLength = 20_480;

/**
 * Ends a connection with too many requests, too long headers, any trailers, or a request at which a
 * handler throws. Node and libraries throw at some headers, and that would end the process.
 * @param server has its handlers already.
 */
export function limitHttp2Requests(server: Server): void {
  const asked = new WeakMap<Http2Session, number>();
  const handlers = server.listeners("stream");
  server.removeAllListeners("stream");
  server.on("stream", (stream: ServerHttp2Stream, ...rest: unknown[]) => {
    stream.on("error", () => undefined);
    const connection = stream.session;
    if (connection === undefined || connection.destroyed) return;
    const count = (asked.get(connection) ?? 0) + 1;
    asked.set(connection, count);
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
  const texts: readonly unknown[] = Array.isArray(rawHeaders) ? rawHeaders : [];
  return texts.reduce<number>((sum, text) => sum + String(text).length, 0);
}

/**
 * Closes an HTTP/1 connection that has more than `max` requests without a response.
 * @param server has its handlers already.
 */
export function limitPipelining(server: Server, max: number, end: (socket: Socket) => void): void {
  checkHttpInternals();
  limitUnanswered(server, max, end);
  limitParsing(server, max, end);
}

/**
 * Runs before the request handlers of the server. A chunk of 64 KiB has two thousand small ones:
 * those behind the one that is too much are not worked on.
 */
function limitUnanswered(server: Server, max: number, end: (socket: Socket) => void): void {
  const handlers = server.listeners("request");
  server.removeAllListeners("request");
  const unanswered = new WeakMap<Socket, readonly ServerResponse[]>();
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    const { socket } = request;
    if (socket.destroyed) return;
    // Its client may have the whole answer before Node says that it was sent.
    const waiting = (unanswered.get(socket) ?? []).filter((it) => !it.writableEnded);
    if (waiting.length >= max) {
      end(socket);
      return;
    }
    unanswered.set(socket, [...waiting, response]);
    for (const handler of handlers) handler.call(server, request, response);
  });
}

/** What tells Node's parser of HTTP to give up. */
const parserFails = -1;

/**
 * Ends a connection with too many requests in one turn of the event loop, answered or not. Node
 * answers some by itself, such as those without `Host`. And it parses all that it has read, also
 * after the connection's end: that takes megabytes for each connection until the turn is over.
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
      // One may have waited for this turn, and had its answer before the next one was sent.
      if (count <= max + 1) return Number(onIncoming(request, keepsAlive));
      if (!socket.destroyed) end(socket);
      return parserFails;
    };
  });
}
