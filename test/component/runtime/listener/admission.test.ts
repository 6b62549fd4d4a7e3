import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttpServer, IncomingMessage } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { guardListener, type ListenerOptions } from "../../../../runtime/listener/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeTime } from "../../../support/fake-time.ts";

/** A listener on loopback, or on a unix socket, and ways to connect to it. */
async function rig(options: ListenerOptions, path?: string) {
  const server = createServer();
  const connections = guardListener(server, options);
  server.listen(path ?? { host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  onTestFinished(() => {
    connections.destroyAll();
    server.close();
  });
  /** @returns both ends of a new connection. */
  const dial = async (): Promise<{ readonly near: Socket; readonly far: Socket }> => {
    const accepted = once(server, "connection");
    const { port } = path === undefined ? (server.address() as AddressInfo) : { port: 0 };
    const near = path === undefined ? connect(port, "127.0.0.1") : connect(path);
    near.on("error", () => undefined).resume();
    const [far] = (await accepted) as [Socket];
    far.resume();
    return { near, far };
  };
  return { connections, dial };
}

test("a connection is closed when its wait times out, but not while it is exempt", async () => {
  const time = new FakeTime();
  const endings: string[] = [];
  const { connections, dial } = await rig({
    max: 10,
    wait: { maxMs: 10_000, timers: time },
    onEvict: (why, { remoteAddress }) => endings.push(`${why} ${remoteAddress}`),
  });
  const silent = await dial();
  const proven = await dial();
  await time.elapse(9_000);
  connections.exempt(proven.far);
  await time.elapse(1_000);
  expect([silent.far.destroyed, proven.far.destroyed]).toEqual([true, false]);
  await time.elapse(60_000);
  connections.release(proven.far);
  await time.elapse(9_000);
  connections.release(proven.far);
  expect(proven.far.destroyed).toBe(false);
  await time.elapse(1_000);
  expect(proven.far.destroyed).toBe(true);
  expect(endings).toEqual(["late 127.0.0.1", "late 127.0.0.1"]);
});

test("an exempt connection does not count toward the limit and is never evicted", async () => {
  const { connections, dial } = await rig({ max: 1 });
  const kept = await dial();
  connections.exempt(kept.far);
  const first = await dial();
  const second = await dial();
  expect([kept, first, second].map(({ far }) => far.destroyed)).toEqual([false, true, false]);
  connections.release(kept.far);
  expect(second.far.destroyed).toBe(true);
});

test("a connection that its client closes frees its slot and its timer", async () => {
  const time = new FakeTime();
  const { dial } = await rig({ max: 2, wait: { maxMs: 10_000, timers: time } });
  const gone = await dial();
  const stays = await dial();
  gone.near.destroy();
  await eventually(() => time.timerCount === 1);
  await dial();
  expect(stays.far.destroyed).toBe(false);
});

test("unix socket connections are tracked separately, although they have no address", async () => {
  const folder = mkdtempSync(join(tmpdir(), "connections-"));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  const { connections, dial } = await rig({ max: 2 }, join(folder, "s"));
  const used = await dial();
  const silent = await dial();
  connections.markUsed(used.far);
  await dial();
  expect([used.far.destroyed, silent.far.destroyed]).toEqual([false, true]);
});

test("an evicted connection is reset, so its unsent data is discarded", async () => {
  const { dial } = await rig({ max: 1 });
  const { near, far } = await dial();
  near.pause();
  far.write(Buffer.alloc(16 * 1_048_576));
  const failed = new Promise((resolve) => near.once("error", resolve));
  await dial();
  near.resume();
  expect(await failed).toMatchObject({ code: "ECONNRESET" });
});

test("a connection can be closed while it is already shutting down", async () => {
  const { connections, dial } = await rig({ max: 1 });
  const { far } = await dial();
  const closed = once(far, "close");
  far.end();
  process.nextTick(() => connections.close(far));
  await closed;
});

test.each([
  ["that are answered at once", "host: a\r\n"],
  ["without a host", ""],
  ["that expect something unknown", "host: a\r\nexpect: a\r\n"],
])("a thousand pipelined requests are not all parsed: requests %s", async (_name, headers) => {
  let parsed = 0;
  class Counted extends IncomingMessage {
    readonly number = ++parsed;
  }
  const server = createHttpServer({ IncomingMessage: Counted }, (_, response) => response.end());
  guardListener(server, { max: 10, maxInFlight: 1 });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  socket.on("error", () => undefined).resume();
  socket.end(`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(1_000));
  await eventually(() => socket.closed);
  expect(parsed).toBeLessThanOrEqual(3);
});
