import { connect } from "node:net";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, test } from "vitest";
import { WebhookServer } from "../../../../../operator/injection/webhook/index.ts";
import {
  createMetrics,
  realClock,
  realTimers,
  silentLogger,
} from "../../../../../runtime/index.ts";
import { podReview, webhookRig } from "./webhook-rig.ts";

let rig: Awaited<ReturnType<typeof webhookRig>>;

beforeEach(async () => {
  rig = await webhookRig();
});

afterEach(async () => {
  await rig.end();
});

const add = { op: "add", path: "/metadata/labels", value: {} };

test("the response to a pod carries the admission decision", async () => {
  rig.decision.of = ({ namespace, pod }) =>
    namespace === "shop" && "spec" in pod
      ? { type: "allowed", patch: [add] }
      : { type: "refused", message: "not here" };
  const injected = await rig.review();
  expect(injected.status).toBe(200);
  expect(JSON.parse(injected.text).response).toMatchObject({ allowed: true });
  const refused = JSON.parse((await rig.review({ namespace: "bank" })).text).response;
  expect(refused).toMatchObject({ allowed: false, status: { message: "not here" } });
  const exposed = await rig.metrics.expose();
  expect(exposed).toMatch(/webhook_reviews_total\{result="injected"\} 1/);
  expect(exposed).toMatch(/webhook_reviews_total\{result="refused"\} 1/);
});

test("a request that does not create a pod is allowed without a decision", async () => {
  rig.decision.of = () => {
    throw new Error("nobody asked");
  };
  const { text } = await rig.review({ operation: "DELETE" });
  expect(JSON.parse(text).response).toMatchObject({ allowed: true });
});

test("a decision that throws gives a 500, and the next review succeeds", async () => {
  rig.decision.of = () => {
    throw new Error("a fault of this program");
  };
  const { status, text } = await rig.review();
  expect([status, text]).toEqual([500, expect.not.stringContaining("fault")]);
  rig.decision.of = () => ({ type: "allowed", patch: [] });
  expect((await rig.review()).status).toBe(200);
});

test.each([
  ["another path", { path: "/other" }],
  ["another method", { method: "PUT" }],
  ["an invalid path", { path: "//[" }],
])("%s gets a 404", async (_, options) => {
  const { status } = await rig.send("{}", options);
  expect(status).toBe(404);
});

test("a body above the limit gets a 413, and the listener keeps serving", async () => {
  const body = Buffer.alloc(4 * 1_048_576 + 1, " ");
  expect((await rig.send(body)).status).toBe(413);
  expect((await rig.review()).status).toBe(200);
});

test("any body gets a response, and the listener keeps serving", async () => {
  const mutated = fc
    .tuple(fc.nat(), fc.uint8Array({ maxLength: 8 }), fc.nat(40))
    .map(([at, bytes, cut]) => {
      const whole = Buffer.from(JSON.stringify(podReview()));
      const place = at % whole.length;
      return Buffer.concat([whole.subarray(0, place), bytes, whole.subarray(place + cut)]);
    });
  const bodies = fc.oneof(fc.uint8Array({ maxLength: 200 }), mutated);
  await fc.assert(
    fc.property(bodies, async (body) => {
      expect([200, 400]).toContain((await rig.send(body)).status);
    }),
    { numRuns: 200 },
  );
  expect((await rig.review()).status).toBe(200);
});

test("bytes that are not TLS close only their own connection", async () => {
  const socket = connect({ host: "127.0.0.1", port: rig.port });
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.on("error", () => {});
  socket.write("GET / HTTP/1.1\r\n\r\n");
  await closed;
  expect((await rig.review()).status).toBe(200);
});

test("new connections get a new certificate while open ones keep working", async () => {
  const before = await rig.review();
  let failures = 0;
  let done = false;
  const stream = (async () => {
    while (!done) {
      const { status } = await rig.review().catch(() => ({ status: 0 }));
      if (status !== 200) failures += 1;
    }
  })();
  for (let round = 0; round < 5; round++) {
    rig.server.updateCertificate(await rig.certificate());
    const fresh = await rig.send(JSON.stringify(podReview()), { over: rig.freshAgent() });
    expect([fresh.status, fresh.serial === before.serial]).toEqual([200, false]);
  }
  done = true;
  await stream;
  expect(failures).toBe(0);
  // The first connection was never ended.
  expect((await rig.review()).serial).toBe(before.serial);
});

test("a draining server still responds, and closes each connection after its response", async () => {
  expect((await rig.review()).headers["connection"]).toBe("keep-alive");
  const left = rig.server.drain(100);
  const { status, headers } = await rig.review();
  expect([status, headers["connection"]]).toEqual([200, "close"]);
  await left;
  await rig.server.close();
  await expect(rig.review()).rejects.toThrow(/ECONNREFUSED/);
});

test("a port that is in use gives an error that names the option to change", async () => {
  const other = new WebhookServer(
    {
      decide: () => ({ type: "allowed", patch: [] }),
      evictions: () => undefined,
      clock: realClock,
      timers: realTimers,
      log: silentLogger,
      metrics: createMetrics(),
    },
    ["other"],
  );
  await expect(other.listen({ host: "127.0.0.1", port: rig.port })).rejects.toMatchObject({
    code: "LISTEN_FAILED",
    message: expect.stringContaining("--webhook-port"),
  });
});
