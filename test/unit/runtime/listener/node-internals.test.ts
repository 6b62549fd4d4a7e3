/** Each test takes a private field away, as a later version of Node might. */
import { createServer, Server as HttpServer } from "node:http";
import { Socket } from "node:net";
import { PassThrough } from "node:stream";
import { createServer as createTlsServer, TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { guardListener } from "../../../../runtime/listener/index.ts";

function unsupported(field: string): unknown {
  const message: unknown = expect.stringContaining(field);
  return expect.objectContaining({ code: "NODE_UNSUPPORTED", message });
}

test("an HTTP listener does not start if it cannot reach the parser of a connection", () => {
  const server = createServer();
  const emit = vi.spyOn(HttpServer.prototype, "emit").mockReturnValue(false);
  onTestFinished(() => emit.mockRestore());
  expect(() => guardListener(server, { max: 1, maxInFlight: 1 })).toThrow(unsupported("parser"));
});

test("a TLS listener does not start if it cannot read its requestCert setting", () => {
  const server = createTlsServer();
  Reflect.deleteProperty(server, "requestCert");
  expect(() => guardListener(server, { max: 1 })).toThrow(unsupported("requestCert"));
});

test.each([
  { field: "readStop", isPublic: false },
  { field: "_parentWrap", isPublic: true },
])("a TLS listener does not start if handles have no $field", ({ field, isPublic }) => {
  const socket = new TLSSocket(new PassThrough());
  const prototype = Object.getPrototypeOf(Reflect.get(socket, "_handle")) as object;
  socket.destroy();
  const missing = { get: () => undefined, set: () => undefined, configurable: true };
  const original = Object.getOwnPropertyDescriptor(prototype, field);
  Object.defineProperty(prototype, field, missing);
  onTestFinished(() => {
    Reflect.deleteProperty(prototype, field);
    if (original !== undefined) Object.defineProperty(prototype, field, original);
  });
  expect(() => guardListener(createTlsServer(), { max: 1, isPublic })).toThrow(unsupported(field));
});

test("a connection that a guard cannot watch is closed", () => {
  const server = createServer();
  server.removeAllListeners("connection");
  guardListener(server, { max: 1, maxInFlight: 1 });
  const socket = new Socket();
  server.emit("connection", socket);
  expect(socket.destroyed).toBe(true);
});
