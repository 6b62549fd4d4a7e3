import { expect, test } from "vitest";
import { Upkeep } from "../../../../../sidecar/work/postgres/upkeep.ts";
import { queueOptions } from "../../../../support/engine-options.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

function newUpkeep(time: FakeTime, shared: object, grantCount: () => number | undefined) {
  const database = { shared: { audit: { call: () => Promise.resolve() }, ...shared } };
  const demand = { registration: () => Promise.resolve({ id: 1 }), database };
  return new Upkeep(demand as never, {
    clock: time,
    timers: time,
    random: { next: () => 0.25 },
    options: queueOptions,
    restricted: () => [],
    kinds: () => [],
    merge: () => Promise.resolve(),
    grantCount,
  });
}

test("rows stand still while every count finds free ones and the window grants nothing", async () => {
  const time = new FakeTime();
  const now: { free: number; grantCount?: number } = { free: 5, grantCount: 0 };
  const call = () => Promise.resolve([{ counts: { free: now.free }, tookMs: 0 }]);
  const upkeep = newUpkeep(time, { countWaiting: { call } }, () => now.grantCount);
  const secondsAfter = async (change: Partial<typeof now>, ms: number) => {
    Object.assign(now, change);
    await time.elapse(ms);
    return upkeep.standstillSeconds;
  };
  expect(await secondsAfter({}, 65_000)).toBe(59);
  expect(await secondsAfter({ grantCount: 1 }, 0)).toBeUndefined();
  expect(await secondsAfter({}, 20_000)).toBe(10);
  expect(await secondsAfter({ free: 0 }, 20_000)).toBeUndefined();
  expect(await secondsAfter({ free: 5, grantCount: undefined }, 20_000)).toBeUndefined();
  upkeep.close();
});

test("a sweep that times out is repeated smaller", async () => {
  const time = new FakeTime();
  const sizes: unknown[] = [];
  const call = async ({ max_rows }: { max_rows: number }) => {
    sizes.push(max_rows);
    await new Promise<void>((resolve) => void time.after(120_000, resolve));
    throw new Error("Query read timeout");
  };
  const upkeep = newUpkeep(time, { sweep: { call } }, () => 0);
  await time.elapse(140_000);
  upkeep.close();
  expect(sizes).toEqual([5_000, 1_250]);
});

test("idle Demands count and sweep at the same moments, and a change is counted in a second", async () => {
  const time = new FakeTime();
  const timesMs = new Set<number>();
  const call = async (_: unknown, { share }: { share: number }) => {
    if (share === 0) timesMs.add(time.nowMs());
    return [{ counts: {}, tookMs: 1, value: 0 }];
  };
  const shared = { countEnded: { call }, sweep: { call } };
  const first = newUpkeep(time, shared, () => 0);
  await time.elapse(3_456);
  const second = newUpkeep(time, shared, () => 0);
  await time.elapse(20_000);
  second.changed();
  await time.elapse(3_000);
  for (const it of [first, second]) it.close();
  expect([...timesMs]).toEqual([10_000, 20_000, 25_000]);
});

test("a count that has failed is repeated alone, and not when the others count", async () => {
  const time = new FakeTime();
  const calls: string[] = [];
  const call = async (_: unknown, { share }: { share: number }) => {
    if (calls.push(`${share} at ${time.nowMs()}`) === 2) throw new Error("timeout");
    return [{ counts: {}, tookMs: 1 }];
  };
  const upkeep = newUpkeep(time, { countEnded: { call } }, () => 0);
  await time.elapse(20_000);
  upkeep.close();
  expect(calls).toEqual(["1 at 1000", "0 at 10000", "1 at 17501", "0 at 20000"]);
});
