/** Bodies that programs send, over a real socket. */
import { IncomingMessage } from "node:http";
import { connect, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import type { FastifyRequest } from "fastify";
import { expect, onTestFinished, test } from "vitest";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { readRequestBody } from "../../../../../sidecar/http/bodies/read-body.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { apiFixture } from "../../api-fixture.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { socketCall } from "../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1024 * 1024;
const path = "/v1/demands/pictures/jobs";
const jobOf = (sizeBytes: number) => JSON.stringify({ url: "x".repeat(sizeBytes) });

/** A sidecar with a budget of 1 MiB, whose time stands still. */
async function sidecar() {
  const time = new FakeTime();
  const budget = new ByteBudget(mebibyte);
  const { server, node } = await apiFixture({ timers: time, budget });
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  const add = (body: string | Uint8Array, more = {}) => {
    const headers = { "content-type": "application/json", ...more };
    return socketCall(socketPath, { method: "POST", path, headers, body });
  };
  /** Sends a body without `Content-Length`, all but its end. */
  const begin = (body: string) => {
    const socket = connect(socketPath).on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    const headers = "host: x\r\nconnection: close\r\ncontent-type: application/json";
    socket.write(`POST ${path} HTTP/1.1\r\n${headers}\r\ntransfer-encoding: chunked\r\n\r\n`);
    socket.write(`${body.length.toString(16)}\r\n${body}\r\n`);
    const response = text(socket).catch(() => "");
    return { socket, response, finish: () => void socket.write("0\r\n\r\n") };
  };
  return { time, budget, node, socketPath, add, begin };
}

test("a body that has arrived in several chunks is read whole", async () => {
  const raw = new IncomingMessage(new Socket());
  for (const chunk of ["12", "345", null]) raw.push(chunk);
  const request = { raw, headers: { "content-length": "5" }, routeOptions: { bodyLimit: 100 } };
  const context = { budget: new ByteBudget(mebibyte), timers: new FakeTime() };
  const body = await readRequestBody(request as unknown as FastifyRequest, context);
  expect(body.toString()).toBe("12345");
});

test("many small bodies without a length are all accepted at once", async () => {
  const { begin, add } = await sidecar();
  const uploads = Array.from({ length: 50 }, () => begin(jobOf(3)));
  await add(jobOf(1));
  for (const { finish } of uploads) finish();
  for (const { response } of uploads) expect(await response).toMatch(/^HTTP\/1.1 202/);
});

test("a burst of uploads that are each larger than the budget is accepted", async () => {
  const { add, budget } = await sidecar();
  const all = await Promise.all(Array.from({ length: 12 }, () => add(jobOf(2 * mebibyte))));
  expect(all.map(({ status }) => status)).toEqual(Array(12).fill(202));
  expect(budget.usedBytes).toBe(0);
});

test("large uploads wait behind a stuck upload until its timeout, and small ones pass", async () => {
  const { add, begin, budget, time, node } = await sidecar();
  const stuck = begin(jobOf(2 * mebibyte));
  await eventually(() => budget.usedBytes > 1.9 * mebibyte);
  const waiting = add(jobOf(mebibyte));
  for (let n = 0; n < 10; n++) expect((await add(jobOf(1))).status).toBe(202);
  expect(node.counts.ready).toBe(10);
  await time.elapse(apiLimits.requestTimeoutMs);
  expect(await stuck.response).toMatch(/^HTTP\/1.1 408 .*REQUEST_TIMEOUT/s);
  expect((await waiting).status).toBe(202);
});

test("a client that disconnects in the middle of its body frees the budget", async () => {
  const { begin, budget } = await sidecar();
  const { socket } = begin(jobOf(mebibyte));
  await eventually(() => budget.usedBytes > 0);
  socket.destroy();
  await eventually(() => budget.usedBytes === 0);
});

const gzip = { "content-encoding": "gzip" };

test("gzip is inflated for a job, a bulk add, a pull and a session", async () => {
  const { add, socketPath } = await sidecar();
  const headers = { ...gzip, "content-type": "application/json" };
  const send = (method: string, to: string, body: string) =>
    socketCall(socketPath, { method, path: to, headers, body: gzipSync(body) });
  expect((await add(gzipSync(jobOf(2 * mebibyte)), gzip)).status).toBe(202);
  await send("POST", `${path}/bulk`, `{"jobs":[{"request":${jobOf(2)}}]}`);
  const pulled = await send("POST", "/v1/capabilities/resizer/pull", '{"max":2}');
  const { jobs } = JSON.parse(pulled.text) as { jobs: { request: { url: string } }[] };
  expect(jobs.map(({ request }) => request.url.length)).toEqual([2 * mebibyte, 2]);
  const session = "/v1/tiers/web/sessions/ann";
  await send("PUT", session, "signed in");
  expect((await socketCall(socketPath, { path: session })).text).toBe("signed in");
});

test("a gzip bomb is refused at the limit, and the next call works", async () => {
  const { add, budget } = await sidecar();
  const bomb = Buffer.concat(Array(2).fill(gzipSync(Buffer.alloc(32 * mebibyte))));
  const refusal = { code: "PAYLOAD_TOO_LARGE", bound: apiLimits.jsonBodyBytes };
  expect(JSON.parse((await add(bomb, gzip)).text)).toMatchObject(refusal);
  expect(budget.usedBytes).toBe(0);
  expect((await add(jobOf(1))).status).toBe(202);
});

test.each([
  ["not compressed", Buffer.from("{}"), "gzip", "INVALID_ARGUMENT"],
  ["cut off", gzipSync(jobOf(100)).subarray(0, -9), "gzip", "INVALID_ARGUMENT"],
  ["in another encoding", Buffer.from("{}"), "br", "UNSUPPORTED_MEDIA_TYPE"],
])("a body that is %s is refused with the reason", async (_, body, encoding, code) => {
  const { add } = await sidecar();
  const response = await add(body, { "content-encoding": encoding });
  expect(JSON.parse(response.text)).toMatchObject({
    code,
    detail: expect.stringContaining("gzip"),
  });
});

test("application/protobuf works for requests and results, in both directions", async () => {
  const { add, socketPath } = await sidecar();
  const type = "application/protobuf";
  const body = Buffer.from([0x0a, 1, 0x61]);
  const expected = { text: body.toString(), headers: { "content-type": type } };
  await add(body, { "content-type": type });
  const method = "POST";
  const headers = { accept: type };
  const pulled = await socketCall(socketPath, {
    method,
    path: "/v1/capabilities/resizer/pull",
    headers,
  });
  expect(pulled).toMatchObject(expected);
  const complete = `/v1/leases/${String(pulled.headers["spillway-lease"])}/complete`;
  await socketCall(socketPath, { method, path: complete, headers: { "content-type": type }, body });
  const job = `/v1/jobs/${String(pulled.headers["spillway-job-id"])}`;
  expect(await socketCall(socketPath, { path: job, headers })).toMatchObject(expected);
});

test("a small body does not overtake a pipelined one that arrived in parts", async () => {
  const { socketPath, add } = await sidecar();
  const post = (body: string, connection: string) =>
    `POST ${path} HTTP/1.1\r\nhost: x\r\nconnection: ${connection}\r\nidempotency-key: a\r\n` +
    `content-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  const socket = connect(socketPath);
  const first = post(jobOf(1), "keep-alive");
  socket.write(first.slice(0, -1));
  await add(jobOf(1));
  socket.write(first.slice(-1) + post(jobOf(2), "close"));
  expect(await text(socket)).toMatch(/^HTTP\/1.1 202 .*IDEMPOTENCY_CONFLICT/s);
});
