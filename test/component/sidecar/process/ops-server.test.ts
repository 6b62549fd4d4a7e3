import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createProgramBudget } from "../../../../sidecar/http/server/program-budget.ts";
import { OpsServer } from "../../../../sidecar/process/ops-server.ts";
import { OpsTokens } from "../../../../sidecar/process/ops-tokens.ts";
import { apiMetrics } from "../../../../sidecar/http/metrics.ts";
import { createMetrics, realClock, realTimers, silentLogger } from "../../../../runtime/index.ts";
import { picturesNode } from "../api-fixture.ts";
import { opsRoutes } from "../../../../tools/pages/http-api-page.ts";
import { socketCall } from "../../../support/socket-client.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

function opsServer() {
  const node = picturesNode();
  const metrics = createMetrics().register(apiMetrics);
  const shared = { metrics, logger: silentLogger, timers: realTimers };
  const opsTokens = new OpsTokens(realClock);
  const server = new OpsServer({
    ...shared,
    node,
    opsTokens,
    budget: createProgramBudget(),
    version: "1.2.3",
  });
  onTestFinished(() => server.close());
  const { app } = server;
  const call = (url: string, headers = {}, method: "GET" | "POST" = "GET", payload?: object) =>
    app.inject({
      method,
      url,
      headers: { host: "127.0.0.1:17080", ...headers },
      ...(payload === undefined ? {} : { payload }),
    });
  const drain = vi.spyOn(node, "drain");
  return {
    node,
    drain,
    server,
    call,
    app,
    withToken: { authorization: `Bearer ${opsTokens.issue()}` },
  };
}

describe("the ops listener", () => {
  test("lists peers in pages, by id", async () => {
    const { node, call } = opsServer();
    vi.spyOn(node, "peers").mockReturnValue(
      ["c", "a", "b"].map((id) => ({
        id,
        addresses: [],
        sources: ["static"],
        connected: false,
        notConnected: "refused",
      })),
    );
    const first = (await call("/v1/peers?limit=2")).json();
    expect(first.peers.map(({ id }: { id: string }) => id)).toEqual(["a", "b"]);
    expect(first.next).toBe("b");
    const second = (await call(`/v1/peers?limit=2&cursor=${String(first.next)}`)).json();
    expect(second).toEqual({
      peers: [expect.objectContaining({ id: "c", notConnected: "refused" })],
    });
  });

  test("returns its version", async () => {
    expect((await opsServer().call("/v1/version")).json()).toEqual({ version: "1.2.3" });
  });

  test("begins the drain", async () => {
    const { drain, call } = opsServer();
    expect((await call("/v1/drain", {}, "POST")).json()).toEqual({ drained: true });
    expect(drain).toHaveBeenCalledTimes(1);
  });

  test("does not serve jobs without a token, by id or as a list", async () => {
    const { node, call } = opsServer();
    for (const path of [`/v1/jobs/${await node.add()}`, "/v1/demands/pictures/jobs"]) {
      expect((await call(path)).json()).toMatchObject({ code: "UNKNOWN_ROUTE" });
    }
  });

  test("lists sessions, but refuses to return their values", async () => {
    const { call } = opsServer();
    const path = "/v1/tiers/web/sessions?tag=ann";
    expect((await call(path)).json()).toMatchObject({ sessions: [] });
    expect((await call(`${path}&values=true`)).json()).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test.each(["Idempotency-Key", "Spillway-Unique-Key", "Spillway-Ordering-Key"])(
    "refuses the header %s, which could reach another client's job",
    async (name) => {
      const { call } = opsServer();
      const answer = await call("/v1/demands/pictures/jobs", { [name]: "order-17" }, "POST", {});
      expect(answer.json()).toMatchObject({ status: 400, fieldPath: `headers.${name}` });
    },
  );

  test("names another job in an explanation only with a token", async () => {
    const { node, call, withToken } = opsServer();
    const options = { uniqueKey: "order-17" };
    const other = await node.add(new Uint8Array(), options);
    await node.take();
    const path = `/v1/jobs/${await node.add(new Uint8Array(), options)}/explain`;
    const { body } = await call(path);
    expect([body.includes("UNIQUE_KEY_BLOCKED"), body.includes(other)]).toEqual([true, false]);
    const [reason] = (await call(path, withToken)).json().reasons;
    expect(reason).toMatchObject({
      message: expect.stringContaining(other),
      facts: { jobId: other },
    });
  });

  test("on a port, names job ids and tenants in the list of demands only with a token", async () => {
    const { node, server, call, withToken } = opsServer();
    const id = "s3cret";
    const ageSeconds = 1;
    const reports = node.work.demands().map((it) => ({
      ...it,
      lastDead: { jobId: id, code: "BAD", ageSeconds },
      progress: { jobId: id, text: "half", runningSeconds: 1, ageSeconds },
      busiestTenants: [{ name: id, ready: 1, running: 0 }],
      stalledBatches: [{ id: `1.${id}.0.send`, open: 1, idleSeconds: 600 }],
    }));
    vi.spyOn(node.work, "demands").mockReturnValue(reports);
    await server.listen({ host: "127.0.0.1", port: 0 });
    expect((await call("/v1/demands", withToken)).body.match(/s3cret/g)).toHaveLength(4);
    const { body } = await call("/v1/demands");
    expect([body.includes("BAD"), body.includes(id)]).toEqual([true, false]);
  });

  test("on a port, refuses a POST that a program was tricked into, but not preStop", async () => {
    const { drain, server, call } = opsServer();
    const { port } = await server.listen({ host: "127.0.0.1", port: 0 });
    for (const path of ["/v1/drain", "/v1/demands/pictures/redrive"]) {
      expect((await call(path, {}, "POST", {})).json()).toMatchObject({ code: "FORBIDDEN" });
    }
    expect(drain).toHaveBeenCalledTimes(0);
    await promisify(execFile)(process.execPath, ["sidecar/pre-stop.ts", `--ops-port=${port}`]);
    expect(drain).toHaveBeenCalledTimes(1);
  });

  test("counts the grace period from the start of a slow preStop hook", async () => {
    const { drain, server } = opsServer();
    const { port } = await server.listen({ host: "127.0.0.1", port: 0 });
    const slowStart = "--import=data:text/javascript,while(performance.now()<500);";
    const startMs = Date.now();
    const hook = [slowStart, "sidecar/pre-stop.ts", `--ops-port=${port}`];
    await promisify(execFile)(process.execPath, hook);
    const terminatingForMs = drain.mock.lastCall?.[0]?.terminatingForMs;
    expect(terminatingForMs).toBeGreaterThanOrEqual(500);
    expect(terminatingForMs).toBeLessThanOrEqual(Date.now() - startMs);
  });

  test("on a port, refuses the announcement of a restart", async () => {
    const { server, call } = opsServer();
    const end = () => call("/v1/restart/end", { "spillway-ops": "1" }, "POST");
    expect((await end()).statusCode).toBe(204);
    await server.listen({ host: "127.0.0.1", port: 0 });
    expect((await end()).statusCode).toBe(403);
  });

  test("restricts its unix socket to the owner of the process", async () => {
    const { server } = opsServer();
    const socketPath = `${temporaryFolder()}/web-0.ops`;
    await server.listenOnSocket(socketPath);
    expect(statSync(socketPath).mode & 0o777).toBe(0o600);
    expect((await socketCall(socketPath, { path: "/v1/version" })).status).toBe(200);
  });

  test("begins the drain and returns 202 at once for Prefer: respond-async", async () => {
    const { drain, call } = opsServer();
    const begun = await call("/v1/drain", { prefer: "respond-async" }, "POST");
    expect(begun.statusCode).toBe(202);
    expect(begun.json()).toEqual({ drained: false });
    expect(drain).toHaveBeenCalledTimes(1);
  });

  test("adds a job and explains it", async () => {
    const { call } = opsServer();
    const added = await call("/v1/demands/pictures/jobs", {}, "POST", { url: "a" });
    expect(added.statusCode).toBe(202);
    expect(added.json()).toEqual({ id: expect.any(String), state: "ready" });
    expect((await call(`/v1/jobs/${added.json().id}/explain`)).json()).toEqual({
      state: "ready",
      nodeId: "test",
      reasons: [{ code: "NO_CREDIT", message: expect.any(String), facts: expect.any(Object) }],
    });
    const wrong = await call("/v1/demands/pictures/jobs", {}, "POST", { url: 1 });
    expect(wrong.json()).toMatchObject({ code: "INVALID_PAYLOAD" });
  });

  test("administers a Demand only with a token", async () => {
    const { node, call, withToken } = opsServer();
    const routes = opsRoutes.filter(({ path }) => /^\/v1\/demands\/.*\/(?!jobs)/.test(path));
    expect(routes).toHaveLength(13);
    for (const { method, path } of routes) {
      const url = path.replace("{demand}", "pictures").replace("{id}", "1.t1.0.a");
      expect((await call(url, {}, method)).statusCode).toBe(401);
    }
    await call("/v1/demands/pictures/pause", withToken, "POST");
    expect(node.work.demands()).toMatchObject([{ paused: true }]);
  });

  test("lists demands and capabilities", async () => {
    const { call } = opsServer();
    expect((await call("/v1/demands")).json()).toMatchObject({ demands: [{ name: "pictures" }] });
    expect((await call("/v1/capabilities")).json()).toMatchObject({
      capabilities: [{ name: "resizer" }],
    });
  });

  test("returns NOT_CONFIGURED for work until it is configured, but serves peers and drain", async () => {
    const { node, call } = opsServer();
    node.configured = false;
    for (const path of ["/v1/jobs/t1/explain", "/v1/demands", "/v1/capabilities"]) {
      const answer = await call(path);
      expect(answer.statusCode).toBe(503);
      expect(answer.headers["retry-after"]).toBe("1");
      expect(answer.json()).toMatchObject({ code: "NOT_CONFIGURED" });
    }
    const added = await call("/v1/demands/pictures/jobs", {}, "POST", {});
    expect(added.json()).toMatchObject({ code: "NOT_CONFIGURED" });
    expect((await call("/v1/peers")).statusCode).toBe(200);
    expect((await call("/v1/drain", {}, "POST")).statusCode).toBe(200);
  });

  test("has these routes and no others: nothing that pulls or settles", async () => {
    const { app } = opsServer();
    await app.ready();
    const methods = app.printRoutes({ commonPrefix: false }).match(/\([A-Z, ]+\)/g);
    expect(methods?.toSorted()).toEqual(opsRoutes.map(({ method }) => `(${method})`).toSorted());
    for (const { method, path } of opsRoutes) {
      const url = path.replaceAll(/\{(\w+)\}/g, ":$1");
      expect(app.hasRoute({ method, url })).toBe(true);
    }
  });

  test.each([
    [{ origin: "http://evil.example" }],
    [{ origin: "null" }],
    [{ host: "evil.example:17080" }],
    [{ host: "127.0.0.1.evil.example" }],
  ])("refuses a request that a web page could send: %j", async (headers) => {
    const { drain, call } = opsServer();
    const answer = await call("/v1/drain", headers, "POST");
    expect(answer.json()).toMatchObject({ status: 403, code: "FORBIDDEN" });
    expect(drain).toHaveBeenCalledTimes(0);
  });

  test.each(["localhost:17080", "[::1]:17080", "127.0.0.1", "10.1.2.3:17080"])(
    "accepts a request with Host %s",
    async (host) => {
      expect((await opsServer().call("/v1/peers", { host })).statusCode).toBe(200);
    },
  );
});
