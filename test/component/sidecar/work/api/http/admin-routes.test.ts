import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { describe, expect, test, vi } from "vitest";
import { BatchSchema } from "../../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { apiFixture, type ApiFixture } from "../../../../../support/api-fixture.ts";

/** An interface whose queue has three dead jobs, and takes one in each slice. */
async function withDeadJobs(): Promise<ApiFixture> {
  const fixture = await apiFixture();
  const { node } = fixture;
  node.sliceJobs = 1;
  for (let n = 0; n < 3; n++) await node.add("pictures", new Uint8Array(), {});
  const pulled = await node.pull("resizer", { max: 3, waitMs: 0 });
  const error = { code: "BAD", message: "no", retryable: false, details: "" };
  for (const { lease } of pulled.ok ? pulled.value : []) {
    await node.settle(lease, { kind: "reject", error });
  }
  return fixture;
}

async function post({ app }: ApiFixture, action: string, payload: object, demand = "pictures") {
  return app.inject({ method: "POST", url: `/v1/demands/${demand}/${action}`, payload });
}

describe("a call that changes jobs by a filter", () => {
  test("runs all slices, and keeps its limit over them", async () => {
    const fixture = await withDeadJobs();
    const redriven = await post(fixture, "redrive", { all: true, limit: 2 });
    expect(redriven.json()).toEqual({ changed: 2, skipped: 0, isFull: false });
    expect((await post(fixture, "cancel", { all: true })).json()).toEqual({ changed: 2 });
    expect((await post(fixture, "discard", { all: true })).json()).toEqual({ changed: 1 });
  });

  test("returns a cursor when its wait is over", async () => {
    const fixture = await withDeadJobs();
    const first = (await post(fixture, "discard", { all: true, wait: "0s" })).json();
    expect(first).toEqual({ changed: 1, next: expect.any(String) });
    const rest = await post(fixture, "discard", { all: true, cursor: first.next });
    expect(rest.json()).toEqual({ changed: 2 });
  });

  test("stops when its client has gone", async () => {
    const { node, app } = await withDeadJobs();
    const url = await app.listen({ host: "127.0.0.1", port: 0 });
    const client = new AbortController();
    const handled = Promise.withResolvers<void>();
    const closed = new Promise((resolve) => {
      app.server.once("connection", (socket) => socket.once("close", resolve));
    });
    const bulk = node.bulk.bind(node);
    vi.spyOn(node, "bulk").mockImplementation(async (...args) => {
      client.abort();
      await closed;
      handled.resolve();
      return bulk(...args);
    });
    const headers = { "content-type": "application/json" };
    const init = { method: "POST", headers, body: '{"all":true}', signal: client.signal };
    await expect(fetch(`${url}/v1/demands/pictures/discard`, init)).rejects.toThrow();
    await handled.promise;
    // Each slice takes one turn of the event loop.
    for (let turn = 0; turn < 5; turn++) await setImmediate();
    expect(node.bulks).toHaveLength(1);
  });

  test("says how many jobs it had changed before a slice was refused", async () => {
    const fixture = await withDeadJobs();
    const refusal = { code: "QUEUE_AWAY", detail: "Away." } as const;
    const first = await fixture.node.bulk("pictures", { action: "count", filter: {} });
    vi.spyOn(fixture.node, "bulk")
      .mockResolvedValueOnce(first)
      .mockResolvedValueOnce({ ok: false, refusal });
    const problem = (await post(fixture, "discard", { all: true })).json();
    expect(problem).toMatchObject({ code: "QUEUE_AWAY", detail: expect.stringContaining("1") });
  });

  test("passes on the whole filter", async () => {
    const fixture = await withDeadJobs();
    const filter = { state: "dead", kind: "", batch: "b", fairnessKey: "k", ids: ["t9"] };
    await post(fixture, "redrive", { ...filter, code: "BAD", olderThan: "1h", restart: true });
    const whole = { ...filter, code: "BAD", olderThanMs: 3_600_000 };
    expect(fixture.node.bulks).toMatchObject([{ action: "redrive", filter: whole, restart: true }]);
  });

  test.each([
    [{ olderThan: "1 hour" }, "olderThan"],
    [{ limit: -1 }, "limit"],
    [{ ids: [] }, "ids"],
    [{ id: "t1" }, "id"],
    [{ kind: null }, "kind"],
    [{ restart: true }, "restart"],
  ])("changes nothing if it has %j", async (body, fieldPath) => {
    const fixture = await withDeadJobs();
    const problem = (await post(fixture, "discard", body)).json();
    expect(problem).toMatchObject({ code: "INVALID_ARGUMENT", fieldPath });
    expect(fixture.node.bulks).toEqual([]);
  });

  test("returns 404 for an unknown Demand", async () => {
    const answer = await post(await withDeadJobs(), "redrive", { all: true }, "other");
    expect(answer.json()).toMatchObject({ status: 404, code: "UNKNOWN_DEMAND" });
  });
});

test("counts and lists take the filter as a query", async () => {
  const { node, app } = await withDeadJobs();
  for (const kind of ["a", "a", "b"]) await node.add("pictures", new Uint8Array(), { kind });
  const get = async (route: string) => (await app.inject(`/v1/demands/pictures/${route}`)).json();
  expect((await get("counts")).counts).toMatchObject({ dead: 3, ready: 3, done: 0 });
  expect((await get("counts?kind=a")).counts).toMatchObject({ dead: 0, ready: 2 });
  expect((await get("jobs?kind=b")).jobs).toMatchObject([{ id: "t6" }]);
});

test.each(["cancel", "redrive", "discard", "pause", "resume", "lift-holds", "jobs"])(
  "POST %s refuses a query, which it would ignore",
  async (route) => {
    const fixture = await withDeadJobs();
    const problem = (await post(fixture, `${route}?kind=digest`, { all: true })).json();
    expect(problem).toMatchObject({ code: "INVALID_ARGUMENT", fieldPath: "query.kind" });
    expect(fixture.node.bulks).toEqual([]);
  },
);

test("a pause says whether it has changed anything, and takes no filter", async () => {
  const fixture = await apiFixture();
  expect((await post(fixture, "pause", { kind: "a" })).statusCode).toBe(400);
  for (const [action, hasChanged] of [
    ["pause", true],
    ["pause", false],
    ["resume", true],
  ] as const) {
    expect((await post(fixture, action, {})).json()).toEqual({ hasChanged });
  }
});

test("a batch is shown without its cursor, whatever characters its name has", async () => {
  const { node, app } = await apiFixture();
  const id = "1.t1.0.a/b ?%";
  const get = () => app.inject(`/v1/demands/pictures/batches/${encodeURIComponent(id)}`);
  expect((await get()).json()).toMatchObject({ status: 404, code: "UNKNOWN_BATCH" });
  node.batches.set(id, create(BatchSchema, { isKnown: true, open: 2, cursor: "secret" }));
  const shown = await get();
  expect(shown.json()).toMatchObject({ id, open: 2, isSealed: false });
  expect(shown.body).not.toContain("secret");
});
