/** How tenants share the slots of the workers, whatever one of them adds. */
import { expect } from "vitest";
import type { JobOptions } from "../../clients/typescript/index.ts";
import type { Queue } from "./rig/queue.ts";
import { Subject } from "./rig/scenario.ts";

export const slots = new Subject("slots", ["scheduling"]);

const tickMs = 10;

/** Adds jobs that have their tenant's name, and that run until they are finished. */
async function addHanging(queue: Queue, count: number, options: JobOptions & { tenant: string }) {
  const ids: string[] = [];
  while (ids.length < count)
    ids.push(await queue.add({ name: options.tenant, hang: true }, options));
  return ids;
}

/**
 * Resumes the queue, and finishes each job after the number of ticks that its tenant has.
 * @returns the share of the workers' time that a tenant has had.
 */
async function work(queue: Queue, ticks: number, runTicks: Readonly<Record<string, number>>) {
  const used = new Map<string, number>();
  await queue.wait(200);
  await queue.resume();
  await queue.firstStarted(1);
  for (let tick = 0; tick < ticks; tick++) {
    await queue.wait(tickMs);
    for (const { id, name = "" } of queue.events("started")) {
      const ran = used.get(id) ?? 0;
      if (ran === runTicks[name]) continue;
      used.set(id, ran + 1);
      if (ran + 1 === runTicks[name]) await queue.finish(id);
    }
  }
  const sum = (tenant?: string): number =>
    queue
      .events("started")
      .filter(({ name }) => name === (tenant ?? name))
      .reduce((total, { id }) => total + (used.get(id) ?? 0), 0);
  return (tenant: string): number => sum(tenant) / sum();
}

slots.scenario(
  "beside jobs that are 100 times slower, a tenant gets at least 40 % of the workers' time",
  { needs: ["clock"], concurrency: 4 },
  async (queue) => {
    await queue.pause();
    await addHanging(queue, 12, { tenant: "slow" });
    await addHanging(queue, 250, { tenant: "quick" });
    const shareOf = await work(queue, 120, { slow: 100, quick: 1 });
    expect(shareOf("quick")).toBeGreaterThanOrEqual(0.4);
    expect(shareOf("slow")).toBeGreaterThanOrEqual(0.4);
  },
);

slots.scenario(
  "a flood of a higher priority takes at most 60 % of eight slots",
  { needs: ["clock"], concurrency: 8 },
  async (queue) => {
    await queue.pause();
    await addHanging(queue, 50, { tenant: "flood", priority: 9 });
    await addHanging(queue, 30, { tenant: "small" });
    const shareOf = await work(queue, 30, { flood: 5, small: 6 });
    expect(shareOf("flood")).toBeLessThanOrEqual(0.6);
  },
);

slots.scenario(
  "a tenant that hangs in every slot loses the first that becomes free",
  { needs: ["settling"], concurrency: 4 },
  async (queue) => {
    const [first = ""] = await addHanging(queue, 6, { tenant: "flood", priority: 9 });
    await queue.firstStarted(4);
    await addHanging(queue, 1, { tenant: "small" });
    await queue.wait(200);
    await queue.finish(first);
    expect((await queue.firstStarted(5)).at(-1)).toBe("small");
  },
);

slots.scenario(
  "with a percentage, a tenant that hangs leaves slots for the others",
  { concurrency: 8, spec: { maxRunning: { perTenant: "80%" } } },
  async (queue) => {
    await addHanging(queue, 10, { tenant: "flood" });
    await queue.firstStarted(6);
    await queue.addEnded({}, { tenant: "small" });
    expect(queue.started).toHaveLength(6);
  },
);

slots.scenario(
  "weights of 3 and 1 get 75 % and 25 % of the workers' time, although the jobs wait already",
  { needs: ["clock"], concurrency: 8 },
  async (queue) => {
    await queue.pause();
    await addHanging(queue, 80, { tenant: "pro" });
    await addHanging(queue, 40, { tenant: "free" });
    await queue.tenant("pro").configure({ weight: 3 });
    const shareOf = await work(queue, 40, { pro: 4, free: 7 });
    expect(shareOf("pro")).toBeCloseTo(0.75, 1);
  },
);
