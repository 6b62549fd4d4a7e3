import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { queryObjects } from "node:v8";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ReleaseCause } from "../../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { apiMetrics } from "../../../../../../sidecar/http/metrics.ts";
import {
  createPushBudgets,
  type PushBudgets,
  PushDelivery,
} from "../../../../../../sidecar/work/api/push/push-delivery.ts";
import {
  createMetrics,
  realTimers,
  realWallClock,
  silentLogger,
  type Timers,
} from "../../../../../../runtime/index.ts";
import { picturesNode } from "../../../api-fixture.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { escapedPayload } from "../json-decode-ticks.ts";
import type { NodeRig } from "../../../../../support/node-rig.ts";
import { SeededRandom } from "../../../../../support/seeded-random.ts";
import { longPayload, recordDecodeTicks } from "../json-decode-ticks.ts";

type Handle = (request: IncomingMessage, response: ServerResponse, body: string) => void;

/** An application on a port of 127.0.0.1; closed when the test ends. */
async function application(
  handle: Handle,
  port = 0,
): Promise<{ port: number; stop(): Promise<void> }> {
  const server: Server = createServer((request, response) => {
    let body = "";
    request.setEncoding("utf8");
    request.on("data", (chunk: string) => (body += chunk));
    request.on("end", () => handle(request, response, body));
  });
  const { promise, resolve } = Promise.withResolvers<void>();
  server.listen(port, "127.0.0.1", resolve);
  await promise;
  const stop = async (): Promise<void> => {
    if (!server.listening) return;
    const closed = Promise.withResolvers<void>();
    server.close(() => closed.resolve());
    server.closeAllConnections();
    await closed.promise;
  };
  onTestFinished(stop);
  return { port: (server.address() as AddressInfo).port, stop };
}

interface Fixture {
  readonly node: NodeRig;
  readonly delivery: PushDelivery;
  readonly metrics: ReturnType<typeof createMetrics>;
  readonly budget: PushBudgets;
}

function deliverTo(
  port: number,
  {
    timers = realTimers,
    isTrusted,
    ...over
  }: {
    concurrency?: number;
    readyPath?: string;
    timers?: Timers;
    isTrusted?: () => Promise<boolean>;
  } = {},
): Fixture {
  const node = picturesNode();
  node.configure({ concurrency: over.concurrency ?? 1 });
  const metrics = createMetrics();
  const target = {
    capability: "resizer",
    port,
    path: "/work",
    readyPath: "",
    concurrency: 1,
    ...over,
  };
  const components = {
    node,
    logger: silentLogger,
    metrics: metrics.register(apiMetrics),
    timers,
    wallClock: realWallClock,
    random: new SeededRandom(1),
    ...(isTrusted && { isTrusted }),
  };
  const budget = createPushBudgets();
  const delivery = new PushDelivery(target, components, budget);
  onTestFinished(() => delivery.close(0));
  delivery.start();
  return { node, delivery, metrics, budget };
}

const encoded = new Uint8Array([0x0a, 1, 0x61, 0x10, 7]);

describe("a delivery", () => {
  test("posts the request as JSON with its metadata, and completes with the response", async () => {
    const seen: { headers: IncomingMessage["headers"]; url: string; body: string }[] = [];
    const app = await application((request, response, body) => {
      seen.push({ headers: request.headers, url: request.url ?? "", body });
      response.setHeader("content-type", "application/json").end('{"width":7}');
    });
    const { node, metrics } = deliverTo(app.port);
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const id = await node.add(encoded, { traceparent, deadlineMs: 90_000 });
    await eventually(() => node.counts.done === 1);
    expect(seen).toHaveLength(1);
    expect(seen[0]).toMatchObject({ url: "/work", body: '{"url":"a","width":7}' });
    expect(seen[0]?.headers).toMatchObject({
      host: `127.0.0.1:${String(app.port)}`,
      "content-type": "application/json",
      "spillway-job-id": id,
      "spillway-attempt": "1",
      "spillway-lease": expect.stringContaining(id),
      "spillway-deadline": "1m30s",
      traceparent,
    });
    const job = await node.work.job(id);
    expect(job.ok && job.value.outcome).toMatchObject({ result: new Uint8Array([0x10, 7]) });
    const text = await metrics.expose();
    expect(text).toContain(
      'spillway_push_deliveries_total{capability="resizer",verb="complete"} 1',
    );
    expect(text).toContain('spillway_push_accepting{capability="resizer"} 1');
  });

  test("yields to the event loop between large requests that it converts to JSON", async () => {
    const app = await application((_request, response) => response.end());
    const { node, delivery } = deliverTo(app.port, { concurrency: 5 });
    const turns = recordDecodeTicks(node);
    await Promise.all(Array.from({ length: 5 }, () => node.add(longPayload)));
    await eventually(() => turns.length === 5);
    await delivery.close(1_000);
    expect(new Set(turns).size).toBe(5);
  });

  test("leaves nothing in memory that is attached to a longer delivery", async () => {
    const app = await application((_request, response, body) => {
      if (!body.includes('"a"')) response.end();
    });
    const { node } = deliverTo(app.port, { concurrency: 2 });
    await node.add(encoded);
    const promisesAfter = async (count: number): Promise<number> => {
      const total = node.settled.length + count;
      for (let added = 0; added < count; added++) await node.add();
      await eventually(() => node.settled.length === total);
      return queryObjects(Promise, { format: "count" });
    };
    const before = await promisesAfter(1);
    expect((await promisesAfter(90)) - before).toBeLessThan(45);
  });

  test("is rejected on 4xx, and fails and is retried on 5xx", async () => {
    let calls = 0;
    const app = await application((_request, response, body) => {
      calls += 1;
      response.statusCode = body.includes('"bad"') ? 400 : calls < 3 ? 503 : 200;
      response.end();
    });
    const { node } = deliverTo(app.port);
    await node.add();
    await eventually(() => node.counts.done === 1);
    await node.add(new Uint8Array([0x0a, 3, 0x62, 0x61, 0x64]));
    await eventually(() => node.counts.dead === 1);
    expect(node.settled.map(({ kind }) => kind)).toEqual(["fail", "fail", "complete", "reject"]);
  });

  test("fails when the connection is reset after the request was sent", async () => {
    let calls = 0;
    const app = await application((request, response) => {
      calls += 1;
      if (calls === 1) request.socket.resetAndDestroy();
      else response.end();
    });
    const { node } = deliverTo(app.port);
    await node.add(encoded);
    await eventually(() => node.counts.done === 1);
    expect(node.settled[0]).toMatchObject({
      kind: "fail",
      error: { code: "CONNECTION_LOST", retryable: true },
    });
  });

  test("fails when the response is truncated", async () => {
    let calls = 0;
    const app = await application((request, response) => {
      calls += 1;
      if (calls > 1) return void response.end();
      response.writeHead(200, { "content-type": "application/json", "content-length": "10" });
      response.write("{");
      setImmediate(() => request.socket.destroy());
    });
    const { node } = deliverTo(app.port);
    await node.add(encoded);
    await eventually(() => node.counts.done === 1);
    expect(node.settled[0]).toMatchObject({
      kind: "fail",
      error: { code: "CONNECTION_LOST" },
    });
  });

  test("fails when the application switches protocols", async () => {
    const app = await application((_request, response) => {
      response.writeHead(101, { upgrade: "websocket", connection: "upgrade" }).flushHeaders();
    });
    const { node } = deliverTo(app.port);
    await node.add(encoded);
    await eventually(() => node.settled[0]);
    expect(node.settled[0]).toMatchObject({ error: { code: "CONNECTION_LOST" } });
  });

  test("closes the connection when the job is cancelled, then frees its slot", async () => {
    let cut: boolean | undefined;
    const app = await application((request) => {
      cut = false;
      request.socket.on("close", () => (cut = true));
    });
    const { node } = deliverTo(app.port);
    const id = await node.add(encoded);
    // Not before the application has it: a connection that was never made is not seen to close.
    await eventually(() => cut === false);
    await node.work.cancel(id);
    await eventually(() => cut);
    await eventually(() => node.listenedLeases.size === 0);
    expect(node.settled).toMatchObject([{ kind: "release" }]);
  });

  test("posts the next job at once when the one in the only slot is cancelled", async () => {
    const bodies: string[] = [];
    const app = await application((_request, response, body) => {
      bodies.push(body);
      if (bodies.length > 1) response.end();
    });
    const { node } = deliverTo(app.port);
    const id = await node.add(encoded);
    await node.add(new Uint8Array([0x10, 8]));
    await eventually(() => bodies.length === 1);
    await node.work.cancel(id);
    await eventually(() => node.counts.done === 1);
    expect(bodies[1]).toBe('{"width":8}');
  });

  test("never exceeds the application's concurrency", async () => {
    const open: ServerResponse[] = [];
    const app = await application((_request, response) => void open.push(response));
    const { node, delivery } = deliverTo(app.port, { concurrency: 3 });
    for (let n = 0; n < 5; n++) await node.add(encoded);
    await eventually(() => open.length === 3);
    await node.returnUnusedCredit();
    expect(node.counts).toMatchObject({ running: 3, ready: 2 });
    expect(delivery.runningCount).toBe(3);
    open[0]?.end();
    await eventually(() => open.length === 4);
    for (let n = 1; n < 5; n++) {
      await eventually(() => open.length > n);
      open[n]?.end();
    }
    await eventually(() => node.counts.done === 5);
  });
});

describe("the memory budget", () => {
  /** An `url` of 15 MiB. */
  const large = new Uint8Array(5 + 15 * 2 ** 20).fill(0x61);
  large.set([0x0a, 0x80, 0x80, 0xc0, 0x07]);

  test("stops pulls while it is full of requests that the application has not read", async () => {
    const requests: [IncomingMessage, ServerResponse][] = [];
    const app = createServer((...exchange) => void requests.push(exchange));
    await new Promise<void>((resolve) => void app.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void app.close());
    const { port } = app.address() as AddressInfo;
    const { node, budget } = deliverTo(port, { concurrency: 12 });
    for (let n = 0; n < 12; n++) await node.add(large);
    await eventually(() => requests.length === 4);
    await node.returnUnusedCredit();
    expect(node.counts).toMatchObject({ running: 4, ready: 8 });
    // Who works on a request for long holds no memory of the sidecar with it.
    await eventually(() => {
      for (const [request] of requests) request.resume();
      return requests.length === 12 && budget.requests.usedBytes === 0;
    });
    for (const [, response] of requests) response.end();
    await eventually(() => node.counts.done === 12);
  });

  test("lets a large response be read while unread requests fill their share", async () => {
    const exchanges: [IncomingMessage, ServerResponse][] = [];
    const app = createServer((...exchange) => void exchanges.push(exchange));
    await new Promise<void>((resolve) => void app.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void app.close());
    const { node } = deliverTo((app.address() as AddressInfo).port, { concurrency: 12 });
    for (let n = 0; n < 5; n++) await node.add(n === 0 ? encoded : large);
    await eventually(() => exchanges.length === 5);
    exchanges[0]?.[1].setHeader("content-type", "application/json").end("{}".padStart(8 * 2 ** 20));
    await eventually(() => node.counts.done === 1);
  });

  test("lets waiting requests be converted to JSON only while it has capacity", async () => {
    const requests: IncomingMessage[] = [];
    const app = createServer((request) => void requests.push(request));
    await new Promise<void>((resolve) => void app.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void app.close());
    const { node, budget } = deliverTo((app.address() as AddressInfo).port, { concurrency: 4 });
    const other = budget.requests.open();
    const pull = node.work.pull.bind(node.work);
    node.work.pull = async (...call) => {
      node.work.pull = pull;
      const pulled = await pull(...call);
      other.resize(budget.requests.limitBytes);
      return pulled;
    };
    for (let n = 0; n < 4; n++) void node.add(escapedPayload());
    const turns = recordDecodeTicks(node);
    await eventually(() => node.counts.running === 4);
    for (let n = 0; n < 5; n++) await new Promise(setImmediate);
    other.resize(budget.requests.limitBytes - 10 * 2 ** 20);
    await eventually(() => requests[0]);
    expect(turns).toHaveLength(1);
    other.close();
    await eventually(() => requests.length === 4);
  });

  test("counts a request by the size of its JSON", async () => {
    const requests: IncomingMessage[] = [];
    const app = createServer((request) => void requests.push(request));
    await new Promise<void>((resolve) => void app.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void app.close());
    const { node, budget } = deliverTo((app.address() as AddressInfo).port, { concurrency: 1 });
    await node.add(escapedPayload());
    const { headers } = await eventually(() => requests[0]);
    expect(budget.requests.usedBytes).toBe(Number(headers["content-length"]));
  });

  test("lets all responses complete even if together they exceed it", async () => {
    const app = await application((_request, response) => {
      response.setHeader("content-type", "application/json");
      response.write(Buffer.alloc(20 * 2 ** 20, 0x20));
      response.end('{"width":7}');
    });
    const { node, budget } = deliverTo(app.port, { concurrency: 10 });
    for (let n = 0; n < 10; n++) await node.add(encoded);
    let most = 0;
    await eventually(() => {
      most = Math.max(most, budget.responses.usedBytes);
      return node.counts.done === 10;
    });
    expect(most).toBeLessThanOrEqual(budget.responses.limitBytes + 25 * 2 ** 20);
    await eventually(() => budget.responses.usedBytes === 0);
  });
});

function notReadyReasonOf(node: NodeRig): string | undefined {
  const { isNotReady, notDelivering } = node.capability;
  return isNotReady ? notDelivering : undefined;
}

/** Moves the clock, so that the jobs that were released with a delay come back. */
function elapseUntil(node: NodeRig, condition: () => boolean): Promise<boolean> {
  return eventually(() => node.elapse(1_000).then(condition));
}

describe("the application's readiness", () => {
  test("nothing is pulled until the port accepts a connection, and then pulls start at once", async () => {
    const reserved = await application(() => undefined);
    await reserved.stop();
    const { node, metrics } = deliverTo(reserved.port);
    expect(notReadyReasonOf(node)).toContain(`not probed yet on port ${reserved.port}`);
    const reports = vi.spyOn(node.work, "reportNotReady");
    await node.add(encoded);
    const notListening = { kind: "notListening", port: reserved.port };
    await eventually(() => expect(reports.mock.lastCall?.[1]).toMatchObject(notListening));
    expect(node.capability.waitingPulls).toBe(0);
    expect(node.capability.presences).toBe(0);
    expect(await metrics.expose()).toContain('spillway_push_accepting{capability="resizer"} 0');
    await application((_request, response) => void response.end(), reserved.port);
    await eventually(() => node.counts.done === 1);
    expect(notReadyReasonOf(node)).toBeUndefined();
  });

  test("a ready path must return 2xx", async () => {
    let ready = false;
    const app = await application((request, response) => {
      if (request.url === "/ready") response.statusCode = ready ? 200 : 503;
      response.end();
    });
    const { node } = deliverTo(app.port, { readyPath: "/ready" });
    await node.add(encoded);
    await eventually(() => notReadyReasonOf(node)?.includes("/ready answers 503"));
    expect(node.counts.ready).toBe(1);
    ready = true;
    await eventually(() => node.counts.done === 1);
  });

  test("a refused connection releases the job and stops the pulls", async () => {
    const app = await application((_request, response) => void response.end());
    const { node } = deliverTo(app.port);
    await eventually(() => node.capability.waitingPulls === 1);
    await app.stop();
    await node.add(encoded);
    await eventually(() => notReadyReasonOf(node) !== undefined);
    expect(node.settled[0]).toMatchObject({ kind: "release" });
    await eventually(() => node.capability.waitingPulls === 0);
    await application((_request, response) => void response.end(), app.port);
    await eventually(() => node.counts.done === 1);
  });
});

describe("a path that the application does not have", () => {
  test.each([404, 405])(
    "returns %i: jobs wait, and the not-ready reason names the route",
    async (status) => {
      let routed = false;
      let calls = 0;
      const app = await application((_request, response, body) => {
        calls += 1;
        response.writeHead(routed && !body.includes('"bad"') ? 204 : status).end();
      });
      const { node } = deliverTo(app.port, { concurrency: 4 });
      for (let added = 0; added < 20; added++) await node.add(encoded);
      const told = `POST /work on port ${String(app.port)} answers ${String(status)}`;
      await eventually(() => notReadyReasonOf(node)?.includes(told));
      await eventually(() => calls > 5);
      expect(node.settled.every(({ kind }) => kind === "release")).toBe(true);
      routed = true;
      await elapseUntil(node, () => node.counts.done === 20);
      expect(notReadyReasonOf(node)).toBeUndefined();
      await node.add(new Uint8Array([0x0a, 3, 0x62, 0x61, 0x64]));
      await eventually(() => node.counts.dead === 1);
    },
  );
});

describe("jobs that get 404 from a new worker", () => {
  const bad = new Uint8Array([0x0a, 3, 0x62, 0x61, 0x64]);

  test("do not block other jobs, however many there are", async () => {
    const app = await application((_request, response, body) => {
      response.writeHead(body.includes('"bad"') ? 404 : 204).end();
    });
    const { node } = deliverTo(app.port, { concurrency: 4 });
    for (let added = 0; added < 300; added++) await node.add(bad);
    await node.add(encoded);
    await eventually(() => node.counts.done === 1);
    await elapseUntil(node, () => node.counts.dead > 0);
  });

  test("are released at once for other workers, and with a delay the second time", async () => {
    const app = await application((_request, response) => response.writeHead(404).end());
    const { node } = deliverTo(app.port);
    await node.add(bad);
    await eventually(() => node.settled.length === 2);
    const [first, second] = node.settled;
    expect(first).toEqual({ kind: "release", reason: expect.stringContaining("answers 404") });
    expect(second).toMatchObject({ kind: "release", delayMs: 1_000 });
  });
});

test("nothing is posted to another user's program, and the not-ready reason explains why", async () => {
  const bodies: string[] = [];
  const app = await application((_request, response, body) => {
    bodies.push(body);
    response.end();
  });
  const { node } = deliverTo(app.port, { isTrusted: async () => false });
  await node.add(encoded);
  await eventually(() =>
    notReadyReasonOf(node)?.includes("a program of another user listens on port"),
  );
  expect(node.counts.ready).toBe(1);
  expect(bodies).toEqual([]);
});

describe("closing push delivery", () => {
  test("clears the not-ready reason at once", () => {
    const { node, delivery } = deliverTo(1);
    expect(notReadyReasonOf(node)).toBeDefined();
    void delivery.close(0);
    expect(notReadyReasonOf(node)).toBeUndefined();
  });

  test("lets jobs finish within the grace period, stops pulling, and closes the presence", async () => {
    const open: ServerResponse[] = [];
    const app = await application((_request, response) => void open.push(response));
    const { node, delivery } = deliverTo(app.port);
    await node.add(encoded);
    await node.add(encoded);
    await eventually(() => open.length === 1);
    expect(node.capability.presences).toBe(1);
    const closed = delivery.close(5_000);
    open[0]?.end();
    await closed;
    await node.returnUnusedCredit();
    expect(node.counts).toMatchObject({ done: 1, ready: 1 });
    expect(node.capability.presences).toBe(0);
  });

  test("releases unfinished jobs after the grace period, and closes their connections", async () => {
    let cut = false;
    const app = await application((request) => void request.socket.on("close", () => (cut = true)));
    const { node, delivery } = deliverTo(app.port);
    await node.add(encoded);
    await eventually(() => delivery.runningCount === 1);
    await delivery.close(10);
    expect(node.settled[0]).toMatchObject({ kind: "release" });
    await eventually(() => cut);
  });

  test("is quick while nothing listens, and is idempotent", async () => {
    const { delivery } = deliverTo(1);
    await delivery.close(5_000);
    await delivery.close(5_000);
  });
});

test.each([
  [200, { "spillway-sleep": "1h" }, { delayMs: 3_600_000, cause: ReleaseCause.SLEEP }],
  [404, { "spillway-unknown-kind": "true" }, { cause: ReleaseCause.UNKNOWN_KIND }],
  [200, { "spillway-sleep": "soon" }, { kind: "reject" }],
])("a push names the kind, and %i with %j gives no result", async (status, headers, settlement) => {
  const kinds: unknown[] = [];
  const { port } = await application((request, response) => {
    kinds.push(request.headers["spillway-kind"]);
    response.writeHead(status, headers).end();
  });
  const { node } = deliverTo(port);
  await node.add(new Uint8Array(), { kind: "resize" });
  expect(await eventually(() => node.settled[0])).toMatchObject(settlement);
  expect(kinds[0]).toBe("resize");
});

test("a push names the tenant in UTF-8", async () => {
  const tenants: string[] = [];
  const { port } = await application((request, response) => {
    tenants.push(Buffer.from(String(request.headers["spillway-tenant"]), "latin1").toString());
    response.end();
  });
  const { node } = deliverTo(port);
  await node.add(new Uint8Array(), { tenant: "Müller 商店" });
  expect(await eventually(() => tenants[0])).toBe("Müller 商店");
});
