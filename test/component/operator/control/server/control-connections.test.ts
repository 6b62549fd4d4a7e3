import { once } from "node:events";
import {
  connect,
  createServer,
  type Http2Server,
  type Http2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { ControlConnections } from "../../../../../operator/control/server/control-connections.ts";
import { silentLogger } from "../../../../../runtime/index.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

let server: Http2Server;

afterEach(() => {
  server.close();
});

/** A listener that answers each request with the address it came from. */
async function rig() {
  server = createServer();
  const time = new FakeTime();
  const connections = new ControlConnections(server, { timers: time, log: silentLogger });
  const accepted: Http2Session[] = [];
  server.on("session", (session) => accepted.push(session));
  server.on("stream", (stream: ServerHttp2Stream) => {
    stream.respond();
    stream.end(connections.addressOf(stream.session));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  client.on("error", () => undefined);
  return { accepted, connections, client, time };
}

test("a request's source address is known, and is empty without a connection", async () => {
  const { client, connections } = await rig();
  const asked = client.request().setEncoding("utf8");
  let said = "";
  for await (const part of asked) said += part;
  expect(said).toBe("127.0.0.1");
  expect(connections.addressOf(undefined)).toBe("");
  client.close();
});

test.each(["close", "destroy"] as const)("%s() closes open connections", async (how) => {
  const { client, connections } = await rig();
  await once(client, "remoteSettings");
  const closed = once(client, "close");
  connections[how]();
  await closed;
});

test("a connection without an authenticated stream is closed after 10 s, despite requests", async () => {
  const { accepted, connections, client, time } = await rig();
  await once(client, "remoteSettings");
  const closed = once(client, "close");
  connections.attached(accepted[0]);
  await time.elapse(3_600_000);
  expect(client.closed).toBe(false);
  connections.detached(accepted[0]);
  connections.requestReceived(accepted[0]);
  await time.elapse(10_000);
  await closed;
});
