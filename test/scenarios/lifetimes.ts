/** Nothing is dropped before its time, and a caller is told if a limit has forced something out. */
import { expect } from "vitest";
import type { Task } from "./rig/driver.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const lifetimes = new Subject("lifetimes");

const parentOf = (tasks: readonly Task[], options = {}): Task => ({
  steps: [{ batch: "send", tasks, options }],
});

lifetimes.scenario(
  "children's outcomes outlast one child's retries, and stay for their time after the parent's",
  {
    needs: ["steps", "clock"],
    spec: { retention: { maxAge: "3s" }, deadLetter: { maxAge: "1s" } },
  },
  async (queue) => {
    const parent = await queue.add(parentOf([{}, { reject }, { failures: 1, retryMs: 8_000 }]));
    const batchId = `1.${parent}.0.send`;
    await queue.result(parent);
    await queue.wait(1_500);
    const { jobs } = await queue.list({ batchId });
    expect(jobs.map(({ state }) => state)).toEqual(["done", "dead", "done"]);
    await queue.until(async () => Object.keys(await queue.counts()).length === 0);
    expect(await refusalOf(queue.list({ batchId }))).toBe("OUTCOME_DROPPED");
    expect(await queue.ids({ batchId, state: "dead" })).toEqual([]);
    await queue.cancelMany({ batchId });
    expect(await refusalOf(queue.list({ batchId }))).toBe("OUTCOME_DROPPED");
  },
);

lifetimes.scenario(
  "a parent whose tenant is paused for eight days still gets its batch",
  { needs: ["steps", "restart", "clock"] },
  async (queue) => {
    const parent = await queue.add(parentOf([{}, {}], { tenant: "other", delayMs: 1_000 }), {
      tenant: "acme",
    });
    const batchId = `1.${parent}.0.send`;
    await queue.reaches(parent, "delayed");
    await queue.tenant("acme").pause();
    await queue.until(async () => (await queue.counts({ batchId })).done === 2);
    await queue.restart(8 * 24 * hourMs);
    await queue.wait(5_000);
    await queue.tenant("acme").resume();
    expect(await queue.result(parent)).toMatchObject({ result: [{ done: 2 }] });
    expect(await queue.ids({ batchId })).toHaveLength(2);
  },
);

lifetimes.scenario(
  "an outcome that the bytes have forced out is never unknown, and its batch never shorter",
  { needs: ["steps", "a full queue"], spec: { retention: { maxBytes: "4Ki" } } },
  async (queue) => {
    const tasks = [{ reject }, ...Array<Task>(4).fill({ result: "x".repeat(1_000) })];
    const parent = await queue.add(parentOf(tasks));
    const batchId = `1.${parent}.0.send`;
    await queue.until(async () => (await queue.lookupBatch(batchId))?.done === 4);
    await queue.until(async () => (await refusalOf(queue.list({ batchId }))) === "OUTCOME_DROPPED");
    const [, first] = queue.events("started").filter((it) => it.batchId === batchId);
    expect(await refusalOf(queue.lookup(first?.id ?? ""))).toBe("OUTCOME_DROPPED");
    expect(await queue.result(first?.id ?? "")).toEqual({ system: "OUTCOME_DROPPED" });
    expect(await queue.ids({ batchId, state: "dead" })).toHaveLength(1);
  },
);

lifetimes.scenario(
  "dead jobs count in their tenant's room, and a redrive needs none",
  { needs: ["a full queue"], spec: { queue: { maxJobs: 9 } } },
  async (queue) => {
    const flood = { tenant: "flood" };
    for (let count = 0; count < 8; count++) await queue.addEnded({ reject }, flood);
    expect(await refusalOf(queue.add({}, flood))).toBe("QUEUE_FULL");
    await queue.add({}, { tenant: "small", delayMs: hourMs });
    expect(await queue.redriveMany(flood)).toMatchObject({ changed: 8 });
    await queue.until(async () => (await queue.counts(flood)).dead === 8);
    await queue.discardMany(flood);
    await queue.addEnded({}, flood);
  },
);

lifetimes.scenario(
  "a unique job that is added again gets a priority that is given, and keeps it otherwise",
  { needs: ["scheduling", "settling"] },
  async (queue) => {
    await queue.pause();
    for (const name of ["a", "b"]) await queue.add({ name });
    await queue.add({ name: "old" }, { uniqueKey: "u", priority: 0 });
    await queue.add({ name: "urgent" }, { uniqueKey: "u", priority: 9 });
    await queue.add({ name: "newest" }, { uniqueKey: "u" });
    await queue.wait(200);
    await queue.resume();
    expect(await queue.firstStarted(3)).toEqual(["newest", "a", "b"]);
  },
);

lifetimes.scenario(
  "the runs of a schedule that is added again have its new priority",
  { needs: ["scheduling", "settling"] },
  async (queue) => {
    const schedule = { uniqueKey: "yearly", cron: "0 9 1 1 *" };
    await queue.pause();
    await queue.add({ name: "old" }, { ...schedule, priority: 0 });
    await queue.add({ name: "run" }, { ...schedule, priority: 9 });
    for (const name of ["a", "b"]) await queue.add({ name });
    await queue.redriveMany({ state: "delayed", isSchedule: true });
    await queue.until(async () => (await queue.counts({ isSchedule: false })).ready === 3);
    await queue.wait(200);
    await queue.resume();
    expect(await queue.firstStarted(3)).toEqual(["run", "a", "b"]);
  },
);
