import { expect, test } from "vitest";
import { Upkeep } from "../../../../../sidecar/work/postgres/upkeep.ts";
import { queueOptions } from "../../../../support/engine-options.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

function newUpkeep(time: FakeTime, query: unknown, grantCount: () => number | undefined) {
  const table = { registration: () => Promise.resolve({ id: 1 }), database: { upkeep: { query } } };
  return new Upkeep(table as never, {
    clock: time,
    timers: time,
    options: queueOptions,
    blockedKeys: () => [],
    kinds: () => [],
    merge: () => Promise.resolve(),
    grantCount,
  });
}

test("rows stand still while every count finds free ones and the window grants nothing", async () => {
  const time = new FakeTime();
  const now: { free: number; grantCount?: number } = { free: 5, grantCount: 0 };
  const query = () => Promise.resolve([{ counts: { free: now.free }, tookMs: 0 }]);
  const upkeep = newUpkeep(time, query, () => now.grantCount);
  const secondsAfter = async (change: Partial<typeof now>, ms: number) => {
    Object.assign(now, change);
    await time.elapse(ms);
    return upkeep.standstillSeconds;
  };
  expect(await secondsAfter({}, 65_000)).toBe(60);
  expect(await secondsAfter({ grantCount: 1 }, 0)).toBeUndefined();
  expect(await secondsAfter({}, 20_000)).toBe(10);
  expect(await secondsAfter({ free: 0 }, 20_000)).toBeUndefined();
  expect(await secondsAfter({ free: 5, grantCount: undefined }, 20_000)).toBeUndefined();
  upkeep.close();
});

test("a sweep that times out is repeated smaller", async () => {
  const time = new FakeTime();
  const sizes: unknown[] = [];
  const query = async (text: string, values: unknown[]) => {
    if (!text.includes("sweep")) return [];
    sizes.push(values.at(-1));
    await new Promise<void>((resolve) => void time.after(120_000, resolve));
    throw new Error("Query read timeout");
  };
  const upkeep = newUpkeep(time, query, () => 0);
  await time.elapse(140_000);
  upkeep.close();
  expect(sizes).toEqual([5_000, 1_250]);
});
