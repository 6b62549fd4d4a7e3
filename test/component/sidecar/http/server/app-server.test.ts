import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { onTestFinished, describe, expect, test, vi } from "vitest";
import { silentLogger } from "../../../../../runtime/index.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { apiFixture, type ApiFixture } from "../../api-fixture.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { open, openStream, socketCall } from "../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

async function listening(over = {}): Promise<ApiFixture & { socketPath: string }> {
  const socketPath = `${temporaryFolder()}/app.sock`;
  const fixture = await apiFixture(over);
  await fixture.server.listen(socketPath);
  return { ...fixture, socketPath };
}

/** Sends bytes and reads what comes back until the server closes. */
function exchangeRaw(socketPath: string, bytes: string): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const socket = connect(socketPath);
  let text = "";
  socket.setEncoding("utf8");
  socket.on("data", (chunk: string) => (text += chunk));
  socket.on("close", () => resolve(text));
  socket.on("error", reject);
  socket.write(bytes);
  onTestFinished(() => void socket.destroy());
  return promise;
}

describe("the app server's port with a token", () => {
  test("serves only clients that send the token", async () => {
    const { server } = await apiFixture({}, { token: "secret" });
    const { port } = await server.listenOnPort({ host: "127.0.0.1", port: 0 });
    const url = `http://127.0.0.1:${String(port)}/v1/demands`;
    const refused = await fetch(url);
    expect(refused.status).toBe(401);
    expect(await refused.json()).toMatchObject({ code: "UNAUTHENTICATED" });
    expect((await fetch(url, { headers: { authorization: "Bearer other" } })).status).toBe(401);
    expect((await fetch(url, { headers: { authorization: "Bearer secret" } })).status).toBe(200);
    await server.close(0);
  });
});

describe("the app server's unix socket", () => {
  test("is accessible only to its owner and group", async () => {
    const { socketPath } = await listening();
    expect(statSync(socketPath).mode & 0o777).toBe(0o660);
  });

  test("replaces a stale socket file, and is removed on close", async () => {
    const folder = temporaryFolder();
    const socketPath = `${folder}/app.sock`;
    // A killed process leaves its socket file.
    const killed = `() => process.kill(process.pid, "SIGKILL")`;
    const script = `require("net").createServer().listen(process.argv[1], ${killed})`;
    expect(() => execFileSync(process.execPath, ["-e", script, socketPath])).toThrow();
    expect(statSync(socketPath).isSocket()).toBe(true);
    const { server } = await apiFixture();
    await server.listen(socketPath);
    expect((await socketCall(socketPath, { path: "/v1/demands" })).status).toBe(200);
    await server.close(0);
    expect(() => statSync(socketPath)).toThrow();
  });

  test("fails on a path that is in use, is a regular file or is too long", async () => {
    const folder = temporaryFolder();
    const other = createServer().listen(`${folder}/taken.sock`);
    onTestFinished(() => void other.close());
    await eventually(() => other.listening);
    writeFileSync(`${folder}/file`, "kept");
    const { server } = await apiFixture();
    const refusals: readonly (readonly [string, string])[] = [
      [`${folder}/taken.sock`, "another process listens"],
      [`${folder}/file`, "is not a socket"],
      [`${folder}/${"x".repeat(107)}`, "at most 107"],
      [`${folder}/gone/app.sock`, "cannot listen"],
    ];
    for (const [path, reason] of refusals) {
      await expect(server.listen(path)).rejects.toMatchObject({
        code: "LISTEN_FAILED",
        message: expect.stringContaining(reason),
      });
    }
    expect(statSync(`${folder}/file`).isFile()).toBe(true);
  });
});

describe("an app server that is not configured yet", () => {
  test("returns 503 with Retry-After for every request, even for unknown paths", async () => {
    const { app, node } = await apiFixture();
    node.configured = false;
    for (const url of ["/v1/demands", "/v1/jobs/t1", "/v1/nothing", "/v1/openapi.json"]) {
      const answer = await app.inject(url);
      expect(answer.json()).toMatchObject({ status: 503, code: "NOT_CONFIGURED" });
      expect(answer.headers["retry-after"]).toBe("1");
    }
    node.configured = true;
    expect((await app.inject("/v1/demands")).statusCode).toBe(200);
  });
});

describe("unknown routes", () => {
  test.each([
    ["GET", "/"],
    ["GET", "/v1"],
    ["PUT", "/v1/demands"],
    ["GET", "/v1/leases/l/complete"],
    ["POST", "/v1/leases/l/steal"],
    ["HEAD", "/v1/demands"],
    ["GET", "/v1/demands/pictures/"],
    ["GET", "/v1/demands/pictures/jobs/bulk"],
  ] as const)("%s %s returns 404 as application/problem+json", async (method, url) => {
    const { app } = await apiFixture();
    const answer = await app.inject({ method, url });
    expect(answer.statusCode).toBe(404);
    expect(answer.headers["content-type"]).toMatch(/^application\/problem\+json/);
    if (method !== "HEAD") expect(answer.json()).toMatchObject({ code: "UNKNOWN_ROUTE" });
  });

  test("the response does not echo the path, which may contain a session id", async () => {
    const { app } = await apiFixture();
    const url = "/v1/tiers/web/sessions/3f0c-secret";
    const answer = await app.inject({ method: "PATCH", url });
    expect(answer.statusCode).toBe(404);
    expect(answer.body).not.toContain("3f0c-secret");
  });

  test("a path that cannot be decoded returns 400", async () => {
    const { socketPath } = await listening();
    const answer = await socketCall(socketPath, { path: "/v1/jobs/%zz" });
    expect(JSON.parse(answer.text)).toMatchObject({ status: 400, code: "INVALID_ARGUMENT" });
  });
});

describe("clients that misbehave", () => {
  test("malformed or oversized headers get an error response, and the connection is closed", async () => {
    const { socketPath } = await listening();
    expect(await exchangeRaw(socketPath, "nonsense\r\n\r\n")).toMatch(
      /^HTTP\/1.1 400 .*"INVALID_ARGUMENT"/s,
    );
    const large = `GET / HTTP/1.1\r\nhost: x\r\nx: ${"y".repeat(20_000)}\r\n\r\n`;
    expect(await exchangeRaw(socketPath, large)).toMatch(/^HTTP\/1.1 431 .*"HEADERS_TOO_LARGE"/s);
  });

  test("a request that is never completed times out with 408", async () => {
    const { socketPath, app } = await listening();
    expect(app.server).toMatchObject({
      headersTimeout: apiLimits.headersTimeoutMs,
      requestTimeout: apiLimits.waitMs,
    });
    // Node's own clock runs these. What it says then is said here at once.
    const late = Object.assign(new Error("late"), { code: "ERR_HTTP_REQUEST_TIMEOUT" });
    app.server.once("connection", (socket) => app.server.emit("clientError", late, socket));
    expect(await exchangeRaw(socketPath, "")).toMatch(/^HTTP\/1.1 408 .*"REQUEST_TIMEOUT"/s);
  });

  test("a response that is not read in time is aborted and counted", async () => {
    const time = new FakeTime();
    const { socketPath, node, metrics } = await listening({ timers: time });
    const id = await node.add();
    const image = Buffer.alloc(8 * 1024 * 1024);
    const head = Buffer.from([0x0a, 0x80, 0x80, 0x80, 0x04]);
    await node.settleNext({ kind: "complete", result: Buffer.concat([head, image]) });
    const { response } = open(socketPath, { path: `/v1/jobs/${id}` });
    (await response).on("error", () => undefined).pause();
    await eventually(() => time.timerCount > 0);
    await time.elapse(apiLimits.responseTimeoutMs);
    await eventually(async () =>
      (await metrics.expose()).includes('spillway_api_clients_cut_off_total{kind="answer"} 1'),
    );
  });

  test("a disconnect in the middle of a body does not affect other clients", async () => {
    const { socketPath } = await listening();
    const socket = connect(socketPath);
    const head =
      "POST /v1/demands/pictures/jobs HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";
    socket.write(`${head}content-length: 100\r\n\r\n{`);
    await eventually(() => socket.bytesWritten > 0);
    socket.destroy();
    expect((await socketCall(socketPath, { path: "/v1/demands" })).status).toBe(200);
  });
});

describe("closing the app server", () => {
  test("closes streams, and refuses requests on open connections with DRAINING", async () => {
    const { socketPath, server, app } = await listening();
    const stream = await openStream(socketPath, "/v1/capabilities/resizer/presence");
    const connected = once(app.server, "connection");
    const socket = connect(socketPath);
    onTestFinished(() => void socket.destroy());
    await connected;
    const closed = server.close(60_000);
    await eventually(() => stream.ended());
    expect(app.server.listening).toBe(false);
    socket.write("GET /v1/demands HTTP/1.1\r\nhost: x\r\n\r\n");
    expect(await text(socket)).toMatch(/^HTTP\/1.1 503 .*"DRAINING"/s);
    await closed;
  });

  test("aborts a pending response once the grace period is over", async () => {
    const { socketPath, server, node } = await listening();
    const call = {
      method: "POST",
      path: "/v1/capabilities/resizer/pull",
      headers: { "content-type": "application/json" },
      body: "{}",
    };
    const { response } = open(socketPath, call);
    await eventually(() => node.capability.waitingPulls === 1);
    await server.close(10);
    await expect(response).rejects.toThrow();
    await eventually(() => node.capability.waitingPulls === 0);
  });
});

test("an exception in the node returns 500 and is logged, without leaking its message", async () => {
  const logged: unknown[] = [];
  const logger = { ...silentLogger, error: (fields: object) => void logged.push(fields) };
  const { app, node } = await apiFixture({ logger });
  vi.spyOn(node.work, "demands").mockImplementation(() => {
    throw new Error("secret");
  });
  const answer = await app.inject("/v1/demands");
  expect(answer.json()).toMatchObject({ status: 500, code: "INTERNAL" });
  expect(answer.body).not.toContain("secret");
  expect(logged).toMatchObject([
    { method: "GET", route: "/v1/demands", err: { message: "secret" } },
  ]);
});

test("requests are counted by route, not by path", async () => {
  const { app, metrics } = await apiFixture();
  await app.inject("/v1/jobs/one");
  await app.inject("/v1/jobs/two");
  await app.inject("/v1/nothing");
  const text = await metrics.expose();
  expect(text).toContain('{route="/v1/jobs/:id",method="GET",status="404"} 2');
  expect(text).toContain('{route="unknown",method="GET",status="404"} 1');
});
