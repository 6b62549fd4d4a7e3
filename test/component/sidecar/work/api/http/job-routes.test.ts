import { describe, expect, test, vi } from "vitest";
import { apiFixture, type ApiFixture, picturesNode } from "../../../api-fixture.ts";
import { eventually } from "../../../../../support/eventually.ts";

const longKey = "x".repeat(257);
const jobs = "/v1/demands/pictures/jobs";
const oneInBulk = { jobs: [{ request: {} }] };

interface AddCall {
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
}

async function add({ app }: ApiFixture, { headers = {}, body = { url: "a" } }: AddCall = {}) {
  return app.inject({ method: "POST", url: jobs, headers, payload: body as object });
}

/** @returns the id of the job. */
async function added(fixture: ApiFixture, call?: AddCall): Promise<string> {
  return (await add(fixture, call)).json().id;
}

/** @returns a function that lists the options of the adds that have reached the engine since. */
function watchOptions({ node }: ApiFixture): () => object[] {
  const { mock } = vi.spyOn(node.work, "add");
  return () => mock.calls.map(([, , options]) => ({ ...options, $typeName: undefined }));
}

/** Completes the next job with the image `AAE=`. */
function workOnce({ node }: ApiFixture): Promise<void> {
  return node.settleNext({ kind: "complete", result: Uint8Array.of(0x0a, 2, 0, 1) });
}

function rejectOnce({ node }: ApiFixture, details = ""): Promise<void> {
  const error = { code: "BAD", message: "bad", retryable: false, details };
  return node.settleNext({ kind: "reject", error });
}

describe("POST jobs", () => {
  test("adds a JSON job: 202, id, state, Location", async () => {
    const fixture = await apiFixture();
    const answer = await add(fixture);
    expect(answer.statusCode).toBe(202);
    const { id } = await fixture.node.take();
    expect(answer.json()).toEqual({ id, state: "ready" });
    expect(answer.headers["location"]).toBe(`/v1/jobs/${id}`);
  });

  test("adds a binary job", async () => {
    const fixture = await apiFixture();
    const headers = { "content-type": "application/x-protobuf" };
    const body = Buffer.from([0x0a, 1, 0x61, 0x10, 5]);
    expect((await add(fixture, { headers, body })).statusCode).toBe(202);
    expect(Buffer.from((await fixture.node.take()).request)).toEqual(body);
  });

  test("an empty binary body is the empty message", async () => {
    const fixture = await apiFixture();
    const headers = { "content-type": "application/x-protobuf", "content-length": "0" };
    expect((await add(fixture, { headers, body: Buffer.alloc(0) })).statusCode).toBe(202);
  });

  test("asks for the outcome for as long as the caller waits for it", async () => {
    const fixture = await apiFixture();
    const unwatch = vi.spyOn(fixture.node.work, "unwatch");
    const adds = vi.spyOn(fixture.node.work, "add");
    await add(fixture);
    await fixture.app.inject({ method: "POST", url: `${jobs}/bulk`, payload: oneInBulk });
    const id = await added(fixture, { headers: { prefer: "wait=0" } });
    const callers = adds.mock.calls.map(([, , , caller]) => caller);
    expect(callers.map((it) => it?.withoutOutcome)).toEqual([true, true, false]);
    expect(unwatch).toHaveBeenCalledExactlyOnceWith(id, {});
    expect(unwatch.mock.lastCall?.[1]).toBe(callers[2]?.waiter);
  });

  test("passes every option header to the node", async () => {
    const fixture = await apiFixture();
    const options = watchOptions(fixture);
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    await add(fixture, {
      headers: {
        "idempotency-key": "k1",
        "spillway-priority": "9",
        "spillway-delay": "250ms",
        "spillway-deadline": "1h30m",
        "spillway-ordering-key": "o",
        traceparent,
      },
    });
    expect(options()[0]).toEqual({
      idempotencyKey: "k1",
      priority: 9,
      delayMs: 250,
      deadlineMs: 5_400_000,
      orderingKey: "o",
      traceparent,
    });
  });

  test.each([
    ["müller", "utf8"],
    ["müller", "latin1"],
    ["東".repeat(256), "utf8"],
    ["😀".repeat(256), "utf8"],
  ] as const)(
    "treats the key %.6s in %s as the same key as in a bulk add",
    async (key, encoding) => {
      const fixture = await apiFixture();
      const options = { idempotencyKey: key, orderingKey: key, tenant: key };
      const header = Buffer.from(key, encoding).toString("latin1");
      const names = ["idempotency-key", "spillway-ordering-key", "spillway-tenant"];
      const seen = watchOptions(fixture);
      const id = await added(fixture, {
        body: {},
        headers: Object.fromEntries(names.map((name) => [name, header])),
      });
      expect(seen()).toMatchObject([options]);
      const payload = { jobs: [{ request: {}, options }] };
      const url = "/v1/demands/pictures/jobs/bulk";
      const bulk = await fixture.app.inject({ method: "POST", url, payload });
      expect(bulk.json()).toMatchObject({ jobs: [{ id }] });
    },
  );

  test("drops a malformed trace context, as the standard requires", async () => {
    const fixture = await apiFixture();
    const options = watchOptions(fixture);
    for (const traceparent of [
      "x",
      `00-${"0".repeat(32)}-b7ad6b7169203331-01`,
      `ff-${"1".repeat(32)}-b7ad6b7169203331-01`,
    ]) {
      await add(fixture, { headers: { traceparent } });
    }
    expect(options()).toEqual([{}, {}, {}]);
  });

  test.each([
    ["spillway-priority", "11", 10],
    ["spillway-priority", "-1", 0],
    ["spillway-priority", "high", "integer"],
    ["spillway-delay", "5", undefined],
    ["spillway-deadline", "soon", undefined],
    ["spillway-ordering-key", longKey, 256],
    ["spillway-ordering-key", "a\tb", 256],
    ["idempotency-key", longKey, 256],
    ["prefer", "wait=301", "5m"],
    ["prefer", "wait=x", undefined],
  ])("refuses the header %s: %.20s, naming it and its limit", async (name, value, bound) => {
    const answer = await add(await apiFixture(), { headers: { [name]: value } });
    expect(answer.statusCode).toBe(400);
    expect(answer.headers["content-type"]).toMatch(/^application\/problem\+json/);
    const problem: { fieldPath: string } = answer.json();
    expect(problem).toMatchObject({ code: "INVALID_ARGUMENT", status: 400 });
    if (bound === undefined) expect(problem).not.toHaveProperty("bound");
    else expect(problem).toHaveProperty("bound", bound);
    const written = name.replace(/(^|-)[a-z]/g, (it) => it.toUpperCase());
    expect(problem.fieldPath).toBe(`headers.${written}`);
  });

  test("refuses a payload that does not match the contract: 422 with type, field and rule", async () => {
    const fixture = await apiFixture();
    const answer = await add(fixture, { body: { parts: [{}, { width: -1 }] } });
    expect(answer.statusCode).toBe(422);
    expect(answer.json()).toMatchObject({
      code: "INVALID_PAYLOAD",
      fieldPath: "parts[1].width",
      detail: expect.stringContaining("pictures.Job"),
    });
    const headers = { "content-type": "application/x-protobuf" };
    const binary = await add(fixture, { headers, body: Buffer.from([0x0a, 9]) });
    expect(binary.json()).toMatchObject({ code: "INVALID_PAYLOAD" });
    const json = { "content-type": "application/json" };
    expect((await add(fixture, { headers: json, body: Buffer.from("{") })).statusCode).toBe(422);
  });

  test("refuses an unsupported or missing media type: 415 with the supported ones", async () => {
    const fixture = await apiFixture();
    for (const type of ["text/plain", "application/x-www-form-urlencoded", "nonsense"]) {
      const answer = await add(fixture, {
        headers: { "content-type": type },
        body: Buffer.from("{}"),
      });
      expect(answer.statusCode).toBe(415);
      expect(answer.json()).toMatchObject({
        detail: expect.stringContaining("application/x-protobuf"),
      });
    }
    const none = await fixture.app.inject({ method: "POST", url: jobs });
    expect(none.statusCode).toBe(415);
  });

  test("refuses a request above the size limits: 413 with the limit", async () => {
    const fixture = await apiFixture();
    const headers = { "content-type": "application/x-protobuf" };
    const large = Buffer.alloc(16 * 1024 * 1024);
    const answer = await add(fixture, { headers, body: large });
    expect(answer.statusCode).toBe(413);
    expect(answer.json()).toMatchObject({ bound: 16 * 1024 * 1024 - 131_072, value: large.length });
    const body = Buffer.alloc(25 * 1024 * 1024);
    const larger = await add(fixture, { headers, body });
    expect(larger.json()).toMatchObject({ code: "PAYLOAD_TOO_LARGE", bound: 24 * 1024 * 1024 });
  });

  test("returns the same job id for the same idempotency key, and 409 for another payload", async () => {
    const fixture = await apiFixture();
    const headers = { "idempotency-key": "k" };
    const id = await added(fixture, { headers });
    expect((await add(fixture, { headers })).json()).toEqual({ id, state: "ready" });
    const other = await add(fixture, { headers, body: { url: "b" } });
    expect(other.statusCode).toBe(409);
    expect(other.json()).toMatchObject({ code: "IDEMPOTENCY_CONFLICT" });
  });

  test("returns 200 and the job for a finished job's key, and suggests redrive if dead", async () => {
    const fixture = await apiFixture();
    for (const key of ["done", "cancelled", "dead"]) {
      const id = await added(fixture, { headers: { "idempotency-key": key } });
      if (key === "done") await workOnce(fixture);
      if (key === "cancelled") await fixture.node.work.cancel(id);
      if (key === "dead") await rejectOnce(fixture);
      const again = await add(fixture, { headers: { "idempotency-key": key } });
      expect(again.statusCode).toBe(200);
      expect(again.json()).toMatchObject({ state: key, outcome: { run: 1 } });
      expect(again.json<{ redrive?: string }>().redrive).toBe(
        key === "dead" ? `/v1/jobs/${id}/redrive` : undefined,
      );
      expect(again.headers).not.toHaveProperty("preference-applied");
    }
  });

  test("returns 429 for a full queue, with the limit and Retry-After", async () => {
    const fixture = await apiFixture();
    fixture.node.configure({ queue: { maxJobs: 1 } });
    await add(fixture);
    const answer = await add(fixture);
    expect(answer.statusCode).toBe(429);
    expect(answer.headers["retry-after"]).toBe("1");
    expect(answer.json()).toMatchObject({ code: "QUEUE_FULL", bound: 1 });
  });

  test("returns 404 for an unknown demand, and 400 for an invalid name", async () => {
    const { app } = await apiFixture();
    const unknown = await app.inject({
      method: "POST",
      url: "/v1/demands/other/jobs",
      payload: {},
    });
    expect(unknown.json()).toMatchObject({ status: 404, code: "UNKNOWN_DEMAND" });
    for (const name of ["Pictures", "-a", "a-", "a".repeat(64), "a_b", "a%2fb"]) {
      const url = `/v1/demands/${name}/jobs`;
      const answer = await app.inject({ method: "POST", url, payload: {} });
      expect(answer.json()).toMatchObject({ code: "INVALID_ARGUMENT", fieldPath: "path.demand" });
    }
  });
});

describe("Prefer: wait", () => {
  test("returns 200 with the job once there is an outcome", async () => {
    const fixture = await apiFixture();
    const answer = add(fixture, { headers: { prefer: "respond-async, wait=10" } });
    await workOnce(fixture);
    const { statusCode, headers, ...rest } = await answer;
    expect(statusCode).toBe(200);
    expect(headers["preference-applied"]).toBe("wait=10");
    expect(JSON.parse(rest.body)).toMatchObject({
      id: expect.any(String),
      demand: "pictures",
      state: "done",
      attempts: { acquired: 1, failed: 0 },
      createdAt: "2026-11-21T00:00:00.000Z",
      worker: "test",
      outcome: { run: 1, result: { image: "AAE=" } },
    });
  });

  test("returns 202 if the wait times out first", async () => {
    const answer = await add(await apiFixture(), { headers: { prefer: "wait=0" } });
    expect(answer.statusCode).toBe(202);
  });

  test("returns the bare result to a client that prefers protobuf", async () => {
    const fixture = await apiFixture();
    const accept = "application/x-protobuf, application/json;q=0.5";
    const answer = add(fixture, { headers: { prefer: "wait=10", accept } });
    await workOnce(fixture);
    const { headers, rawPayload } = await answer;
    expect(headers["content-type"]).toBe("application/x-protobuf");
    const [job] = (await fixture.app.inject(jobs)).json().jobs;
    expect(headers["spillway-job-id"]).toBe(job.id);
    expect(headers["spillway-state"]).toBe("done");
    expect(rawPayload).toEqual(Buffer.from([0x0a, 2, 0, 1]));
  });
});

describe("GET jobs", () => {
  test("returns the job in its current state", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture, { headers: { "spillway-priority": "7" } });
    const answer = await fixture.app.inject(`/v1/jobs/${id}`);
    expect(answer.json()).toMatchObject({ id, state: "ready", priority: 7 });
    expect(answer.json()).not.toHaveProperty("outcome");
  });

  test("waits for the outcome, in seconds or as a duration", async () => {
    const fixture = await apiFixture();
    for (const wait of ["10", "10s", "0.5", "500ms"]) {
      const id = await added(fixture);
      const lookups = vi.spyOn(fixture.node.work, "call").mockClear();
      const answer = fixture.app.inject(`/v1/jobs/${id}?wait=${wait}`).then((it) => it.json());
      await eventually(() => lookups.mock.calls.length === 1, { intervalMs: 1 });
      await workOnce(fixture);
      expect(await answer).toMatchObject({ state: "done" });
    }
  });

  test("returns the unfinished job when the wait times out", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture);
    expect((await fixture.app.inject(`/v1/jobs/${id}?wait=0`)).json()).toMatchObject({
      state: "ready",
    });
  });

  test.each([
    ["/v1/jobs/none", 404, "UNKNOWN_JOB"],
    ["/v1/jobs/t1?wait=301", 400, "INVALID_ARGUMENT"],
    ["/v1/jobs/t1?wait=-1", 400, "INVALID_ARGUMENT"],
    ["/v1/jobs/t1?wat=1", 400, "INVALID_ARGUMENT"],
    ["/v1/jobs/a.b", 400, "INVALID_ARGUMENT"],
    [`/v1/jobs/${"a".repeat(513)}`, 400, "INVALID_ARGUMENT"],
  ])("%s returns %i %s", async (url, status, code) => {
    const { app } = await apiFixture();
    expect((await app.inject(url)).json()).toMatchObject({ status, code });
  });

  test("returns 410 for a job that was added before the node restarted", async () => {
    const id = await picturesNode().add();
    const { app } = await apiFixture();
    const problem = (await app.inject(`/v1/jobs/${id}`)).json();
    expect(problem).toMatchObject({ status: 410, code: "QUEUE_LOST" });
  });

  test("returns 503 while the queue is away, with Retry-After rounded up to seconds", async () => {
    const { app, node } = await apiFixture();
    const refusal = { code: "QUEUE_AWAY", detail: "Away.", retryAfterMs: 2_500 } as const;
    vi.spyOn(node.work, "call").mockResolvedValue({ ok: false, refusal });
    const answer = await app.inject(`/v1/jobs/${await node.add()}`);
    expect(answer.json()).toMatchObject({ status: 503, code: "QUEUE_AWAY" });
    expect(answer.headers["retry-after"]).toBe("3");
  });

  test("shows the application's error, with details as JSON or as a plain string", async () => {
    const fixture = await apiFixture();
    const errors = [];
    for (const details of ['{"a":1}', "not json", ""]) {
      const id = await added(fixture);
      await rejectOnce(fixture, details);
      errors.push((await fixture.app.inject(`/v1/jobs/${id}`)).json().outcome.error);
    }
    expect(errors.map(({ details }) => details)).toEqual([{ a: 1 }, "not json", undefined]);
    expect(errors[0]).toMatchObject({ code: "BAD", message: "bad", retryable: false });
  });
});

describe("DELETE jobs", () => {
  test("cancels the job, and is idempotent", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture);
    for (let call = 0; call < 2; call++) {
      const answer = await fixture.app.inject({ method: "DELETE", url: `/v1/jobs/${id}` });
      expect(answer.json()).toMatchObject({
        state: "cancelled",
        outcome: { system: { code: "CANCELLED" } },
      });
    }
  });

  test("refuses a job that already has another outcome: 409", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture);
    await workOnce(fixture);
    const answer = await fixture.app.inject({ method: "DELETE", url: `/v1/jobs/${id}` });
    expect(answer.json()).toMatchObject({ status: 409, code: "ALREADY_ENDED" });
  });
});

describe("a bulk add", () => {
  const url = `${jobs}/bulk`;

  test("returns one entry for each job, in order: an id or a problem", async () => {
    const fixture = await apiFixture();
    const options = watchOptions(fixture);
    const payload = {
      jobs: [
        { request: { url: "a" }, options: { priority: 9, delay: "1s" } },
        { request: { width: "wide" } },
        { request: {}, options: { deadline: "x" } },
        { request: { url: "b" } },
      ],
    };
    const answer = await fixture.app.inject({ method: "POST", url, payload });
    expect(answer.statusCode).toBe(200);
    expect(answer.json().jobs).toMatchObject([
      { id: expect.any(String), state: "delayed" },
      { problem: { code: "INVALID_PAYLOAD", fieldPath: "jobs[1].request.width" } },
      { problem: { code: "INVALID_ARGUMENT", fieldPath: "jobs[2].options.deadline" } },
      { id: expect.any(String), state: "ready" },
    ]);
    expect(options()).toEqual([{ priority: 9, delayMs: 1_000 }, {}]);
  });

  test.each([
    [{}, "jobs"],
    [{ jobs: [] }, "jobs"],
    [{ jobs: {} }, "jobs"],

    [{ jobs: [{}] }, "jobs[0].request"],
    [{ jobs: [{ request: {}, options: { priority: 11 } }] }, "jobs[0].options.priority"],
    [{ jobs: [{ request: {}, options: { prio: 1 } }] }, "jobs[0].options.prio"],
    [{ jobs: [{ request: {}, extra: 1 }] }, "jobs[0].extra"],
    [{ jobs: [{ request: {} }], more: 1 }, "more"],
  ])("refuses %j as a whole, naming the field", async (payload, fieldPath) => {
    const { app } = await apiFixture();
    const answer = await app.inject({ method: "POST", url, payload });
    expect(answer.json()).toMatchObject({ status: 400, code: "INVALID_ARGUMENT", fieldPath });
  });

  test("refuses more than 1,000 jobs", async () => {
    const { app } = await apiFixture();
    const payload = { jobs: Array.from({ length: 1_001 }, () => ({ request: {} })) };
    const answer = await app.inject({ method: "POST", url, payload });
    expect(answer.json()).toMatchObject({ status: 400, fieldPath: "jobs", bound: 1_000 });
  });

  test("refuses a value nested beyond the limit without parsing it", async () => {
    const { app } = await apiFixture();
    const payload = `{"jobs":[{"request":${'{"parts":['.repeat(60_000)}`;
    const headers = { "content-type": "application/json" };
    const answer = await app.inject({ method: "POST", url, headers, payload });
    expect(answer.json()).toMatchObject({ status: 400, detail: expect.stringContaining("nested") });
  });
});

test("a large integer keeps all its digits from the add to the result", async () => {
  const { app } = await apiFixture();
  const id = "1234567890123456789";
  const post = async (url: string, payload: string) => {
    const headers = { "content-type": "application/json" };
    return app.inject({ method: "POST", url, headers, payload });
  };
  await post(jobs, `{"order":${id}}`);
  await post(`${jobs}/bulk`, `{"jobs":[{"request":{"order":${id}}}]}`);
  const pulled = await post("/v1/capabilities/resizer/pull", '{"max":2}');
  const leases: { id: string; lease: string; request: unknown }[] = pulled.json().jobs;
  expect(leases.map(({ request }) => request)).toEqual([{ order: id }, { order: id }]);
  await post(`/v1/leases/${leases[0]?.lease ?? ""}/complete`, `{"order":${id}}`);
  expect((await app.inject(`/v1/jobs/${leases[0]?.id}`)).json().outcome.result).toEqual({
    order: id,
  });
  await post(`/v1/leases/${leases[1]?.lease ?? ""}/reject`, `{"error":{"details":{"id":${id}}}}`);
  expect((await app.inject(`/v1/jobs/${leases[1]?.id}`)).body).toContain(`"details":{"id":${id}}`);
});

test("with overflow wait, an add returns once the queue has capacity", async () => {
  const fixture = await apiFixture();
  fixture.node.configure({ queue: { maxJobs: 1, overflow: "wait" } });
  await add(fixture);
  const adds = vi.spyOn(fixture.node.work, "add");
  let answered = false;
  const second = add(fixture).then((answer) => {
    answered = true;
    return answer;
  });
  await eventually(() => adds.mock.calls.length === 1);
  await fixture.node.elapse(1_000);
  expect(answered).toBe(false);
  await workOnce(fixture);
  expect((await second).statusCode).toBe(202);
});

describe("a dead job", () => {
  test("shows its request, and is redriven at the path that it names", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture, { body: { url: "a", width: 3 } });
    await rejectOnce(fixture);
    const dead = (await fixture.app.inject(`/v1/jobs/${id}`)).json<Record<string, string>>();
    expect(dead).toMatchObject({
      state: "dead",
      request: { url: "a", width: 3 },
      lastAttempts: [{ end: "failed", code: "BAD", worker: "test" }],
    });
    const call = { method: "POST", url: dead["redrive"] ?? "" } as const;
    const redriven = await fixture.app.inject(call);
    expect(redriven.statusCode).toBe(200);
    expect(redriven.json()).toMatchObject({ id, state: "ready" });
    expect(redriven.json()).not.toHaveProperty("request");
    expect((await fixture.app.inject(call)).json()).toMatchObject({ code: "INVALID_ARGUMENT" });
  });

  test("shows its request as base64 when its contract is gone", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture);
    await rejectOnce(fixture);
    vi.spyOn(fixture.node.work, "contractOf").mockReturnValue(undefined);
    const dead = await fixture.app.inject(`/v1/jobs/${id}`);
    expect(dead.json()).toMatchObject({ requestProtobuf: "CgFh" });
  });
});

test("a job with error details nested thousands deep is readable, with them as a string", async () => {
  const fixture = await apiFixture();
  const id = await added(fixture);
  const details = "[".repeat(8_000) + "]".repeat(8_000);
  await rejectOnce(fixture, details);
  const answer = await fixture.app.inject({ url: `/v1/jobs/${id}` });
  expect(answer.json()).toMatchObject({ outcome: { error: { code: "BAD", details } } });
});

describe("kinds and restarts", () => {
  test("an add sets the kind, the attempts and what happens to an existing job", async () => {
    const fixture = await apiFixture();
    const headers = {
      "spillway-kind": "resize",
      "spillway-max-attempts": "3",
      "spillway-if-exists": "keep",
    };
    const refused = (await add(fixture, { headers })).json();
    expect(refused).toMatchObject({ status: 400, fieldPath: "headers.Spillway-If-Exists" });
    const seen = watchOptions(fixture);
    const id = await added(fixture, { headers: { ...headers, "spillway-unique-key": "a" } });
    const options = { kind: "resize", maxAttempts: 3, uniqueKey: "a" };
    const payload = { jobs: [{ request: {}, options: { ...options, ifExists: "keep" } }] };
    await fixture.app.inject({ method: "POST", url: `${jobs}/bulk`, payload });
    expect(seen()).toMatchObject(Array(2).fill({ ...options, keepExisting: true }));
    expect((await fixture.app.inject(`/v1/jobs/${id}`)).json()).toMatchObject({ kind: "resize" });
  });

  test("a redrive can start the job again", async () => {
    const fixture = await apiFixture();
    const id = await added(fixture);
    await rejectOnce(fixture);
    const payload = { restart: true };
    await fixture.app.inject({ method: "POST", url: `/v1/jobs/${id}/redrive`, payload });
    expect(await fixture.node.take()).toMatchObject({ generation: 1 });
  });
});
