import { expect, test } from "vitest";
import { collectGarbage } from "../../support/collect-garbage.ts";
import { testApp } from "../../unit/clients/typescript/work/test-app.ts";

test("100,000 sleeps leave a worker's heap level", async () => {
  const { environment, demand, worker } = await testApp();
  let sleeps = 0;
  worker(
    "jobs",
    async (_request, job) => {
      const rows = Array(1_000).fill(await job.step("read", () => 1));
      job.signal.addEventListener("abort", () => (sleeps += rows[0]));
      await Promise.all([job.sleep("long", 86_400_000), job.snooze(1_000)]);
      return rows;
    },
    { concurrency: 100, middleware: (_request, _job, next) => next() },
  );
  await demand("jobs").addMany(Array(1_000).fill(null));
  const after = async (durationMs: number) => {
    await environment.advance(durationMs);
    collectGarbage();
    return { sleeps, heapBytes: process.memoryUsage().heapUsed };
  };
  const warm = await after(20_000);
  const end = await after(100_000);
  expect(end.sleeps - warm.sleeps).toBe(100_000);
  // A single promise for each sleep would be more.
  expect(end.heapBytes - warm.heapBytes).toBeLessThan(2_000_000);
});
