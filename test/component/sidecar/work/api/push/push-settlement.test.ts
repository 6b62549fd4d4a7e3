import { describe, expect, test } from "vitest";
import type { FinishedResponse } from "../../../../../../sidecar/work/api/push/push-settlement.ts";
import { settlementOfResponse } from "../../../../../../sidecar/work/api/push/push-settlement.ts";
import { picturesNode } from "../../../api-fixture.ts";

const node = picturesNode();
const contract = node.work.contractOf("capability", "resizer");
if (contract === undefined) throw new Error("no contract");
const codec = contract.response;
const nowEpochMs = Date.UTC(2026, 10, 21, 12, 0, 0);

interface Answered {
  readonly status: number;
  readonly contentType?: string;
  readonly retryAfter?: string;
  readonly pauseTenant?: string;
  readonly pauseDemand?: string;
  readonly cost?: string;
  readonly body?: string | Uint8Array;
}

function verbOf({ status, contentType = "", retryAfter, body = "", ...headers }: Answered) {
  const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
  return settlementOfResponse(
    { kind: "answered", status, contentType, retryAfter, ...headers, body: bytes },
    codec,
    nowEpochMs,
  );
}

describe("a 2xx response", () => {
  test.each([
    [200, "application/json", '{"width":5}'],
    [201, "application/json; charset=utf-8", '{"width":5}'],
    [200, "application/x-protobuf", new Uint8Array([0x10, 5])],
  ])("completes the job: %i with %s", (status, contentType, body) => {
    expect(verbOf({ status, contentType, body })).toEqual({
      kind: "complete",
      result: new Uint8Array([0x10, 5]),
    });
  });

  test("is the empty message if it is 204 or has an empty body of any type", () => {
    const complete = { kind: "complete", result: new Uint8Array() };
    expect(verbOf({ status: 204 })).toEqual(complete);
    expect(verbOf({ status: 200, contentType: "text/html" })).toEqual(complete);
  });

  test.each([
    ["application/json", '{"width":"wide"}', "INVALID_PAYLOAD"],
    ["application/json", "{", "INVALID_PAYLOAD"],
    ["application/x-protobuf", "\u0001\u0002", "INVALID_PAYLOAD"],
    ["text/html", "<p>", "UNSUPPORTED_MEDIA_TYPE"],
  ])("is a rejection if its %s body is not a valid response message", (contentType, body, code) => {
    expect(verbOf({ status: 200, contentType, body })).toMatchObject({
      kind: "reject",
      error: { code, retryable: false },
    });
  });
});

describe("the error for a refused result", () => {
  test.each([
    ["application/json", "Ann 4111 1111 1111 1111"],
    ["application/json", '"Ann 4111 1111 1111 1111"'],
    ["application/json", '{"width":"Ann 4111"}'],
    ["application/json", '["Ann 4111"]'],
    ["application/x-protobuf", "Ann 4111 1111 1111 1111"],
  ])("does not quote the result: %s %s", (contentType, body) => {
    const verb = verbOf({ status: 200, contentType, body });
    const message = verb.kind === "reject" ? verb.error.message : "";
    expect(message).toMatch(/^No valid .*\.$/);
    expect(message).not.toMatch(/Ann|4111/);
  });
});

describe("other statuses", () => {
  test.each([400, 401, 404, 409, 413, 422, 301, 304])("%i rejects the job", (status) => {
    expect(verbOf({ status })).toMatchObject({
      kind: "reject",
      error: { code: `HTTP_${String(status)}`, retryable: false },
    });
  });

  test.each([408, 425, 429, 500, 502, 503, 504, 599])(
    "%i fails the attempt, to be retried",
    (status) => {
      expect(verbOf({ status })).toMatchObject({ kind: "fail", error: { retryable: true } });
    },
  );

  test.each([
    ["7", 7_000],
    ["0", 0],
    ["Sat, 21 Nov 2026 12:00:30 GMT", 30_000],
    ["Sat, 21 Nov 2026 11:00:00 GMT", 0],
    ["999999999", 24 * 3_600_000],
  ])("Retry-After %s delays by %i ms", (retryAfter, delayMs) => {
    expect(verbOf({ status: 503, retryAfter })).toMatchObject({ kind: "fail", delayMs });
  });

  test.each(["soon", "", "-5", "1.5"])("an invalid Retry-After %j is ignored", (retryAfter) => {
    expect(verbOf({ status: 503, retryAfter })).not.toHaveProperty("delayMs");
  });

  test("without Retry-After the backoff sets the delay, and a reject has no delay", () => {
    expect(verbOf({ status: 503 })).not.toHaveProperty("delayMs");
    expect(verbOf({ status: 400, retryAfter: "5" })).not.toHaveProperty("delayMs");
  });
});

describe("the error that the producer sees", () => {
  const json = "application/json";
  const unsaid = expect.stringContaining("400") as string;
  test.each([
    [json, '{"code":"BAD","message":"bad","details":{"a":1}}', ["BAD", "bad", '{"a":1}']],
    [json, '{"error":{"code":"BAD","message":"bad"}}', ["BAD", "bad", ""]],
    ["application/problem+json", '{"title":"Bad","detail":"bad"}', ["HTTP_400", "bad", ""]],
    ["text/plain; charset=utf-8", "bad", ["HTTP_400", "bad", ""]],
    ["text/html", "<p>bad", ["HTTP_400", unsaid, ""]],
    [json, "not json", ["HTTP_400", unsaid, ""]],
    [json, '"text"', ["HTTP_400", unsaid, ""]],
    [json, '{"code":5,"message":null}', ["HTTP_400", unsaid, ""]],
  ])("is derived from the response %s %s", (contentType, body, [code, message, details]) => {
    expect(verbOf({ status: 400, contentType, body })).toEqual({
      kind: "reject",
      error: { code, message, details, retryable: false },
    });
  });

  test("is truncated to its limits", () => {
    const body = JSON.stringify({
      code: "c".repeat(100),
      message: "m".repeat(5_000),
      details: "d".repeat(20_000),
    });
    const verb = verbOf({ status: 400, contentType: json, body });
    expect(verb.kind === "reject" && verb.error.code).toHaveLength(64);
    expect(verb.kind === "reject" && verb.error.message).toHaveLength(4_096);
    expect(verb.kind === "reject" && verb.error.message).toMatch(/m \(.*20002.* 16384.*\)$/);
    expect(verb.kind === "reject" && verb.error.details).toBe("");
  });
});

test.each([
  [{ kind: "refused", reason: "ECONNREFUSED" }, { kind: "release" }],
  [
    { kind: "lost", reason: "reset" },
    { kind: "fail", error: { code: "CONNECTION_LOST", retryable: true } },
  ],
  [
    { kind: "tooLarge", status: 200 },
    { kind: "reject", error: { code: "PAYLOAD_TOO_LARGE" } },
  ],
] as readonly (readonly [FinishedResponse, object])[])("%j becomes %j", (answer, verb) => {
  expect(settlementOfResponse(answer, codec, nowEpochMs)).toMatchObject(verb);
});

test("error details nested thousands deep are omitted from the error", () => {
  const details = `${"[".repeat(3_000)}${"]".repeat(3_000)}`;
  const body = `{"code":"BAD","details":${details}}`;
  expect(verbOf({ status: 400, contentType: "application/json", body })).toMatchObject({
    kind: "reject",
    error: { code: "HTTP_400", details: "" },
  });
});

test("only a duration in Spillway-Pause-Tenant pauses the tenant, and Retry-After does not", () => {
  expect(verbOf({ status: 429, pauseTenant: "30s" })).toMatchObject({ pauseTenantMs: 30_000 });
  expect(verbOf({ status: 429, pauseTenant: "soon", retryAfter: "5" })).not.toHaveProperty(
    "pauseTenantMs",
  );
});

test("the stack trace in an error response travels with the failure", () => {
  const body = '{"error":{"code":"BUG","stack":"at work"}}';
  expect(verbOf({ status: 500, contentType: "application/json", body })).toMatchObject({
    error: { code: "BUG", stack: "at work" },
  });
});

test("a pause beyond 366 days fails the attempt with its limit, and pauses nobody", () => {
  expect(verbOf({ status: 429, pauseTenant: "8785h" })).toEqual({
    kind: "fail",
    error: expect.objectContaining({ code: "INVALID_ARGUMENT", retryable: true }),
  });
});

test("a response can correct the cost, and pause the Demand", () => {
  expect(verbOf({ status: 200, cost: "2750.5" })).toMatchObject({ kind: "complete", cost: 2750.5 });
  expect(verbOf({ status: 429, pauseDemand: "30s" })).toMatchObject({ pauseDemandMs: 30_000 });
  const tooLong = verbOf({ status: 429, pauseDemand: "169h" });
  expect(tooLong).toMatchObject({ error: { message: expect.stringContaining("7 days") } });
  expect(tooLong).not.toHaveProperty("pauseDemandMs");
});

test.for(["-1", "", "many", "1e10"])("the cost %j is refused with its limit", (cost) => {
  const message = `Spillway-Cost is "${cost}". It must be a number from 0 to 1000000000.`;
  expect(verbOf({ status: 200, cost })).toMatchObject({ kind: "reject", error: { message } });
  const refused = verbOf({ status: 429, cost, pauseDemand: "1s" });
  expect(refused).toMatchObject({ kind: "fail", error: { message }, pauseDemandMs: 1_000 });
});
