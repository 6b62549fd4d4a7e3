import { once } from "node:events";
import { connect } from "node:net";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { apiFixture, type ApiFixture } from "../../../../../support/api-fixture.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { open, openStream, socketCall } from "../../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../../support/temporary-folder.ts";
import {
  escapedPayload,
  longPayload,
  recordDecodeTicks,
} from "../../../../../support/json-decode-ticks.ts";

const json = { "content-type": "application/json" };

function pull({ app }: ApiFixture, payload: object = {}, headers: Record<string, string> = {}) {
  return app.inject({ method: "POST", url: "/v1/capabilities/resizer/pull", payload, headers });
}

async function addJob({ app }: ApiFixture, headers: Record<string, string> = {}): Promise<void> {
  const call = { method: "POST", url: "/v1/demands/pictures/jobs", headers } as const;
  await app.inject({ ...call, payload: { url: "a", width: 7 } });
}

/** The same, listening. */
async function listening(): Promise<ApiFixture & { socketPath: string }> {
  const socketPath = `${temporaryFolder()}/app.sock`;
  const fixture = await apiFixture();
  await fixture.server.listen(socketPath);
  return { ...fixture, socketPath };
}

const pullHead =
  "POST /v1/capabilities/resizer/pull HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";

/** Pulls whose answer is out. */
async function answeredPulls({ metrics }: ApiFixture): Promise<number> {
  const line = /^spillway_api_requests_total\{[^}]*pull[^}]*\} ([0-9]+)$/m;
  return Number(line.exec(await metrics.expose())?.[1] ?? 0);
}

async function connections({ app }: ApiFixture): Promise<number> {
  return promisify(app.server.getConnections.bind(app.server))();
}

describe("pull", () => {
  test("returns up to max jobs, each with lease, attempt, request and deadline", async () => {
    const fixture = await apiFixture();
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    await addJob(fixture, { "spillway-deadline": "90s", traceparent });
    await addJob(fixture);
    await addJob(fixture);
    expect((await pull(fixture, { max: 2 })).json()).toEqual({
      jobs: [
        {
          id: "t1",
          lease: "t1-1",
          attempt: 1,
          request: { url: "a", width: 7 },
          deadline: "1m30s",
          traceparent,
        },
        { id: "t2", lease: "t2-1", attempt: 1, request: { url: "a", width: 7 } },
      ],
    });
    expect((await pull(fixture, { max: 100, wait: "0s" })).json().jobs).toHaveLength(1);
    expect((await pull(fixture, { wait: "0s" })).json()).toEqual({ jobs: [] });
  });

  test("yields to the event loop between large requests that it converts to JSON", async () => {
    const fixture = await apiFixture();
    for (let job = 0; job < 5; job++) await fixture.node.add("pictures", longPayload, {});
    const turns = recordDecodeTicks(fixture.node);
    expect((await pull(fixture, { max: 5 })).json().jobs).toHaveLength(5);
    expect(new Set(turns).size).toBe(5);
  });

  test("releases the jobs that do not fit into its JSON response", async () => {
    const fixture = await apiFixture();
    for (let job = 0; job < 5; job++) await fixture.node.add("pictures", escapedPayload(), {});
    expect((await pull(fixture, { max: 5 })).json().jobs).toHaveLength(2);
    expect(fixture.node.demands()[0]?.counts).toMatchObject({ running: 2, ready: 3 });
  });

  test("returns one job as protobuf with metadata in headers, or 204 if there is none", async () => {
    const fixture = await apiFixture();
    await addJob(fixture, { "spillway-deadline": "1s" });
    const accept = { accept: "application/x-protobuf" };
    const answer = await pull(fixture, {}, accept);
    expect(answer.headers).toMatchObject({
      "content-type": "application/x-protobuf",
      "spillway-job-id": "t1",
      "spillway-lease": "t1-1",
      "spillway-attempt": "1",
      "spillway-deadline": "1s",
    });
    expect(answer.rawPayload).toEqual(Buffer.from([0x0a, 1, 0x61, 0x10, 7]));
    expect((await pull(fixture, { wait: "0s" }, accept)).statusCode).toBe(204);
    expect((await pull(fixture, { max: 2 }, accept)).json()).toMatchObject({
      code: "INVALID_ARGUMENT",
      fieldPath: "max",
    });
  });

  test.each([
    [{ max: 0 }, "max"],
    [{ max: 101 }, "max"],
    [{ max: 1.5 }, "max"],
    [{ wait: "6m" }, "wait"],
    [{ wait: "x" }, "wait"],
    [{ wait: "-1s" }, "wait"],
    [{ waitSeconds: 1 }, "waitSeconds"],
  ])("refuses %j naming the field", async (body, fieldPath) => {
    const answer = await pull(await apiFixture(), body);
    expect(answer.json()).toMatchObject({ status: 400, code: "INVALID_ARGUMENT", fieldPath });
  });

  test("refuses an unknown capability and an unknown presence: 404", async () => {
    const fixture = await apiFixture();
    const url = "/v1/capabilities/other/pull";
    const unknown = await fixture.app.inject({ method: "POST", url, payload: {} });
    expect(unknown.json()).toMatchObject({ status: 404, code: "UNKNOWN_CAPABILITY" });
    const presence = await pull(fixture, {}, { "spillway-presence": "gone" });
    expect(presence.json()).toMatchObject({ status: 404, code: "UNKNOWN_PRESENCE" });
  });

  test("rejects a job whose payload has no JSON form instead of handing it out", async () => {
    const fixture = await apiFixture();
    await fixture.node.add("pictures", new Uint8Array([0x0a, 9]), {});
    await addJob(fixture);
    const answer = await pull(fixture, { max: 2 });
    expect(answer.json().jobs).toMatchObject([{ id: "t2" }]);
    expect(fixture.node.settled).toMatchObject([
      { lease: "t1-1", verb: { kind: "reject", error: { code: "INVALID_PAYLOAD" } } },
    ]);
  });

  test("is cancelled at the node when its waiting client disconnects", async () => {
    const { socketPath, node } = await listening();
    const path = "/v1/capabilities/resizer/pull";
    const call = open(socketPath, { method: "POST", path, headers: json, body: "{}" });
    await eventually(() => node.waitingPulls === 1);
    call.abort();
    await eventually(() => node.waitingPulls === 0);
  });

  test("releases its jobs when the client disconnects before receiving them", async () => {
    const { socketPath, node, app } = await listening();
    // The node answers in the very moment in which the connection is cut.
    const pulled = node.pull.bind(node);
    const held = Promise.withResolvers<void>();
    node.pull = async (...args) => {
      const result = await pulled(args[0], args[1]);
      await held.promise;
      return result;
    };
    await app.inject({ method: "POST", url: "/v1/demands/pictures/jobs", payload: {} });
    const path = "/v1/capabilities/resizer/pull";
    const call = open(socketPath, { method: "POST", path, headers: json, body: "{}" });
    await eventually(() => node.demands()[0]?.counts.running === 1);
    call.abort();
    // The server sees the end of the connection before it gets the jobs.
    await socketCall(socketPath, { path: "/v1/demands" });
    held.resolve();
    await eventually(() => node.demands()[0]?.counts.ready === 1);
    expect(node.settled[0]?.verb).toMatchObject({ kind: "release" });
  });

  test("releases its jobs when the client closes without reading the response", async () => {
    const fixture = await listening();
    await addJob(fixture);
    const client = connect(fixture.socketPath).pause();
    client.write(`${pullHead}content-length: 2\r\n\r\n{}`);
    await eventually(async () => (await answeredPulls(fixture)) === 1);
    client.destroy();
    await eventually(() => fixture.node.demands()[0]?.counts.ready === 1);
    expect(fixture.node.settled[0]?.verb).toMatchObject({ kind: "release" });
  });

  test("does not release its jobs when the client closes after reading the response", async () => {
    const fixture = await listening();
    await addJob(fixture);
    const client = connect(fixture.socketPath).resume();
    client.write(`${pullHead}content-length: 2\r\n\r\n{}`);
    await once(client, "data");
    client.destroy();
    await eventually(async () => (await connections(fixture)) === 0);
    expect(fixture.node.demands()[0]?.counts.running).toBe(1);
  });
});

describe("presence", () => {
  const path = "/v1/capabilities/resizer/presence";

  test("sends its id first, and lasts as long as the stream", async () => {
    const { socketPath, node } = await listening();
    const stream = await openStream(socketPath, path);
    await eventually(() => stream.events.length === 1);
    expect(stream.events[0]).toMatchObject({ event: "presence", data: '{"presence":"p1"}' });
    expect([...node.presences]).toEqual(["p1"]);
    stream.close();
    await eventually(() => node.presences.size === 0);
  });

  test("reports lost leases, and stops tracking settled ones", async () => {
    const fixture = await listening();
    const { socketPath, node } = fixture;
    const stream = await openStream(socketPath, path);
    await eventually(() => stream.events.length === 1);
    await addJob(fixture);
    await addJob(fixture);
    await pull(fixture, { max: 2 }, { "spillway-presence": "p1" });
    expect(node.listenedLeases).toBe(2);
    await fixture.app.inject({ method: "POST", url: "/v1/leases/t1-1/complete", payload: {} });
    expect(node.listenedLeases).toBe(1);
    await fixture.app.inject({ method: "DELETE", url: "/v1/jobs/t2" });
    await eventually(() => stream.events.length === 2);
    expect(stream.events[1]).toMatchObject({
      event: "lease-ended",
      data: '{"lease":"t2-1","reason":"cancelled by the producer"}',
    });
    expect(node.listenedLeases).toBe(0);
  });

  test("removes its lease listeners when its stream closes", async () => {
    const fixture = await listening();
    const stream = await openStream(fixture.socketPath, path);
    await eventually(() => stream.events.length === 1);
    await addJob(fixture);
    await pull(fixture, {}, { "spillway-presence": "p1" });
    stream.close();
    await eventually(() => fixture.node.listenedLeases === 0);
  });

  test("refuses an unknown capability: 404 as a problem, not a stream", async () => {
    const { socketPath } = await listening();
    const answer = await socketCall(socketPath, { path: "/v1/capabilities/other/presence" });
    expect(JSON.parse(answer.text)).toMatchObject({ status: 404, code: "UNKNOWN_CAPABILITY" });
  });
});

describe("capabilities", () => {
  test("are listed in pages and shown one by one", async () => {
    const { app } = await apiFixture();
    expect((await app.inject("/v1/capabilities")).json()).toMatchObject({
      capabilities: [{ name: "resizer", request: "pictures.Job", slots: 1 }],
    });
    expect((await app.inject("/v1/capabilities?cursor=resizer")).json()).toEqual({
      capabilities: [],
    });
    expect((await app.inject("/v1/capabilities/resizer")).json()).toMatchObject({
      name: "resizer",
    });
    expect((await app.inject("/v1/capabilities/other")).statusCode).toBe(404);
    expect((await app.inject("/v1/capabilities?limit=1001")).statusCode).toBe(400);
  });
});
