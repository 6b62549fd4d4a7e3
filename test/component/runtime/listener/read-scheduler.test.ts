import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createSecureServer } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, connect as connectTcp, Server, Socket } from "node:net";
import { setImmediate as turnOver } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { guardListener } from "../../../../runtime/listener/index.ts";
import { ReadScheduler } from "../../../../runtime/listener/read-scheduler.ts";
import { selfSignedLeaf } from "../../../support/certificates.ts";
import { collectGarbage } from "../../../support/collect-garbage.ts";
import { eventually } from "../../../support/eventually.ts";

const crowdSize = 20;
const chunks = 120_000;

test.each(["tcp", "tls"])(
  "bodies sent in one-byte chunks do not block the event loop: %s",
  async (kind) => {
    const { privateKeyPem: key, certificatePem: cert } = await selfSignedLeaf("a");
    const server = kind === "tls" ? createHttpsServer({ key, cert }) : createHttpServer();
    const connections = guardListener(server, { max: 100, isPublic: true });
    const addresses: unknown[] = [];
    let read = 0;
    server.on("request", (request) => {
      addresses.push(request.socket.remoteAddress);
      // Node joins the chunks of one read.
      request.on("data", (joined) => (read += joined.length));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => {
      connections.destroyAll();
      server.close();
    });
    const { port } = server.address() as AddressInfo;
    const to = { host: "127.0.0.1", port, rejectUnauthorized: false };
    const dial = () => (kind === "tls" ? connectTls(to) : connectTcp(to));
    const crowd = Array.from({ length: crowdSize }, dial);
    for (const socket of crowd) {
      socket.on("error", () => undefined);
      socket.write("POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n");
    }
    await eventually(() => addresses.length === crowdSize);
    // Addresses have their shares, also within TLS.
    expect(new Set(addresses)).toEqual(new Set(["127.0.0.1"]));

    for (const socket of crowd) socket.write("1\r\nx\r\n".repeat(chunks));
    let most = 0;
    while (read < crowdSize * chunks) {
      const before = read;
      await turnOver();
      most = Math.max(most, read - before);
    }
    expect(most).toBeLessThan(read / 4);
  },
);

test("data that follows an HTTP/2 ping is also subject to read scheduling", async () => {
  const { privateKeyPem: key, certificatePem: cert } = await selfSignedLeaf("a");
  const server = createSecureServer({ key, cert });
  const connections = guardListener(server, { max: 100, isPublic: true });
  let greeted = 0;
  let read = 0;
  server.on("session", (session) => {
    session.once("remoteSettings", () => (greeted += 1));
    session.on("ping", (payload: Buffer) => {
      if (payload[0] === 0) return;
      read += 1;
      // Stands for changes of the key: it takes longer than a turn.
      const endMs = performance.now() + 6;
      while (performance.now() < endMs);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    connections.destroyAll();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const to = { host: "127.0.0.1", port, rejectUnauthorized: false, ALPNProtocols: ["h2"] };
  const crowd = Array.from({ length: crowdSize }, () => connectTls(to));
  for (const socket of crowd) {
    socket.on("error", () => undefined).setMaxSendFragment(1_024);
    socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    socket.write("000000040000000000", "hex");
  }
  await eventually(() => greeted === crowdSize);

  const ping = (byte: string) => `000008060000000000${byte.repeat(8)}`;
  const ignored = `003000ee0000000000${"00".repeat(0x3000)}`;
  for (const socket of crowd) socket.write(ping("00") + ignored + ping("01"), "hex");
  let most = 0;
  while (read < crowdSize) {
    const before = read;
    await turnOver();
    most = Math.max(most, read - before);
  }
  // The turns of this test and of the listener begin at different moments.
  expect(most).toBeLessThanOrEqual(2);
});

test("accepting connections gets as much time as reading, and no more", async () => {
  let nowMs = 0;
  let read = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const server = new Server();
  new ReadScheduler(server);
  const costly = new Socket();
  costly.push = () => {
    nowMs += 20;
    read += 1;
    return true;
  };
  server.emit("connection", costly);
  for (let piece = 0; piece < 50; piece += 1) costly.push(Buffer.alloc(1));
  // Node accepts one in a turn.
  for (let turn = 0; turn < 50; turn += 1) {
    nowMs += 1;
    server.emit("connection", new Socket());
    await turnOver();
  }
  expect(read).toBe(3);
});

test("data queued behind slow connections is freed when its own connection closes", async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const server = new Server();
  new ReadScheduler(server);
  const costly = new Socket();
  costly.push = () => (nowMs += 20) > 0;
  server.emit("connection", costly);
  for (let piece = 0; piece < 50; piece += 1) costly.push(Buffer.alloc(1));
  const ended = Array.from({ length: crowdSize }, () => {
    const socket = new Socket();
    const piece = Buffer.alloc(65_536);
    server.emit("connection", socket);
    socket.push(piece);
    socket.destroy();
    return [new WeakRef(socket), new WeakRef(piece)];
  });
  await turnOver();
  collectGarbage();
  expect(ended.flat().filter((it) => it.deref() !== undefined).length).toBe(0);
});
