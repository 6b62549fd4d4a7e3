/** Clients that ask for large responses and do not read them yet. */
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { apiFixture } from "../../../../support/api-fixture.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import {
  open,
  openStream,
  socketCall,
  type SocketCall,
} from "../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1024 * 1024;
const outcomes = "/v1/demands/pictures/outcomes";
const message = Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x40]), Buffer.alloc(mebibyte, 97)]);

/** Its time stands still, so nobody is too late. */
async function sidecarWith(budgetBytes: number) {
  const [time, budget] = [new FakeTime(), new ByteBudget(budgetBytes)];
  const { node, server, app } = await apiFixture({ timers: time, clock: time, budget });
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  let requests = 0;
  app.server.on("request", () => (requests += 1));
  const addResult = async (result = message): Promise<void> => {
    await node.add("pictures", new Uint8Array(), {});
    const pulled = await node.pull("resizer", { max: 1, waitMs: 0 });
    const lease = pulled.ok ? (pulled.value[0]?.lease ?? "") : "";
    await node.settle(lease, { kind: "complete", result });
  };
  const askWithoutReading = (call: SocketCall) => {
    const { response, abort } = open(socketPath, call);
    onTestFinished(abort);
    return response.then((it) => it.on("error", () => undefined));
  };
  return { node, time, budget, socketPath, addResult, askWithoutReading, requests: () => requests };
}

const json = { "content-type": "application/json" };

test.each<[string, SocketCall]>([
  ["an item", { path: "/v1/items/t1" }],
  ["a binary result", { path: "/v1/items/t1", headers: { accept: "application/protobuf" } }],
  ["a page", { path: "/v1/demands/pictures/items?state=done" }],
  ["a pull", { method: "POST", path: "/v1/capabilities/resizer/pull", headers: json, body: "{}" }],
])("requests for %s wait while responses are unread, and all are served", async (_, call) => {
  const sidecar = await sidecarWith(3 * mebibyte);
  await sidecar.addResult();
  for (let n = 0; n < 8; n++) await sidecar.node.add("pictures", message, {});
  let begun = 0;
  const responses = Array.from({ length: 8 }, () => sidecar.askWithoutReading(call));
  for (const response of responses) void response.then(() => (begun += 1));
  await eventually(() => sidecar.requests() === 8 && begun >= 2);
  expect((await socketCall(sidecar.socketPath, { path: "/v1/demands" })).status).toBe(200);
  expect(begun).toBe(2);
  const bodies = await Promise.all(responses.map(async (it) => text(await it)));
  expect(bodies.filter(({ length }) => length > mebibyte)).toHaveLength(8);
  await eventually(() => sidecar.budget.usedBytes === 0);
});

/** Makes the JSON of every payload as large as long names of fields or enum values can. */
function expandJson({ node }: Awaited<ReturnType<typeof sidecarWith>>, jsonBytes: number): void {
  const value = Buffer.from(JSON.stringify({ url: "a".repeat(jsonBytes) }));
  const contracts = [
    node.contractOf("demand", "pictures"),
    node.contractOf("capability", "resizer"),
  ];
  for (const codec of contracts.flatMap((it) => (it ? [it.request, it.response] : []))) {
    vi.spyOn(codec, "decodeToJson").mockReturnValue({ ok: true, value });
  }
}

describe.each([
  ["a small payload", Buffer.from([0x0a, 1, 97])],
  [
    "a payload of 128 KiB",
    Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 8]), Buffer.alloc(2 ** 17, 97)]),
  ],
])("the large JSON of %s", (_size, payload) => {
  test.each<[string, SocketCall]>([
    ["an item", { path: "/v1/items/t1" }],
    ["a page", { path: "/v1/demands/pictures/items?state=done" }],
    [
      "a pull",
      { method: "POST", path: "/v1/capabilities/resizer/pull", headers: json, body: "{}" },
    ],
    ["a stream", { path: outcomes, headers: { "last-event-id": "0" } }],
  ])("waits for the budget in %s, and small responses pass it", async (_, call) => {
    const sidecar = await sidecarWith(3 * mebibyte);
    const { budget, node, socketPath } = sidecar;
    await sidecar.addResult(payload);
    for (let n = 0; n < 8; n++) await node.add("pictures", payload, {});
    expandJson(sidecar, 2 * mebibyte);
    const upload = budget.open();
    upload.resize(budget.limitBytes);
    const responses = Array.from({ length: 8 }, () => sidecar.askWithoutReading(call));
    await eventually(() => sidecar.requests() === 8);
    expect((await socketCall(socketPath, { path: "/v1/items/t9" })).status).toBe(200);
    expect(budget.usedBytes).toBe(budget.limitBytes);
    upload.close();
    await socketCall(socketPath, { path: "/v1/items/t9" });
    expect(budget.usedBytes).toBeGreaterThan(2 * mebibyte);
    expect(budget.usedBytes).toBeLessThan(5 * mebibyte);
    const readBytes = responses.map(() => 0);
    for (const [n, response] of responses.entries()) {
      void response.then((it) =>
        it.on("data", ({ length }: Buffer) => (readBytes[n] = (readBytes[n] ?? 0) + length)),
      );
    }
    await eventually(
      () => readBytes.every((bytes) => bytes > 2 * mebibyte) && budget.usedBytes === 0,
    );
  });
});

test("a response that is never read blocks others only until its timeout", async () => {
  const { addResult, askWithoutReading, socketPath, time } = await sidecarWith(mebibyte);
  await addResult();
  await askWithoutReading({ path: "/v1/items/t1" });
  const waiting = socketCall(socketPath, { path: "/v1/items/t1" });
  await time.elapse(apiLimits.responseTimeoutMs);
  expect(JSON.parse((await waiting).text)).toMatchObject({ state: "done" });
});

const idsOf = (events: string) => [...events.matchAll(/^id: (.*)$/gm)].map(([, id]) => id);

test("a stream that falls behind takes a quarter of the budget, and misses nothing", async () => {
  const { addResult, askWithoutReading, socketPath, budget } = await sidecarWith(10 * mebibyte);
  const slow = await askWithoutReading({ path: outcomes });
  const fast = await openStream(socketPath, outcomes);
  for (let n = 1; n <= 8; n++) {
    await addResult();
    await eventually(() => fast.events.length === n);
  }
  await eventually(() => budget.usedBytes <= budget.limitBytes / 4);
  let events = "";
  slow.setEncoding("utf8").on("data", (chunk: string) => (events += chunk));
  await eventually(() => idsOf(events).length >= 8);
  expect(idsOf(events)).toEqual(fast.events.map(({ id }) => id));
});

test("the queue is notified of a stream's unread results until they are read or it closes", async () => {
  const { addResult, askWithoutReading, node } = await sidecarWith(4 * mebibyte);
  let unread = 0;
  node.countReader = (_item, change) => void (unread += change);
  const slow = await askWithoutReading({ path: outcomes });
  for (let n = 0; n < 6; n++) await addResult();
  expect(unread).toBe(5);
  slow.resume();
  await eventually(() => unread === 0);
  slow.pause();
  for (let n = 0; n < 3; n++) await addResult();
  slow.destroy();
  await eventually(() => unread === 0);
});

test("a stream closes if outcomes were dropped while it was behind", async () => {
  const { addResult, askWithoutReading, node } = await sidecarWith(4 * mebibyte);
  const slow = await askWithoutReading({ path: outcomes });
  for (let n = 0; n < 4; n++) await addResult();
  vi.spyOn(node, "subscribeOutcomes").mockReturnValue({ ok: true, value: () => undefined });
  expect(idsOf(await text(slow))).toHaveLength(2);
});

test("a client that resumes a stream gets all retained results, even more than the budget", async () => {
  const { addResult, socketPath } = await sidecarWith(4 * mebibyte);
  for (let n = 0; n < 8; n++) await addResult();
  const { events } = await openStream(socketPath, outcomes, { "last-event-id": "0" });
  await eventually(() => events.length === 8);
});
