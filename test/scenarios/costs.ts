/** Rates count costs, a worker can pause the Demand, and an urgent job goes before fairness. */
import { expect } from "vitest";
import type { JobOptions } from "../../clients/typescript/index.ts";
import type { Task } from "./rig/driver.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, Subject } from "./rig/scenario.ts";

export const costs = new Subject("costs");

const spec = { rateLimit: { demand: { perSecond: 1_000 } } };
const onClock = { spec, needs: ["clock"] } as const;

/** Such a tenant gets no further token while a scenario runs. */
const slowRate = { rateLimit: { perSecond: 0.001, burst: 100 } };

function addAll(queue: Queue, count: number, task: Task, options: (at: number) => JobOptions) {
  return Promise.all(Array.from({ length: count }, (_, at) => queue.add(task, options(at))));
}

/** Adds while the Demand is paused, so that the queue knows all jobs at its first grant. */
async function whilePaused(queue: Queue, add: () => Promise<unknown>): Promise<void> {
  await queue.pause();
  await add();
  await queue.wait(1_000);
  await queue.resume();
}

const countOf = (queue: Queue, name: string) => queue.started.filter((it) => it === name).length;

const heldBackBy = async (queue: Queue, tenant: string) =>
  (await queue.tenant(tenant).status()).heldBackBy;

costs.scenario("a large job starts, and the next waits for its debt", onClock, async (queue) => {
  await queue.add({ name: "large" }, { cost: 5_000 });
  await queue.add({ name: "next" });
  await queue.firstStarted(1);
  await queue.wait(4_500);
  expect(queue.started).toEqual(["large"]);
  await queue.wait(1_000);
  expect(queue.started).toEqual(["large", "next"]);
});

costs.scenario("a tenant's rate counts costs, also with fractions", async (queue) => {
  await queue.tenant("a").configure(slowRate);
  await queue.addEnded({}, { tenant: "a", cost: 98.5 });
  expect(await heldBackBy(queue, "a")).toEqual([]);
  await queue.addEnded({}, { tenant: "a", cost: 0.75 });
  expect(await heldBackBy(queue, "a")).toEqual(["tenant.rateLimit"]);
});

costs.scenario(
  "an absurd cost holds the Demand for a minute, and its tenant for the whole debt",
  onClock,
  async (queue) => {
    await queue.tenant("a").configure({ rateLimit: { perSecond: 1_000 } });
    await queue.addEnded({ name: "absurd" }, { tenant: "a", cost: 1e9 });
    await queue.add({ name: "own" }, { tenant: "a" });
    await queue.add({ name: "other" }, { tenant: "b" });
    await queue.wait(59_000);
    expect(queue.started).toEqual(["absurd"]);
    await queue.wait(2_000);
    expect(queue.started).toEqual(["absurd", "other"]);
  },
);

for (const [how, task] of Object.entries<Task>({
  result: {},
  failure: { failures: 1, retryMs: hourMs },
  rejection: { reject: { code: "NO", message: "No.", details: 1 } },
  snooze: { snoozeMs: hourMs },
})) {
  costs.scenario(`the real cost replaces the estimate after a ${how}`, async (queue) => {
    for (const tenant of ["less", "more"]) await queue.tenant(tenant).configure(slowRate);
    await queue.add({ ...task, realCost: 10 }, { tenant: "less", cost: 500 });
    await queue.add({ ...task, realCost: 500 }, { tenant: "more", cost: 10 });
    await queue.addEnded({}, { tenant: "less" });
    await queue.until(async () => (await heldBackBy(queue, "more")).includes("tenant.rateLimit"));
    expect(await heldBackBy(queue, "less")).toEqual([]);
  });
}

costs.scenario(
  "a correction of an absurd estimate leaves the real debt",
  onClock,
  async (queue) => {
    await queue.addEnded({ realCost: 5_000 }, { cost: 1e9 });
    await queue.add({ name: "next" });
    await queue.wait(4_000);
    expect(queue.started).toEqual([]);
    await queue.wait(2_000);
    expect(queue.started).toEqual(["next"]);
  },
);

costs.scenario("a job of cost 0 passes its tenant's backlog", onClock, async (queue) => {
  await addAll(queue, 1_100, { name: "page" }, () => ({ tenant: "a", cost: 50_000 }));
  await queue.wait(1_000);
  await queue.add({ name: "split" }, { tenant: "a", cost: 0 });
  await queue.add({ name: "delayed" }, { tenant: "a", cost: 0, delayMs: 3_000 });
  await queue.add({ name: "keyed" }, { tenant: "a", cost: 0, uniqueKey: "k", delayMs: 5_000 });
  await queue.wait(7_000);
  expect(queue.started).toEqual(["page", "split", "delayed", "keyed"]);
});

costs.scenario(
  "a tenant's limits hold its jobs of cost 0",
  { ...onClock, concurrency: 4 },
  async (queue) => {
    await queue.tenant("a").configure({ maxRunning: 2 });
    for (const cost of [0, 10, 0, 10]) await queue.add({ hang: true }, { tenant: "a", cost });
    await queue.wait(2_000);
    expect(await queue.counts()).toEqual({ running: 2, ready: 2 });
  },
);

costs.scenario("a unique job takes a new cost, and else keeps its own", onClock, async (queue) => {
  await queue.addEnded({}, { cost: 50_000 });
  await queue.add({ name: "waits" }, { uniqueKey: "a", cost: 0, delayMs: 2_000 });
  await queue.add({ name: "waits" }, { uniqueKey: "a", cost: 5 });
  await queue.add({ name: "freed" }, { uniqueKey: "b", cost: 5 });
  await queue.add({ name: "freed" }, { uniqueKey: "b", cost: 0, delayMs: 2_000 });
  await queue.add({ name: "kept" }, { uniqueKey: "b", delayMs: 2_000 });
  await queue.wait(5_000);
  expect(queue.started).toEqual(["kept"]);
});

costs.scenario("the runs of a schedule have its cost", onClock, async (queue) => {
  await queue.add({ pauseDemandMs: hourMs });
  await queue.add({ name: "run" }, { uniqueKey: "k", cron: "* * * * *", cost: 0 });
  await queue.wait(61_000);
  expect(queue.started).toContain("run");
});

costs.scenario("a worker's pause holds all but jobs of cost 0, until a resume", async (queue) => {
  const refused = await queue.add({ name: "refused", pauseDemandMs: hourMs }, { tenant: "a" });
  await queue.until(async () => (await heldBackBy(queue, "b")).includes("demand.pause"));
  await queue.add({ name: "held" }, { tenant: "b" });
  await queue.addEnded({ name: "costless" }, { tenant: "b", cost: 0 });
  expect(queue.started).toEqual(["refused", "costless"]);
  expect(await queue.resume()).toBe(true);
  expect((await queue.firstStarted(4)).slice(2).sort()).toEqual(["held", "refused"]);
  expect(queue.events("started", refused)[1]).toMatchObject({ attempt: 1, pauses: 1 });
});

costs.scenario(
  "after a pause the bucket is empty, and the job has kept its place",
  { needs: ["clock"], spec: { rateLimit: { demand: { perSecond: 1, burst: 5 } } } },
  async (queue) => {
    await queue.wait(10_000);
    await whilePaused(queue, async () => {
      await queue.add({ name: "refused", pauseDemandMs: 20_000 });
      await addAll(queue, 3, { name: "next" }, () => ({}));
    });
    await queue.wait(20_500);
    expect(queue.started).toEqual(["refused"]);
    await queue.wait(1_000);
    expect(queue.started).toEqual(["refused", "refused"]);
  },
);

costs.scenario("a job that pauses the Demand gets no refund", async (queue) => {
  await queue.tenant("a").configure(slowRate);
  await queue.add({ pauseDemandMs: hourMs, realCost: 0 }, { tenant: "a", cost: 500 });
  await queue.until(async () => (await heldBackBy(queue, "a")).includes("demand.pause"));
  expect(await heldBackBy(queue, "a")).toContain("tenant.rateLimit");
});

costs.scenario("a job of cost 0 waits for its own pause", { needs: ["clock"] }, async (queue) => {
  await queue.add({ name: "refused", pauseDemandMs: 5_000 }, { cost: 0 });
  await queue.wait(4_500);
  expect(queue.started).toEqual(["refused"]);
  expect(await queue.firstStarted(2)).toEqual(["refused", "refused"]);
});

costs.scenario(
  "a pause of the Demand, and the place of its job, survive a failover",
  { needs: ["restart"] },
  async (queue) => {
    const id = await queue.add({ name: "refused", hang: true, pauseDemandMs: hourMs });
    await queue.add({ name: "next" });
    await queue.finish(id);
    await queue.wait(100);
    await queue.restart(hourMs - 1_500);
    await queue.wait(500);
    expect(queue.started).toEqual(["refused"]);
    expect(await queue.firstStarted(2)).toEqual(["refused", "refused"]);
  },
);

costs.scenario("tenants get equal costs", { ...onClock, concurrency: 8 }, async (queue) => {
  await whilePaused(queue, async () => {
    await addAll(queue, 60, { name: "small" }, () => ({ tenant: "small", cost: 100 }));
    await addAll(queue, 20, { name: "large" }, () => ({ tenant: "large", cost: 1_000 }));
  });
  await queue.wait(7_500);
  expect(countOf(queue, "large")).toBe(4);
  expect(countOf(queue, "small")).toBeGreaterThan(30);
});

costs.scenario(
  "a tenant whose cheap jobs hang gets only half of the slots",
  { ...onClock, concurrency: 8 },
  async (queue) => {
    await whilePaused(queue, async () => {
      await addAll(queue, 20, { name: "hangs", hang: true }, () => ({ tenant: "a", cost: 10 }));
      await addAll(queue, 60, { name: "works" }, () => ({ tenant: "b", cost: 500 }));
    });
    await queue.wait(12_000);
    expect(countOf(queue, "hangs")).toBe(4);
    expect(countOf(queue, "works")).toBeGreaterThan(20);
  },
);

costs.scenario("urgent jobs pass many tenants, and leave a tenth", onClock, async (queue) => {
  await whilePaused(queue, async () => {
    await addAll(queue, 700, { name: "b" }, (at) => ({ tenant: `b${at}`, cost: 200 }));
    await addAll(queue, 30, { name: "U" }, () => ({ tenant: "u", cost: 200, priority: 10 }));
  });
  await queue.wait(7_000);
  expect(queue.started.slice(0, 22).join("")).toBe("UbUUUUUUUUUbUUUUUUUUUb");
});

costs.scenario("that tenth is one of the cost, and not of the jobs", onClock, async (queue) => {
  await whilePaused(queue, async () => {
    await addAll(queue, 30, { name: "b" }, () => ({ priority: 9, cost: 20 }));
    await addAll(queue, 30, { name: "U" }, () => ({ priority: 10, cost: 540 }));
  });
  await queue.wait(3_000);
  expect(queue.started.slice(0, 12).join("")).toBe("UbbbUbbbUbbb");
});

costs.scenario(
  "urgent jobs that hang leave a tenth of the slots",
  { needs: ["clock", "running jobs"], concurrency: 20 },
  async (queue) => {
    await whilePaused(queue, async () => {
      await addAll(queue, 40, { name: "urgent", hang: true }, () => ({ priority: 10 }));
      await addAll(queue, 200, { name: "other" }, () => ({ tenant: "b" }));
    });
    await queue.wait(5_000);
    expect(countOf(queue, "other")).toBe(200);
    expect(queue.started.slice(0, 100).filter((it) => it === "urgent")).toHaveLength(18);
  },
);

for (const [priority, first] of [
  [10, "child"],
  [9, "sibling"],
] as const) {
  costs.scenario(
    `the children of priority ${priority} ${priority === 10 ? "inherit" : "do not inherit"} it`,
    { needs: ["steps", "settling"] },
    async (queue) => {
      await queue.tenant("c").pause();
      const batchOf = (name: string, options: JobOptions) => [
        { batch: name, tasks: [{ name }], options: { ...options, tenant: "c" } },
      ];
      const all = [batchOf("sibling", { priority: 5 }), batchOf("child", {})];
      await queue.add({ steps: [{ all }] }, { priority });
      await queue.until(async () => (await queue.counts({ tenant: "c" })).ready === 2);
      await queue.wait(500);
      await queue.tenant("c").resume();
      expect(await queue.firstStarted(1)).toEqual([first]);
    },
  );
}

costs.scenario(
  "SQL takes costs, and no row gets a priority that a sidecar of schema 2 would not scan",
  { needs: ["sql"] },
  async (queue) => {
    await queue.add({ pauseDemandMs: hourMs }, { tenant: "x" });
    await queue.until(async () => (await heldBackBy(queue, "x")).includes("demand.pause"));
    await queue.addInSql({ name: "urgent" }, { priority: 10, cost: 2.5 });
    await queue.result(await queue.addInSql({ name: "costless" }, { priority: 10, cost: 0 }));
    expect(queue.started).toEqual(["costless"]);
    expect(await queue.sql("select max(priority) from spillway.jobs")).toEqual([{ max: 9 }]);
    const refused = queue.sql("select spillway.add($1, '{}', cost => 'NaN')", queue.name);
    await expect(refused).rejects.toThrow("cost is NaN. It must be a number from 0 to 1000000000.");
  },
);

costs.scenario(
  "a real cost out of range fails the attempt",
  { needs: ["steps", "running jobs"] },
  async (queue) => {
    const id = await queue.add({ realCost: -1 }, { maxAttempts: 1 });
    const message = expect.stringMatching(/cost.*-1.*0 to 1000000000|0 to 1000000000.*-1/);
    expect(await queue.result(id)).toMatchObject({ error: { message } });
  },
);
