import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { longPoll, queueConnections } from "../../../../../sidecar/http/server/connection-queue.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { socketCall, type SocketCall } from "../../../../support/socket-client.ts";
import { apiFixture } from "../../api-fixture.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import type { NodeRig } from "../../../../support/node-rig.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

/** Sends requests over a connection that stays open. @returns how many got 200 so far. */
function call(socketPath: string, requests = 1): () => number {
  const socket = connect(socketPath).on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  let received = "";
  socket.setEncoding("utf8").on("data", (chunk: string) => (received += chunk));
  socket.write("GET /v1/demands HTTP/1.1\r\nhost: x\r\n\r\n".repeat(requests));
  return () => received.split("HTTP/1.1 200").length - 1;
}

/** Serves two connections at once, and responds when the test does. */
async function smallServer() {
  const time = new FakeTime();
  const socketPath = `${temporaryFolder()}/app.sock`;
  const responses: ServerResponse[] = [];
  const server = createServer({ keepAliveTimeout: 0 }, (_request, it) => void responses.push(it));
  queueConnections(server, { permits: 2, maxParked: () => 2 }, time);
  let accepted = 0;
  server.on("connection", () => (accepted += 1));
  await once(server.listen(socketPath), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return { time, socketPath, server, responses, accepted: () => accepted };
}

test("connections beyond the limit wait, and all are served", async () => {
  const { socketPath, responses, accepted } = await smallServer();
  const calls = Array.from({ length: 10 }, () => call(socketPath));
  await eventually(() => accepted() === 10 && responses.length >= 2);
  expect(responses).toHaveLength(2);
  await eventually(() => {
    for (const response of responses.splice(0)) response.setHeader("connection", "close").end();
    return calls.every((served) => served() === 1);
  });
});

test("idle connections are closed for a waiting one, but busy connections are not", async () => {
  const { socketPath, responses, accepted, time } = await smallServer();
  const idle = call(socketPath);
  (await eventually(() => responses.pop())).end();
  const busy = call(socketPath);
  await eventually(() => idle() === 1 && responses.length === 1);
  const late = call(socketPath);
  await eventually(() => accepted() === 3);
  await time.elapse(1_000);
  await eventually(() => responses.length === 2);
  for (const response of responses) response.end();
  await eventually(() => busy() === 1 && late() === 1);
});

test("long polls are parked to admit waiting connections, and stopped beyond maxParked", async () => {
  const { socketPath, server, responses, accepted, time } = await smallServer();
  server.on("request", ({ socket }, response) => {
    void longPoll(socket, once(response, "finish"), () => response.end());
  });
  const calls = Array.from({ length: 5 }, () => call(socketPath));
  await eventually(() => accepted() === 5 && responses.length === 2);
  await time.elapse(1_000);
  await eventually(() => responses.length === 4);
  await time.elapse(1_000);
  await eventually(() => responses.length === 5);
  expect(responses.map((it) => it.writableEnded)).toEqual([false, false, true, true, false]);
  for (const response of responses) response.end();
  await eventually(() => calls.every((served) => served() === 1));
});

const post = { method: "POST", headers: { "content-type": "application/json" }, body: "{}" };
const add = { ...post, path: "/v1/demands/pictures/jobs" };

test.each<[string, "add" | "call" | "pull", (node: NodeRig) => Promise<SocketCall>]>([
  [
    "the outcome of their add",
    "call",
    async () => ({ ...add, headers: { ...post.headers, prefer: "wait=20" } }),
  ],
  [
    "the outcome of a job id",
    "call",
    async (node) => ({ path: `/v1/jobs/${await node.add()}?wait=20s` }),
  ],
  [
    "room",
    "add",
    async (node) => {
      node.configure({ queue: { maxJobs: 1, overflow: "wait" } });
      await node.add();
      return add;
    },
  ],
  ["a job", "pull", async () => ({ ...post, path: "/v1/capabilities/resizer/pull" })],
])(
  "calls that wait for %s do not block other clients, and are not aborted",
  async (_, method, prepare) => {
    const { connections } = apiLimits;
    Object.assign(apiLimits, { connections: 2 });
    onTestFinished(() => void Object.assign(apiLimits, { connections }));
    const time = new FakeTime();
    const socketPath = `${temporaryFolder()}/app.sock`;
    const { server, node, app } = await apiFixture({ timers: time });
    await server.listen(socketPath);
    onTestFinished(() => app.server.closeAllConnections());
    const waiting = await prepare(node);
    const waits = vi.spyOn(node.work, method);
    const calls = [socketCall(socketPath, waiting), socketCall(socketPath, waiting)];
    await eventually(() => waits.mock.calls.length === 2);
    const worker = call(socketPath);
    await once(app.server, "connection");
    await time.elapse(1_000);
    await eventually(() => worker() === 1);
    expect(waits.mock.settledResults).toMatchObject(Array(2).fill({ type: "incomplete" }));
    node.configure({ queue: { maxJobs: 3, overflow: "wait" } });
    await node.elapse(30_000);
    for (const { status } of await Promise.all(calls)) expect(status).toBeLessThan(300);
  },
);

test("waiting connections do not keep a server from closing", async () => {
  const { socketPath, server, accepted } = await smallServer();
  for (let n = 0; n < 5; n++) call(socketPath);
  await eventually(() => accepted() === 5);
  server.close().closeAllConnections();
  await once(server, "close");
});

test("the application's socket serves 600 connections made at once, and a long pipeline", async () => {
  const { server } = await apiFixture();
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  const calls = Array.from({ length: 600 }, () => call(socketPath));
  const pipeline = call(socketPath, 100);
  await eventually(() => calls.every((served) => served() === 1) && pipeline() === 100);
});
