import { describe, expect, test } from "vitest";
import { apiFixture, type ApiFixture } from "../../../api-fixture.ts";
import { eventually } from "../../../../../support/eventually.ts";
import type { Json } from "../../../../../support/manifests.ts";

const settlePath = "/v1/leases/settle";
const pullPath = "/v1/capabilities/resizer/pull";
const done = { state: "done", cancelled: false };

async function post({ app }: ApiFixture, url: string, body: unknown, more = {}): Promise<Json> {
  const headers = { "content-type": "application/json", ...more };
  const payload = typeof body === "string" ? body : JSON.stringify(body);
  return (await app.inject({ method: "POST", url, headers, payload })).json();
}

const add = (fixture: ApiFixture) => post(fixture, "/v1/demands/pictures/jobs", { url: "a" });

/** Adds a job and leases it. */
async function leased(fixture: ApiFixture): Promise<string> {
  await add(fixture);
  return (await fixture.node.take()).lease;
}

describe.each([
  [settlePath, {}],
  [pullPath, { wait: "0s" }],
])("%s", (path, rest) => {
  test.each([
    ["complete", '{"image":"AAE=","order":9007199254740993}'],
    ["fail", '{"delay":"90s","error":{"code":"BUSY","details":{"id":9007199254740993}}}'],
    ["fail", '{"retryable":false}'],
    ["reject", '{"error":{"message":"bad"}}'],
    ["release", "{}"],
    ["heartbeat", '{"progress":"half"}'],
  ])("%s %s has the effect and the response of its own route", async (name, body) => {
    const fixture = await apiFixture();
    const leases = [await leased(fixture), await leased(fixture)];
    const alone = await post(fixture, `/v1/leases/${leases[0]}/${name}`, body);
    const list = `{"settle":[{"lease":"${leases[1]}","${name}":${body}}]`;
    const { settled } = await post(
      fixture,
      path,
      `${list}${"wait" in rest ? ',"wait":"0s"' : ""}}`,
    );
    expect(alone).toHaveProperty("state");
    expect(settled).toEqual([alone]);
    const [settlement] = fixture.node.settled;
    expect(fixture.node.settled).toEqual([settlement, settlement]);
  });

  test("an entry that is refused gets its own problem, and the others take effect", async () => {
    const fixture = await apiFixture();
    const first = await leased(fixture);
    const lease = await leased(fixture);
    const last = await leased(fixture);
    const refused: [entry: unknown, code: string, fieldPath?: string][] = [
      [{ lease, complete: { image: "!" } }, "INVALID_PAYLOAD", "settle[1].complete.image"],
      [{ lease, fail: { delay: "soon" } }, "INVALID_ARGUMENT", "settle[2].fail.delay"],
      [
        { lease, fail: { error: { message: "x".repeat(4_097) } } },
        "INVALID_ARGUMENT",
        "settle[3].fail.error.message",
      ],
      [
        { lease, reject: { error: { details: "x".repeat(16_384) } } },
        "INVALID_ARGUMENT",
        "settle[4].reject.error.details",
      ],
      [{ lease }, "INVALID_ARGUMENT", "settle[5]"],
      [{ lease, complete: {}, release: {} }, "INVALID_ARGUMENT", "settle[6]"],
      [{ complete: {} }, "INVALID_ARGUMENT", "settle[7].lease"],
      [null, "INVALID_ARGUMENT", "settle[8]"],
      [{ lease: "x9-1", complete: {} }, "UNKNOWN_LEASE"],
    ];
    const entries = refused.map(([entry]) => entry);
    const settle = [{ lease: first, complete: {} }, ...entries, { lease: last, complete: {} }];
    const { settled } = await post(fixture, path, { ...rest, settle });
    expect(
      settled.map((it: Json) => (it.problem ? [it.problem.code, it.problem.fieldPath] : it)),
    ).toEqual([done, ...refused.map(([, code, fieldPath]) => [code, fieldPath]), done]);
    expect(settled[3].problem).toMatchObject({ value: 4_097, bound: 4_096 });
    expect(fixture.node.capability.refusedResults).toContain("field image");
    expect(await post(fixture, `/v1/leases/${lease}/complete`, {})).toEqual(done);
  });

  test("a result may be larger than a body without payloads", async () => {
    const fixture = await apiFixture();
    const settle = [{ lease: await leased(fixture), complete: { image: "A".repeat(400_000) } }];
    expect((await post(fixture, path, { ...rest, settle })).settled).toEqual([done]);
  });

  test("a list that is too long is refused as a whole, and settles nothing", async () => {
    const fixture = await apiFixture();
    const settle = Array(1_001).fill({ lease: await leased(fixture), complete: {} });
    const problem = await post(fixture, path, { ...rest, settle });
    expect(problem).toMatchObject({ status: 400, fieldPath: "settle", bound: 1_000 });
    expect(fixture.node.settled).toEqual([]);
  });

  test("the OpenAPI document describes the entries", async () => {
    const { app } = await apiFixture();
    const { paths } = (await app.inject("/v1/openapi.json")).json();
    const { content } = paths[path.replace("resizer", "{capability}")].post.requestBody;
    const entry = content["application/json"].schema.properties.settle.items;
    expect(entry.properties).toHaveProperty("fail.properties.retryable");
  });
});

describe("a pull that settles", () => {
  test("stores its results before it waits for the next job", async () => {
    const fixture = await apiFixture();
    const settle = [{ lease: await leased(fixture), complete: {} }];
    const pulling = post(fixture, pullPath, { settle, wait: "5m" });
    await eventually(() => fixture.node.capability.waitingPulls === 1);
    expect(fixture.node.counts.done).toBe(1);
    const { id } = await add(fixture);
    expect(await pulling).toMatchObject({ settled: [done], jobs: [{ id }] });
  });

  test("does not wait if a settlement was refused", async () => {
    const fixture = await apiFixture();
    const settle = [{ lease: await leased(fixture), complete: { image: "!" } }];
    expect(await post(fixture, pullPath, { settle, wait: "5m" })).toMatchObject({
      jobs: [],
      settled: [{ problem: { code: "INVALID_PAYLOAD" } }],
    });
  });

  test("does not wait if a heartbeat finds its job cancelled", async () => {
    const fixture = await apiFixture();
    await add(fixture);
    const { id, lease } = await fixture.node.take();
    const settle = [{ lease, heartbeat: {} }];
    await fixture.node.work.cancel(id);
    expect(await post(fixture, pullPath, { settle, wait: "5m" })).toEqual({
      jobs: [],
      settled: [{ state: "cancelled", cancelled: true }],
    });
  });

  test("reports its settlements if the pull is refused, and the next pull gets the error", async () => {
    const fixture = await apiFixture();
    const settle = [{ lease: await leased(fixture), complete: {} }];
    const headers = { "spillway-presence": "gone" };
    const first = await post(fixture, pullPath, { settle }, headers);
    expect(first).toEqual({ jobs: [], settled: [done] });
    const next = await post(fixture, pullPath, { settle: [] }, headers);
    expect(next).toMatchObject({ code: "UNKNOWN_PRESENCE" });
  });

  test.each([
    ["wait", { wait: "soon" }, {}],
    ["settle", {}, { accept: "application/x-protobuf" }],
  ])("settles nothing if the call is refused for its %s", async (fieldPath, rest, headers) => {
    const fixture = await apiFixture();
    const settle = [{ lease: await leased(fixture), complete: {} }];
    const problem = await post(fixture, pullPath, { ...rest, settle }, headers);
    expect(problem).toMatchObject({ status: 400, fieldPath });
    expect(fixture.node.settled).toEqual([]);
  });
});

test("a stack trace travels with a failure, and a long one is not refused", async () => {
  const fixture = await apiFixture();
  const error = { code: "BUG", stack: "s".repeat(20_000) };
  await post(fixture, `/v1/leases/${await leased(fixture)}/fail`, { error });
  expect(fixture.node.settled).toMatchObject([{ kind: "fail", error }]);
});
