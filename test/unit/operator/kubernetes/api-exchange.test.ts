import { expect, test } from "vitest";
import { ApiExchange, maxResponseBytes } from "../../../../operator/kubernetes/api-exchange.ts";

/** What undici hands to a handler, and why it was ended. */
function controller() {
  const reasons: Error[] = [];
  const abort = (reason: Error) => reasons.push(reason);
  return { reasons, abort, aborted: false, paused: false, reason: null, pause() {}, resume() {} };
}

test("a request aborted before it has a connection fails at once and is not sent later", async () => {
  const exchange = new ApiExchange({});
  const reason = new Error("over");
  exchange.abort(reason);
  await expect(exchange.response).rejects.toBe(reason);
  const late = controller();
  exchange.onRequestStart(late);
  expect(late.reasons).toEqual([reason]);
});

test("a write that is no longer allowed is aborted with WRITE_REFUSED before it is sent", () => {
  const guarded = controller();
  new ApiExchange({ mayWrite: () => false }).onRequestStart(guarded);
  expect(guarded.reasons).toMatchObject([{ code: "WRITE_REFUSED", unsent: true }]);
});

test("a response is read intact after a 1xx response and with characters split across chunks", async () => {
  const exchange = new ApiExchange({});
  const at = controller();
  exchange.onRequestStart(at);
  exchange.onResponseStart(at, 103, {});
  exchange.onResponseStart(at, 429, { "retry-after": ["7", "8"] });
  const bytes = Buffer.from("größer");
  for (const byte of bytes) exchange.onResponseData(at, Buffer.from([byte]));
  exchange.onResponseEnd();
  expect(await exchange.response).toEqual({
    status: 429,
    retryAfter: "7",
    ok: false,
    text: "größer",
  });
});

test("a response is parsed once it is complete, and fails if its reader throws", async () => {
  for (const read of [JSON.parse, () => fail()]) {
    const exchange = new ApiExchange({ read });
    const at = controller();
    exchange.onRequestStart(at);
    exchange.onResponseStart(at, 201, {});
    exchange.onResponseData(at, Buffer.from("[7]"));
    exchange.onResponseEnd();
    const answer = exchange.response.catch((error: unknown) => error);
    const expected = read === JSON.parse ? { ok: true, value: [7] } : { message: "unread" };
    expect(await answer).toMatchObject(expected);
  }
});

function fail(): never {
  throw new Error("unread");
}

test("a sink receives the body of a 200 response, but not of an error response", async () => {
  const told: unknown[] = [];
  const sink = { onStatus: (it: number) => told.push(it), onChunk: () => told.push("bytes") };
  for (const status of [200, 500]) {
    const exchange = new ApiExchange({ sink });
    const at = controller();
    exchange.onRequestStart(at);
    exchange.onResponseStart(at, status, {});
    exchange.onResponseData(at, Buffer.from("x"));
    exchange.onResponseEnd();
    expect(await exchange.response).toMatchObject(status === 200 ? { ok: true } : { text: "x" });
  }
  expect(told).toEqual([200, "bytes", 500]);
});

test("a response over the size limit is refused while it arrives", () => {
  const exchange = new ApiExchange({});
  const at = controller();
  exchange.onRequestStart(at);
  exchange.onResponseStart(at, 200, {});
  const half = Buffer.alloc(maxResponseBytes / 2);
  exchange.onResponseData(at, half);
  exchange.onResponseData(at, half);
  expect(() => {
    exchange.onResponseData(at, Buffer.alloc(1));
  }).toThrow(/more than 33554432 bytes; ask for smaller pages/);
});
