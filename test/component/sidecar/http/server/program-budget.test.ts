/** Clients that ask for large responses and do not read them yet. */
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { apiLimits } from "../../../../../sidecar/http/limits.ts";
import { apiFixture } from "../../api-fixture.ts";
import { eventually } from "../../../../support/eventually.ts";
import { FakeTime } from "../../../../support/fake-time.ts";
import { open, socketCall, type SocketCall } from "../../../../support/socket-client.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const mebibyte = 1024 * 1024;
const message = Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x40]), Buffer.alloc(mebibyte, 97)]);

/** Its time stands still, so nobody is too late. */
async function sidecarWith(budgetBytes: number) {
  const time = new FakeTime();
  const budget = new ByteBudget(budgetBytes);
  const { node, server, app } = await apiFixture({ timers: time, clock: time, budget });
  const socketPath = `${temporaryFolder()}/app.sock`;
  await server.listen(socketPath);
  let requests = 0;
  app.server.on("request", () => (requests += 1));
  /** @returns the path of its job. */
  const addResult = async (result = message): Promise<string> => {
    const id = await node.add();
    await node.settleNext({ kind: "complete", result });
    return `/v1/jobs/${id}`;
  };
  const askWithoutReading = (call: SocketCall) => {
    const { response, abort } = open(socketPath, call);
    onTestFinished(abort);
    return response.then((it) => it.on("error", () => undefined));
  };
  return { node, time, budget, socketPath, addResult, askWithoutReading, requests: () => requests };
}

const json = { "content-type": "application/json" };

/** A call without a path asks for the job that is done. */
type Call = Partial<SocketCall>;

test.each<[string, Call]>([
  ["a job", {}],
  ["a binary result", { headers: { accept: "application/protobuf" } }],
  ["a page", { path: "/v1/demands/pictures/jobs?state=done" }],
  ["a pull", { method: "POST", path: "/v1/capabilities/resizer/pull", headers: json, body: "{}" }],
])("requests for %s wait while responses are unread, and all are served", async (_, call) => {
  const sidecar = await sidecarWith(3 * mebibyte);
  const path = await sidecar.addResult();
  for (let n = 0; n < 8; n++) await sidecar.node.add(message);
  let begun = 0;
  const responses = Array.from({ length: 8 }, () => sidecar.askWithoutReading({ path, ...call }));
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
    node.work.contractOf("demand", "pictures"),
    node.work.contractOf("capability", "resizer"),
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
  test.each<[string, Call]>([
    ["a job", {}],
    ["a page", { path: "/v1/demands/pictures/jobs?state=done" }],
    [
      "a pull",
      { method: "POST", path: "/v1/capabilities/resizer/pull", headers: json, body: "{}" },
    ],
  ])("waits for the budget in %s, and small responses pass it", async (_, call) => {
    const sidecar = await sidecarWith(3 * mebibyte);
    const { budget, node, socketPath } = sidecar;
    const path = await sidecar.addResult(payload);
    for (let n = 0; n < 8; n++) await node.add(payload);
    const small = { path: `/v1/jobs/${await node.add()}` };
    expandJson(sidecar, 2 * mebibyte);
    const upload = budget.open();
    upload.resize(budget.limitBytes);
    const responses = Array.from({ length: 8 }, () => sidecar.askWithoutReading({ path, ...call }));
    await eventually(() => sidecar.requests() === 8);
    expect((await socketCall(socketPath, small)).status).toBe(200);
    expect(budget.usedBytes).toBe(budget.limitBytes);
    upload.close();
    await socketCall(socketPath, small);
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
  const path = await addResult();
  await askWithoutReading({ path });
  const waiting = socketCall(socketPath, { path });
  await time.elapse(apiLimits.responseTimeoutMs);
  expect(JSON.parse((await waiting).text)).toMatchObject({ state: "done" });
});
