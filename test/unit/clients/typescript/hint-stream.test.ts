import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HintStream } from "../../../../clients/typescript/hint-stream.ts";
import { Demand, type JobOptions } from "../../../../clients/typescript/index.ts";
import { Program } from "../../../../clients/typescript/program.ts";
import { type FakeDemandEndpoint, FakeHost } from "./work/fake-work-backend.ts";

const client = { query: async () => ({ rows: [{ id: "row" }] }) };

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers().unstubAllEnvs());

function demandOf(program: Program) {
  const demand = program.run(() => new Demand("mail"));
  const add = async (options?: JobOptions) => {
    expect((await demand.addInTransaction(client, {}, options)).id).toBe("row");
    await vi.advanceTimersByTimeAsync(0);
  };
  return { demand, add };
}

async function afterFirstAdd() {
  const host = new FakeHost();
  const { demand, add } = demandOf(host);
  await add();
  return { host, demand, add, link: host.demandEndpoints[0] as FakeDemandEndpoint };
}

test("each add in a transaction sends a hint, even the first, unless its job must wait", async () => {
  const { add, link } = await afterFirstAdd();
  expect(link.hints).toBe(1);
  await add({ delayMs: 0 });
  await add({ delayMs: 1_000 });
  await add({ runAt: new Date() });
  await add({ cron: "@daily", uniqueKey: "daily" });
  expect(link.hints).toBe(2);
});

test("a flood of adds sends 64 hints, and then none until it is over", async () => {
  const { add, link } = await afterFirstAdd();
  for (let count = 0; count < 300; count++) {
    await add();
    vi.advanceTimersByTime(10);
  }
  expect(link.hints).toBe(64);
  vi.advanceTimersByTime(2_000);
  await add();
  expect(link.hints).toBe(65);
});

test("a lost stream causes no warning, and only a hint opens another, once in a second", async () => {
  const { host, add, link } = await afterFirstAdd();
  link.disconnect();
  await add();
  await vi.advanceTimersByTimeAsync(60_000);
  expect([link.streams, link.hints]).toEqual([1, 1]);
  await add();
  expect([link.streams, link.hints, host.warnings]).toEqual([2, 2, []]);
});

test("the objects of a Demand share a stream, which ends for good with the last of them", async () => {
  const { host, demand, add, link } = await afterFirstAdd();
  const second = demandOf(host);
  await second.add();
  await second.demand.close();
  expect([link.hints, link.closed]).toEqual([2, false]);
  await demand.close();
  await add();
  expect([host.demandEndpoints.length, link.closed, host.isOpen]).toEqual([1, true, false]);
});

test("a program without a sidecar adds, and starts no node for the hint", async () => {
  vi.stubEnv("SPILLWAY_SOCKET", "");
  const embedded = new FakeHost("embedded");
  for (const program of [new Program(), embedded]) await demandOf(program).add();
  expect(embedded.isOpen).toBe(false);
});

test.each([
  ["ends, because its write would keep the process alive", new Promise<void>(() => undefined), 1],
  ["stays once it has been written", Promise.resolve(), 0],
])("a stream whose hint is a second old %s", async (_what, flushed, cancels) => {
  const stream = { send: vi.fn(), flushed: () => flushed, halfClose: vi.fn(), cancel: vi.fn() };
  new HintStream("mail", { open: () => stream, close: async () => undefined }).send();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(stream.cancel).toHaveBeenCalledTimes(cancels);
});
