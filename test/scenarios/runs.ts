/** The runs of a schedule that fail, or wait for a paused tenant. */
import { expect } from "vitest";
import type { Task } from "./rig/driver.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";
import {
  addSchedule,
  failing,
  minutely,
  passMinute,
  rare,
  redrive,
  uniqueKey,
  waitingRun,
} from "./rig/schedule-steps.ts";

export const runs = new Subject("runs");

/** Lets a schedule add a run, and waits until that has failed. @returns the run's id. */
async function failRun(queue: Queue, id: string): Promise<string> {
  const before = queue.events("started").length;
  await redrive(queue, id);
  const run = await queue.until(() => queue.events("started")[before]?.id);
  await queue.reaches(run, "delayed");
  return run;
}

runs.scenario(
  "a failing run that the next replaces is dead, and only the newest stays, with a count",
  async (queue) => {
    const id = await addSchedule(queue, failing, rare);
    const ids: string[] = [];
    for (let count = 0; count < 4; count++) ids.push(await failRun(queue, id));
    expect(new Set(ids).size).toBe(4);
    expect(await queue.ids({ state: "dead" })).toEqual([ids[2]]);
    const error = { code: "NOT_YET", details: { earlierDeadRuns: 2 } };
    expect(await queue.result(ids[2] ?? "")).toMatchObject({ error });
    expect(await queue.redriveMany({ state: "dead" })).toMatchObject({ changed: 0, skipped: 1 });
  },
);

runs.scenario("a run that succeeds erases no failure before it", async (queue) => {
  const id = await addSchedule(queue, failing, rare);
  const change = async (task: Task, cron: string) => {
    await queue.add(task, { ...rare, cron });
    await queue.until(async () => (await queue.lookup(id))?.schedule?.cron === cron);
  };
  const first = await failRun(queue, id);
  await change({}, "1 0 29 2 *");
  await redrive(queue, id);
  await queue.until(async () => (await queue.counts()).done === 1);
  expect(await queue.ids({ state: "dead" })).toEqual([first]);
  if (queue.has("restart")) await queue.restart();
  await change(failing, rare.cron);
  const second = await failRun(queue, id);
  await failRun(queue, id);
  expect(await queue.ids({ state: "dead" })).toEqual([second]);
  expect(await queue.result(second)).toMatchObject({ error: { details: { earlierDeadRuns: 1 } } });
});

runs.scenario(
  "a run that fails while the next one waits is dead too",
  { needs: ["running jobs"] },
  async (queue) => {
    const id = await addSchedule(queue, { ...failing, hang: true }, rare);
    await redrive(queue, id);
    const first = await queue.until(() => queue.events("started")[0]?.id);
    await redrive(queue, id);
    await waitingRun(queue);
    await queue.finish(first);
    expect(await queue.result(first)).toMatchObject({ error: { code: "NOT_YET" } });
    await queue.finish(await queue.until(() => queue.events("started")[1]?.id));
  },
);

const stepsAside = { needs: ["steps", "runs that step aside"], concurrency: 4 } as const;
const childOf = (tenant: string, task: Task = {}) => ({
  batch: tenant,
  tasks: [{ name: tenant, ...task }],
  options: { tenant },
});

/** Adds a schedule whose runs serve ann, and wait for bob. @returns its id after three runs. */
async function threeNights(queue: Queue, task: Task = {}): Promise<string> {
  await queue.tenant("bob").pause();
  const id = await addSchedule(queue, { steps: [childOf("ann"), childOf("bob")], ...task }, rare);
  for (let night = 1; night <= 3; night++) {
    await redrive(queue, id);
    await queue.until(async () => (await queue.counts({ tenant: "bob" })).ready === night);
  }
  return id;
}

runs.scenario("a run that waits for a paused tenant steps aside", stepsAside, async (queue) => {
  await threeNights(queue);
  expect(queue.started).toEqual(["ann", "ann", "ann"]);
  if (queue.has("restart")) await queue.restart();
  await queue.tenant("bob").resume();
  await queue.until(async () => (await queue.counts({ uniqueKey })).done === 3);
  expect(queue.started.slice(3)).toEqual(["bob", "bob", "bob"]);
});

runs.scenario(
  "runs that have stepped aside still never run beside another",
  { ...stepsAside, needs: [...stepsAside.needs, "clock"] },
  async (queue) => {
    await queue.tenant("bob").pause();
    const steps = [childOf("bob"), { step: "report", hang: true }] as const;
    const id = await addSchedule(queue, { steps }, rare);
    for (let night = 1; night <= 4; night++) {
      await redrive(queue, id);
      await queue.until(async () => (await queue.counts({ tenant: "bob" })).ready === night);
    }
    await queue.tenant("bob").resume();
    for (let done = 0; done < 4; done++) {
      await queue.wait(61_000);
      expect(queue.events("step")).toHaveLength(done + 1);
      const running = await queue.ids({ uniqueKey, state: "running" });
      expect(running).toHaveLength(1);
      await queue.finish(running[0] ?? "");
    }
  },
);

runs.scenario("a cancel by key ends the runs that stepped aside", stepsAside, async (queue) => {
  await threeNights(queue);
  expect(await queue.cancelMany({ uniqueKey })).toMatchObject({ changed: 4 });
});

runs.scenario(
  "a run does not step aside while a child of another tenant is open",
  { ...stepsAside, needs: [...stepsAside.needs, "clock"] },
  async (queue) => {
    await queue.tenant("bob").pause();
    const steps = [{ all: [[childOf("ann", { snoozeMs: hourMs })], [childOf("bob")]] }];
    const id = await addSchedule(queue, { steps }, rare);
    await redrive(queue, id);
    await queue.firstStarted(1);
    await redrive(queue, id);
    await queue.wait(5_000);
    expect(queue.started).toEqual(["ann"]);
    await queue.tenant("ann").pause();
    await queue.until(async () => (await queue.counts({ tenant: "bob" })).ready === 2);
  },
);

runs.scenario("a run by hand steps aside too", stepsAside, async (queue) => {
  await queue.tenant("bob").pause();
  const task = { steps: [childOf("bob")] };
  const id = await addSchedule(queue, task, rare);
  await queue.add(task, { uniqueKey });
  await queue.until(async () => (await queue.counts({ tenant: "bob" })).ready === 1);
  await redrive(queue, id);
  await queue.until(async () => (await queue.counts({ tenant: "bob" })).ready === 2);
});

runs.scenario(
  "a dead run can be redriven beside an older run, and after that has died too",
  { ...stepsAside, needs: [...stepsAside.needs, "clock"] },
  async (queue) => {
    await queue.tenant("bob").pause();
    const id = await addSchedule(
      queue,
      { steps: [childOf("bob"), { step: "last", reject }] },
      rare,
    );
    await redrive(queue, id);
    await queue.wait(3_000);
    await addSchedule(queue, { reject }, { ...rare, cron: "1 0 29 2 *" });
    await redrive(queue, id);
    const newer = await queue.until(async () => (await queue.ids({ state: "dead" }))[0]);
    await queue.wait(5_000);
    expect(await queue.redriveMany({ ids: [newer] })).toMatchObject({ changed: 1 });
    await queue.until(() => queue.events("started", newer).length === 2);
    await queue.tenant("bob").resume();
    await queue.until(async () => (await queue.counts()).dead === 2);
    expect(await queue.redriveMany({ state: "dead" })).toMatchObject({ changed: 1, skipped: 1 });
    await queue.until(() => queue.events("started", newer).length === 3);
  },
);

runs.scenario(
  "runs that have stepped aside take room like any job",
  { needs: [...stepsAside.needs, "clock", "a full queue"], spec: { queue: { maxJobs: 10 } } },
  async (queue) => {
    await queue.tenant("bob").pause();
    await queue.add({ steps: [childOf("bob")] }, minutely);
    for (let count = 0; count < 12; count++) await passMinute(queue);
    const { ready = 0, delayed = 0, running = 0 } = await queue.counts();
    expect(ready + delayed + running).toBeLessThanOrEqual(10);
    expect((await queue.counts({ tenant: "bob" })).ready).toBeGreaterThan(2);
  },
);
