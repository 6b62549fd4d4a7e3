import { describe, expect, test } from "vitest";
import { ReleaseCause } from "../../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { apiFixture, type ApiFixture, picturesNode } from "../../../api-fixture.ts";

/** Adds a job and leases it. */
async function leased({ app, node }: ApiFixture): Promise<string> {
  await app.inject({ method: "POST", url: "/v1/demands/pictures/jobs", payload: { url: "a" } });
  return (await node.take()).lease;
}

function verb({ app }: ApiFixture, lease: string, name: string, payload?: object) {
  const url = `/v1/leases/${lease}/${name}`;
  return app.inject({ method: "POST", url, ...(payload === undefined ? {} : { payload }) });
}

describe("complete", () => {
  test("accepts the response message as JSON and as protobuf", async () => {
    const fixture = await apiFixture();
    const json = await verb(fixture, await leased(fixture), "complete", {
      image: "AAE=",
      width: 3,
    });
    expect(json.json()).toEqual({ state: "done", cancelled: false });
    const binary = await fixture.app.inject({
      method: "POST",
      url: `/v1/leases/${await leased(fixture)}/complete`,
      headers: { "content-type": "application/x-protobuf" },
      payload: Buffer.from([0x0a, 2, 0, 1, 0x10, 3]),
    });
    expect(binary.statusCode).toBe(200);
    const results = fixture.node.settled.map((settled) =>
      settled.kind === "complete" ? Buffer.from(settled.result) : undefined,
    );
    expect(results[0]).toEqual(results[1]);
  });

  test("refuses an invalid response message with 422, and the lease stays valid", async () => {
    const fixture = await apiFixture();
    const lease = await leased(fixture);
    const answer = await verb(fixture, lease, "complete", { image: "not base64!" });
    expect(answer.json()).toMatchObject({
      status: 422,
      code: "INVALID_PAYLOAD",
      fieldPath: "image",
      detail: expect.stringContaining("pictures.Picture"),
    });
    expect(fixture.node.settled).toEqual([]);
    expect((await verb(fixture, lease, "complete", {})).statusCode).toBe(200);
  });

  test.each([
    ['{"width":"a secret"}', "field width: expected number (uint32)"],
    ['{"width":-4711}', "field width: expected number (uint32)"],
    ['{"breadth":4711}', "field breadth: pictures.Picture has no such field"],
    ['"a secret"', "the payload: expected object"],
    ["a secret", "the payload: is not valid JSON: byte 1 is not allowed there"],
  ])("explains why the result %s was refused, without quoting its values", async (payload, why) => {
    const fixture = await apiFixture();
    const url = `/v1/leases/${await leased(fixture)}/complete`;
    const headers = { "content-type": "application/json" };
    await fixture.app.inject({ method: "POST", url, headers, payload });
    const { refusedResults } = (await fixture.app.inject("/v1/capabilities/resizer")).json();
    expect(refusedResults).toContain(`No valid pictures.Picture: ${why}.`);
    expect(refusedResults).not.toMatch(/secret|4711/);
  });

  test("quickly refuses a result whose field name is a million dots and an x", async () => {
    const fixture = await apiFixture();
    const lease = await leased(fixture);
    // Quadratic time would be many minutes, and the test would time out.
    const answer = await verb(fixture, lease, "complete", { [`${".".repeat(1_000_000)}x`]: 1 });
    expect(answer.statusCode).toBe(422);
  });

  test("refuses a lease that was never granted (404) and one that is gone (409)", async () => {
    const fixture = await apiFixture();
    const unknown = await verb(fixture, "x9-1", "complete", {});
    expect(unknown.json()).toMatchObject({ status: 404, code: "UNKNOWN_LEASE" });
    const lease = await leased(fixture);
    await verb(fixture, lease, "release");
    const stale = await verb(fixture, lease, "complete", {});
    expect(stale.json()).toMatchObject({ status: 409, code: "STALE_LEASE" });
  });

  test("refuses a lease from before the node restarted as stale", async () => {
    const earlier = picturesNode();
    await earlier.add();
    const { lease } = await earlier.take();
    const answer = await verb(await apiFixture(), lease, "complete", {});
    expect(answer.json()).toMatchObject({ status: 409, code: "STALE_LEASE" });
  });
});

describe("fail, reject, release, heartbeat", () => {
  test("fail: retryable with a delay and an error whose details are JSON", async () => {
    const fixture = await apiFixture();
    const error = { code: "BUSY", message: "busy", details: { a: [1] } };
    const lease = await leased(fixture);
    const answer = await verb(fixture, lease, "fail", { delay: "1m30s", error });
    expect(answer.json()).toEqual({ state: "delayed", cancelled: false });
    expect(fixture.node.settled[0]).toEqual({
      kind: "fail",
      delayMs: 90_000,
      error: { code: "BUSY", message: "busy", retryable: true, details: '{"a":[1]}' },
    });
  });

  test("fail is not retryable if the body sets that, and reject never is", async () => {
    const fixture = await apiFixture();
    await verb(fixture, await leased(fixture), "fail", { retryable: false });
    await verb(fixture, await leased(fixture), "reject", { error: { message: "bad" } });
    expect(fixture.node.settled).toEqual([
      { kind: "fail", error: { code: "", message: "", retryable: false, details: "" } },
      { kind: "reject", error: { code: "", message: "bad", retryable: false, details: "" } },
    ]);
  });

  test("release and heartbeat need no body", async () => {
    const fixture = await apiFixture();
    const lease = await leased(fixture);
    expect((await verb(fixture, lease, "heartbeat")).json()).toMatchObject({ state: "running" });
    await verb(fixture, lease, "heartbeat", { progress: "50 %" });
    expect((await verb(fixture, lease, "release")).json()).toMatchObject({ state: "ready" });
    expect(fixture.node.settled).toEqual([
      { kind: "heartbeat" },
      { kind: "heartbeat", progress: "50 %" },
      { kind: "release", reason: expect.any(String) },
    ]);
  });

  test("progress from a heartbeat is returned with the job", async () => {
    const fixture = await apiFixture();
    const id = await fixture.node.add();
    await verb(fixture, (await fixture.node.take()).lease, "heartbeat", { progress: "50 %" });
    const job = await fixture.app.inject(`/v1/jobs/${id}`);
    expect(job.json()).toMatchObject({ progress: { text: "50 %", ageSeconds: 0 } });
  });

  test.each([
    ["fail", { delay: "soon" }, "delay"],
    ["fail", { retryable: "perhaps" }, "retryable"],
    ["fail", { error: { code: "x".repeat(65) } }, "error.code"],
    ["fail", { error: { message: "x".repeat(4_097) } }, "error.message"],
    ["fail", { error: { details: "x".repeat(16 * 1024) } }, "error.details"],
    ["fail", { error: { extra: 1 } }, "error.extra"],
    ["fail", { retry: true }, "retry"],
    ["reject", { error: "bad" }, "error"],
    ["release", { reason: "x".repeat(4_097) }, "reason"],
    ["heartbeat", { progress: "x".repeat(257) }, "progress"],
  ])("%s refuses %.40j naming the field", async (name, body, fieldPath) => {
    const fixture = await apiFixture();
    const answer = await verb(fixture, await leased(fixture), name, body);
    expect(answer.json()).toMatchObject({ status: 400, code: "INVALID_ARGUMENT", fieldPath });
    expect(fixture.node.settled).toEqual([]);
  });

  test("a string that is too long is refused with its length, without being echoed", async () => {
    const fixture = await apiFixture();
    const payload = { error: { code: "x".repeat(70) } };
    const answer = await verb(fixture, await leased(fixture), "fail", payload);
    expect(answer.json()).toMatchObject({ fieldPath: "error.code", value: 70, bound: 64 });
    expect(answer.json().detail).toMatch(/^error\.code .*70.*64/);
    expect(answer.body).not.toContain("xx");
  });

  test("a body over 128 KiB is refused: 413 with the limit", async () => {
    const fixture = await apiFixture();
    const payload = { error: { details: "x".repeat(200_000) } };
    const answer = await verb(fixture, await leased(fixture), "fail", payload);
    expect(answer.json()).toMatchObject({ code: "PAYLOAD_TOO_LARGE", bound: 128 * 1024 });
  });
});

describe("a checkpoint", () => {
  const checkpoint = Buffer.from([0, 255, 10]);
  const save = ({ app }: ApiFixture, lease: string, payload: Buffer) =>
    app.inject({ method: "PUT", url: `/v1/leases/${lease}/checkpoint`, payload });
  const pull = ({ app }: ApiFixture, accept: string) => {
    const url = "/v1/capabilities/resizer/pull";
    return app.inject({ method: "POST", url, headers: { accept }, payload: {} });
  };

  test("renews the lease, and reaches later pulls in JSON and in protobuf", async () => {
    const fixture = await apiFixture();
    const lease = await leased(fixture);
    expect((await fixture.app.inject(`/v1/leases/${lease}/checkpoint`)).statusCode).toBe(204);
    expect((await save(fixture, lease, checkpoint)).json()).toMatchObject({ state: "running" });
    expect(fixture.node.settled.map((it) => it.kind)).toEqual(["heartbeat", "save"]);
    await verb(fixture, lease, "release");
    const [job] = (await pull(fixture, "application/json")).json().jobs;
    expect(job.checkpoint).toBe(checkpoint.toString("base64"));
    await verb(fixture, job.lease, "release");
    const { headers } = await pull(fixture, "application/x-protobuf");
    expect(headers["spillway-checkpoint-bytes"]).toBe("3");
    const url = `/v1/leases/${String(headers["spillway-lease"])}/checkpoint`;
    expect((await fixture.app.inject(url)).rawPayload).toEqual(checkpoint);
  });

  test("may have 64 KiB, and no more", async () => {
    const fixture = await apiFixture();
    const lease = await leased(fixture);
    expect((await save(fixture, lease, Buffer.alloc(262_144))).statusCode).toBe(200);
    const refused = (await save(fixture, lease, Buffer.alloc(262_145))).json();
    expect(refused).toMatchObject({ code: "PAYLOAD_TOO_LARGE", bound: 262_144 });
  });
});

test("a release lets the job sleep for up to 366 days, or says that its kind is unknown", async () => {
  const fixture = await apiFixture();
  const lease = await leased(fixture);
  for (const body of [{ sleep: "8785h" }, { sleep: "1s", unknownKind: true }]) {
    const refused = (await verb(fixture, lease, "release", body)).json();
    expect(refused).toMatchObject({ status: 400, fieldPath: "sleep" });
  }
  await verb(fixture, lease, "release", { sleep: "1h" });
  await verb(fixture, await leased(fixture), "release", { unknownKind: true });
  expect(fixture.node.settled).toMatchObject([
    { kind: "release", delayMs: 3_600_000, cause: ReleaseCause.SLEEP },
    { kind: "release", cause: ReleaseCause.UNKNOWN_KIND },
  ]);
});

test("a worker's pause beyond 366 days is refused, and its lease stays", async () => {
  const fixture = await apiFixture();
  const lease = await leased(fixture);
  const refused = (await verb(fixture, lease, "fail", { pauseTenant: "8785h" })).json();
  expect(refused).toMatchObject({ status: 400, fieldPath: "pauseTenant" });
  await verb(fixture, lease, "fail", { pauseTenant: "8784h" });
  expect(fixture.node.settled).toMatchObject([{ pauseTenantMs: 366 * 86_400_000 }]);
});

test("a wrong cost or pause of the Demand is refused with its limit, and the lease stays", async () => {
  const fixture = await apiFixture();
  const lease = await leased(fixture);
  const url = `/v1/leases/${lease}/complete`;
  for (const cost of ["-1", "1000000001", "many", "Infinity"]) {
    const headers = { "spillway-cost": cost };
    const refused = await fixture.app.inject({ method: "POST", url, headers, payload: {} });
    expect(refused.json()).toMatchObject({ status: 400, detail: expect.stringMatching(/cost/i) });
  }
  const tooLong = await verb(fixture, lease, "fail", { pauseDemand: "169h" });
  expect(tooLong.json().detail).toMatch(/pauseDemand is 608400000 ms.*7 days/);
  const settle = [
    { lease, cost: 5, heartbeat: {} },
    { lease, cost: null, release: {} },
    { lease, cost: 2.5, fail: { pauseDemand: "168h" } },
  ];
  const bulk = await fixture.app.inject({
    method: "POST",
    url: "/v1/leases/settle",
    payload: { settle },
  });
  expect(bulk.json().settled[0].problem.detail).toContain("A heartbeat takes no cost");
  expect(bulk.json().settled[1].problem.detail).toContain("cost is null");
  expect(fixture.node.settled).toMatchObject([{ cost: 2.5, pauseDemandMs: 7 * 86_400_000 }]);
});
