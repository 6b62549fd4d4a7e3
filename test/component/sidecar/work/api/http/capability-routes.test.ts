import { once } from "node:events";
import { connect } from "node:net";
import { promisify } from "node:util";
import { describe, expect, test, vi } from "vitest";
import { apiFixture, type ApiFixture } from "../../../api-fixture.ts";
import { eventually } from "../../../../../support/eventually.ts";
import { open, openStream, socketCall } from "../../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../../support/temporary-folder.ts";
import { escapedPayload, longPayload, recordDecodeTicks } from "../json-decode-ticks.ts";

const json = { "content-type": "application/json" };

function pull({ app }: ApiFixture, payload: object = {}, headers: Record<string, string> = {}) {
  return app.inject({ method: "POST", url: "/v1/capabilities/resizer/pull", payload, headers });
}

/** @returns the id of the job. */
async function addJob({ app }: ApiFixture, headers: Record<string, string> = {}): Promise<string> {
  const call = { method: "POST", url: "/v1/demands/pictures/jobs", headers } as const;
  return (await app.inject({ ...call, payload: { url: "a", width: 7 } })).json().id;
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

async function expectRelease(node: ApiFixture["node"]): Promise<void> {
  expect(await eventually(() => node.settled[0])).toMatchObject({ kind: "release" });
  await node.returnUnusedCredit();
  expect(node.counts).toMatchObject({ ready: 1, running: 0 });
}

describe("pull", () => {
  test("returns up to max jobs, each with lease, attempt, request and deadline", async () => {
    const fixture = await apiFixture();
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const first = await addJob(fixture, { "spillway-deadline": "90s", traceparent });
    const second = await addJob(fixture);
    await addJob(fixture);
    const common = {
      lease: expect.any(String),
      attempt: 1,
      createdAt: "2026-11-21T00:00:00.000Z",
      request: { url: "a", width: 7 },
    };
    expect((await pull(fixture, { max: 2 })).json()).toEqual({
      jobs: [
        { ...common, id: first, deadline: "1m30s", traceparent },
        { ...common, id: second },
      ],
    });
    expect((await pull(fixture, { max: 100, wait: "0s" })).json().jobs).toHaveLength(1);
    expect((await pull(fixture, { wait: "0s" })).json()).toEqual({ jobs: [] });
  });

  test("yields to the event loop between large requests that it converts to JSON", async () => {
    const fixture = await apiFixture();
    for (let job = 0; job < 5; job++) await fixture.node.add(longPayload);
    const turns = recordDecodeTicks(fixture.node);
    expect((await pull(fixture, { max: 5 })).json().jobs).toHaveLength(5);
    expect(new Set(turns).size).toBe(5);
  });

  test("releases the jobs that do not fit into its JSON response", async () => {
    const fixture = await apiFixture();
    for (let job = 0; job < 5; job++) await fixture.node.add(escapedPayload());
    expect((await pull(fixture, { max: 5 })).json().jobs).toHaveLength(2);
    await fixture.node.returnUnusedCredit();
    expect(fixture.node.counts).toMatchObject({ running: 2, ready: 3 });
  });

  test("returns one job as protobuf with metadata in headers, or 204 if there is none", async () => {
    const fixture = await apiFixture();
    const id = await addJob(fixture, { "spillway-deadline": "1s", "spillway-tenant": "acme" });
    const accept = { accept: "application/x-protobuf" };
    const answer = await pull(fixture, {}, accept);
    expect(answer.headers).toMatchObject({
      "content-type": "application/x-protobuf",
      "spillway-job-id": id,
      "spillway-lease": expect.stringContaining(id),
      "spillway-attempt": "1",
      "spillway-deadline": "1s",
      "spillway-tenant": "acme",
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
    const ids = [await addJob(fixture), await addJob(fixture)];
    // Every valid picture has a JSON form, unlike a Timestamp that is out of range.
    const codec = fixture.node.work.contractOf("capability", "resizer")?.request ?? expect.fail();
    const failure = codec.decodeToJson(Uint8Array.of(0x0a, 9));
    vi.spyOn(codec, "decodeToJson").mockReturnValueOnce(failure);
    const answer = await pull(fixture, { max: 2 });
    expect(answer.json().jobs).toMatchObject([{ id: ids[1] }]);
    await eventually(() => fixture.node.counts.dead === 1);
    const rejected = (await fixture.app.inject(`/v1/jobs/${ids[0]}`)).json();
    expect(rejected).toMatchObject({ outcome: { error: { code: "INVALID_PAYLOAD" } } });
  });

  test("is cancelled at the node when its waiting client disconnects", async () => {
    const { socketPath, node } = await listening();
    const path = "/v1/capabilities/resizer/pull";
    const call = open(socketPath, { method: "POST", path, headers: json, body: "{}" });
    await eventually(() => node.capability.waitingPulls === 1);
    call.abort();
    await eventually(() => node.capability.waitingPulls === 0);
  });

  test("releases its jobs when the client disconnects before receiving them", async () => {
    const { socketPath, node, app } = await listening();
    // The node answers in the very moment in which the connection is cut.
    const pulled = node.work.pull.bind(node.work);
    const held = Promise.withResolvers<void>();
    node.work.pull = async (...args) => {
      const result = await pulled(args[0], args[1]);
      await held.promise;
      return result;
    };
    await app.inject({ method: "POST", url: "/v1/demands/pictures/jobs", payload: {} });
    const path = "/v1/capabilities/resizer/pull";
    const call = open(socketPath, { method: "POST", path, headers: json, body: "{}" });
    await eventually(() => node.counts.running === 1);
    call.abort();
    // The server sees the end of the connection before it gets the jobs.
    await socketCall(socketPath, { path: "/v1/demands" });
    held.resolve();
    await expectRelease(node);
  });

  test("releases its jobs when the client closes without reading the response", async () => {
    const fixture = await listening();
    await addJob(fixture);
    const client = connect(fixture.socketPath).pause();
    client.write(`${pullHead}content-length: 2\r\n\r\n{}`);
    await eventually(async () => (await answeredPulls(fixture)) === 1);
    client.destroy();
    await expectRelease(fixture.node);
  });

  test("does not release its jobs when the client closes after reading the response", async () => {
    const fixture = await listening();
    await addJob(fixture);
    const client = connect(fixture.socketPath).resume();
    client.write(`${pullHead}content-length: 2\r\n\r\n{}`);
    await once(client, "data");
    client.destroy();
    await eventually(async () => (await connections(fixture)) === 0);
    await fixture.node.returnUnusedCredit();
    expect(fixture.node.counts.running).toBe(1);
  });
});

describe("presence", () => {
  const path = "/v1/capabilities/resizer/presence";

  /** Opens a presence. Its pull takes up to two jobs. */
  async function present() {
    const fixture = await listening();
    const stream = await openStream(fixture.socketPath, path);
    const { presence } = JSON.parse((await eventually(() => stream.events[0])).data);
    const pullTwo = async () =>
      (await pull(fixture, { max: 2, wait: "0s" }, { "spillway-presence": presence })).json();
    return { ...fixture, stream, pullTwo };
  }

  test("sends its id first, and lasts as long as the stream", async () => {
    const { node, stream, pullTwo } = await present();
    expect(stream.events).toMatchObject([{ event: "presence" }]);
    expect(await pullTwo()).toEqual({ jobs: [] });
    stream.close();
    await eventually(() => node.capability.presences === 0);
    expect(await pullTwo()).toMatchObject({ code: "UNKNOWN_PRESENCE" });
  });

  test("reports lost leases, and stops tracking settled ones", async () => {
    const { app, node, stream, pullTwo } = await present();
    await Promise.all([node.add(), node.add()]);
    const [first, second] = (await pullTwo()).jobs;
    expect(node.listenedLeases.size).toBe(2);
    await app.inject({ method: "POST", url: `/v1/leases/${first.lease}/complete`, payload: {} });
    expect(node.listenedLeases.size).toBe(1);
    await app.inject({ method: "DELETE", url: `/v1/jobs/${second.id}` });
    const { event, data } = await eventually(() => stream.events[1]);
    expect([event, JSON.parse(data)]).toEqual([
      "lease-ended",
      { lease: second.lease, reason: expect.stringContaining("cancelled") },
    ]);
    expect(node.listenedLeases.size).toBe(0);
  });

  test("removes its lease listeners when its stream closes", async () => {
    const { node, stream, pullTwo } = await present();
    await node.add();
    await pullTwo();
    expect(node.listenedLeases.size).toBe(1);
    stream.close();
    await eventually(() => node.listenedLeases.size === 0);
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
      capabilities: [{ name: "resizer", request: "pictures.Job", slots: 100 }],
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
