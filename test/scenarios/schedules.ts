/** Schedules. Those without the feature `clock` get their runs from a redrive. */
import { expect } from "vitest";
import type { JobOptions } from "../../clients/typescript/index.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";
import {
  addSchedule,
  failing,
  inSql,
  isSchedule,
  minuteMs,
  minutely,
  nextMinute,
  onClock,
  onWallClock,
  passMinute,
  rare,
  redrive,
  startedTimes,
  uniqueKey,
  waitingRun,
} from "./rig/schedule-steps.ts";

export const schedules = new Subject("schedules");

for (const add of ["add", "addInSql"] as const) {
  const needs = add === "add" ? [] : (["sql"] as const);

  schedules.scenario(
    `${add}: a schedule keeps its id, and outlives the Demand's deadline`,
    { needs: [...onClock.needs, ...needs], spec: { queue: { deadline: "1s" } } },
    async (queue) => {
      const id = await queue[add]({ name: "run" }, minutely);
      await passMinute(queue);
      await queue.wait(2_000);
      expect(queue.started).toEqual(["run"]);
      expect((await queue.list({ isSchedule })).jobs).toMatchObject([
        { id, state: "delayed", attempts: 0, schedule: { next: nextMinute(queue) } },
      ]);
    },
  );

  schedules.scenario(
    `${add}: a schedule needs a key of its own, and takes no other time or key`,
    { needs },
    async (queue) => {
      for (const options of [
        { cron: rare.cron },
        { uniqueKey, timeZone: "UTC" },
        { ...rare, uniqueKey: "spec.schedules/tidy" },
        { ...rare, delayMs: 1 },
        { ...rare, runAt: new Date(queue.nowEpochMs + hourMs) },
        { ...rare, deadlineMs: hourMs },
        { ...rare, idempotencyKey: "once" },
      ]) {
        const refusal = await refusalOf(queue[add]({}, options));
        expect(refusal, JSON.stringify(options)).toBe("INVALID_ARGUMENT");
      }
      expect(await queue.counts()).toEqual({});
    },
  );

  schedules.scenario(
    `${add}: a tenant's schedules are listed with their rules and next times`,
    { needs },
    async (queue) => {
      const rule = { ...rare, timeZone: "Asia/Tokyo" };
      const id = await queue[add]({}, { ...rule, tenant: "acme" });
      await queue[add]({}, { ...rare, tenant: "other" });
      await queue[add]({}, { tenant: "acme", delayMs: hourMs });
      const list = async () => (await queue.list({ tenant: "acme", isSchedule })).jobs;
      await queue.until(async () => (await list())[0]?.schedule?.next);
      const jobs = await list();
      expect(jobs).toMatchObject([{ id, state: "delayed", schedule: rule }]);
      expect(jobs[0]?.schedule?.next?.toJSON()).toMatch(/-02-28T15:00:00/);
      expect(await queue.counts({ isSchedule: false })).toEqual({ delayed: 1 });
    },
  );
}

schedules.scenario("a batch cannot contain a schedule", { needs: ["steps"] }, async (queue) => {
  const options: JobOptions = rare;
  const id = await queue.add({ steps: [{ batch: "all", tasks: [{}], options }] });
  await queue.reaches(id, "dead");
  expect(await queue.ids()).toEqual([id]);
});

schedules.scenario(
  "the first time follows the add, and the queue adds a run at it",
  { needs: ["clock"] },
  async (queue) => {
    await passMinute(queue);
    await queue.add({}, minutely);
    await queue.wait(1_000);
    expect(startedTimes(queue)).toEqual([]);
    const time = await passMinute(queue);
    expect(startedTimes(queue)).toEqual([time]);
    expect(await queue.counts({ isSchedule })).toEqual({ delayed: 1 });
  },
);

schedules.scenario(
  "a run has the request, the kind, the tenant, the key and the attempts of its schedule",
  async (queue) => {
    const labels = { kind: "pdf", tenant: "acme" };
    const task = { name: "run", failures: 1 };
    await redrive(queue, await addSchedule(queue, task, { ...rare, ...labels, maxAttempts: 1 }));
    await queue.until(async () => (await queue.counts({ uniqueKey, ...labels })).dead === 1);
    expect(queue.events("started")).toMatchObject([{ name: "run", ...labels }]);
    expect(await queue.counts({ isSchedule: false })).toEqual({ dead: 1 });
  },
);

schedules.scenario(
  "a run has the priority of its schedule, and its time as scheduledAt",
  onClock,
  async (queue) => {
    await queue.pause();
    await queue.add({ name: "plain" });
    await queue.add({ name: "run" }, { ...minutely, priority: 9 });
    const time = await passMinute(queue);
    await queue.resume();
    expect(await queue.firstStarted(2)).toEqual(["run", "plain"]);
    expect(startedTimes(queue)[0]).toBe(time);
  },
);

schedules.scenario(
  "a run has the Demand's deadline",
  { ...onClock, spec: { paused: true, queue: { deadline: "1s" } } },
  async (queue) => {
    await queue.add({}, minutely);
    await passMinute(queue);
    expect(await queue.counts()).toEqual({ delayed: 1, ready: 1 });
    await queue.wait(1_000);
    expect(await queue.counts()).toEqual({ delayed: 1, expired: 1 });
  },
);

schedules.scenario(
  "the next primary neither repeats nor skips a time",
  { needs: ["restart", "clock"] },
  async (queue) => {
    await queue.add({}, minutely);
    const first = await passMinute(queue);
    await queue.restart(55_000);
    const second = await passMinute(queue);
    expect(startedTimes(queue)).toEqual([first, second]);
  },
);

schedules.scenario(
  "a schedule and a plain job with its key never replace each other",
  async (queue) => {
    await queue.pause();
    const plain = await queue.add({ name: "plain" }, { uniqueKey });
    const id = await addSchedule(queue, { name: "run" }, rare);
    await queue.resume();
    await queue.result(plain);
    await queue.addEnded({ name: "now" }, { uniqueKey });
    await redrive(queue, id);
    expect(await queue.firstStarted(3)).toEqual(["plain", "now", "run"]);
  },
);

schedules.scenario(
  "runs never overlap, and at most one waits",
  { needs: ["clock", "running jobs"], concurrency: 2 },
  async (queue) => {
    await queue.add({ hang: true }, minutely);
    const first = await passMinute(queue);
    await passMinute(queue);
    const third = await passMinute(queue);
    expect(startedTimes(queue)).toEqual([first]);
    expect(await queue.counts()).toEqual({ delayed: 1, ready: 1, running: 1 });
    await queue.finish(queue.events("started")[0]?.id ?? "");
    await queue.wait(500);
    expect(startedTimes(queue)).toEqual([first, third]);
  },
);

schedules.scenario("a new run waits behind one that has a checkpoint", onClock, async (queue) => {
  await queue.add({ steps: [{ sleep: "rest", durationMs: hourMs }] }, minutely);
  const first = await passMinute(queue);
  await passMinute(queue);
  expect(startedTimes(queue)).toEqual([first]);
  expect(await queue.counts({ isSchedule: false })).toEqual({ delayed: 1, ready: 1 });
});

schedules.scenario("a dead run can be redriven until the next is added", async (queue) => {
  const id = await addSchedule(queue, { reject }, rare);
  await redrive(queue, id);
  const run = await queue.until(async () => (await queue.ids({ state: "dead" }))[0]);
  expect(await queue.redriveMany({ ids: [run] })).toMatchObject({ changed: 1 });
  await queue.until(() => queue.events("started").length === 2);
  await queue.reaches(run, "dead");
  await redrive(queue, id);
  await queue.until(async () => (await queue.counts()).dead === 2);
  expect(await queue.redriveMany({ ids: [run] })).toMatchObject({ changed: 0, skipped: 1 });
});

schedules.scenario(
  "missed times add one run, with the latest of them",
  onWallClock,
  async (queue) => {
    await addSchedule(queue, {}, minutely);
    queue.shiftWallClock(3 * hourMs);
    const time = Date.parse(await passMinute(queue));
    expect(startedTimes(queue)).toEqual([new Date(time + 3 * hourMs).toISOString()]);
  },
);

schedules.scenario(
  "the times without a primary add one run, with the latest of them",
  { needs: ["restart", "clock"] },
  async (queue) => {
    await addSchedule(queue, {}, minutely);
    await queue.restart(3 * hourMs + 10_000);
    await queue.wait(1_000);
    const last = new Date(nextMinute(queue).getTime() - minuteMs);
    expect(startedTimes(queue)).toEqual([last.toISOString()]);
  },
);

schedules.scenario(
  "another add replaces the request and the rule, but not a run that exists",
  async (queue) => {
    await queue.pause();
    const id = await addSchedule(queue, { name: "old" }, rare);
    await redrive(queue, id);
    const run = await waitingRun(queue);
    const rule = { uniqueKey, cron: "30 0 29 2 *", timeZone: "Asia/Tokyo" };
    await queue.add({ name: "new" }, rule);
    await queue.until(async () => (await queue.lookup(id))?.schedule?.cron === rule.cron);
    const { jobs } = await queue.list({ isSchedule });
    expect(jobs).toMatchObject([{ id, schedule: rule }]);
    expect(jobs[0]?.schedule?.next?.toJSON()).toMatch(/-02-28T15:30:00/);
    await queue.resume();
    await queue.result(run);
    await redrive(queue, id);
    expect(await queue.firstStarted(2)).toEqual(["old", "new"]);
  },
);

schedules.scenario("adds with the same rule skip and double no time", onClock, async (queue) => {
  const time = nextMinute(queue);
  while (queue.nowEpochMs < time.getTime() + 1_000) {
    await queue.add({}, minutely);
    await queue.wait(100);
  }
  expect(startedTimes(queue)).toEqual([time.toISOString()]);
});

schedules.scenario("a new rule does not skip a time that has come", onWallClock, async (queue) => {
  const id = await addSchedule(queue, {}, minutely);
  const time = nextMinute(queue);
  // The time has come, but the delay has not ended.
  queue.shiftWallClock(10_000);
  await queue.add({}, rare);
  await passMinute(queue);
  expect(startedTimes(queue)).toEqual([time.toISOString()]);
  expect((await queue.lookup(id))?.schedule?.next?.toJSON()).toMatch(/-02-29T00:00:00/);
});

schedules.scenario("a redrive adds a run now, and the schedule goes on", async (queue) => {
  const id = await addSchedule(queue, { name: "run" }, rare);
  const before = (await queue.lookup(id))?.schedule;
  const ofRetries = await queue.redriveMany({ state: "delayed" });
  expect(ofRetries).toMatchObject({ changed: 0 });
  await redrive(queue, id);
  await queue.until(async () => (await queue.counts()).done === 1);
  expect(queue.started).toEqual(["run"]);
  expect(await queue.lookup(id)).toMatchObject({ state: "delayed", schedule: before });
});

schedules.scenario("a cancel by id ends only that run or that schedule", async (queue) => {
  await queue.pause();
  const id = await addSchedule(queue, {}, rare);
  await redrive(queue, id);
  expect(await queue.cancel(await waitingRun(queue))).toBe(true);
  await redrive(queue, id);
  const run = await waitingRun(queue);
  expect(await queue.cancel(id)).toBe(true);
  await queue.resume();
  expect(await queue.result(run)).toEqual({ result: null });
  expect(await queue.counts()).toEqual({ done: 1, cancelled: 2 });
});

schedules.scenario("a cancel by unique key ends a schedule and its run", async (queue) => {
  await queue.pause();
  await redrive(queue, await addSchedule(queue, {}, rare));
  await waitingRun(queue);
  expect(await queue.cancelMany({ uniqueKey })).toMatchObject({ changed: 2 });
  expect(await queue.counts()).toEqual({ cancelled: 2 });
});

schedules.scenario("a cancelled schedule adds no run", onClock, async (queue) => {
  await queue.cancel(await queue.add({}, minutely));
  await passMinute(queue);
  expect(await queue.counts()).toEqual({ cancelled: 1 });
});

schedules.scenario("other bulk cancels skip schedules, unless they name them", async (queue) => {
  const labels = { kind: "pdf", tenant: "acme" };
  await addSchedule(queue, {}, { ...rare, ...labels });
  for (const filter of [{ all: true }, { state: "delayed" } as const, labels]) {
    await queue.add({}, { ...labels, delayMs: hourMs });
    expect(await queue.cancelMany(filter)).toMatchObject({ changed: 1 });
  }
  await queue.add({}, { ...labels, delayMs: hourMs });
  expect(await queue.cancelMany({ ...labels, isSchedule })).toMatchObject({ changed: 1 });
  expect(await queue.counts({ isSchedule })).toEqual({});
});

const invalidRules = [{ cron: "61 * * * *" }, { cron: "0 0 30 2 *" }, { timeZone: "Mars/Base" }];

schedules.scenario(
  "a sidecar refuses an invalid expression or zone, and the schedule stays",
  async (queue) => {
    const id = await addSchedule(queue, {}, rare);
    for (const rule of invalidRules) {
      expect(await refusalOf(queue.add({}, { ...rare, ...rule }))).toBe("INVALID_ARGUMENT");
    }
    expect((await queue.list()).jobs).toMatchObject([{ id, state: "delayed", schedule: rare }]);
  },
);

schedules.scenario(
  "from SQL only an invalid add is dead, and the schedule of its key goes on",
  inSql,
  async (queue) => {
    await queue.reaches(await queue.addInSql({}, { ...minutely, cron: "never" }), "dead");
    const id = await addSchedule(queue, { name: "run" }, minutely);
    for (const rule of invalidRules) {
      const typo = await queue.addInSql({ name: "typo" }, { ...minutely, ...rule });
      expect(await queue.result(typo)).toEqual({ system: "INVALID_PAYLOAD" });
      expect(await queue.lookup(typo)).toMatchObject({ state: "dead", schedule: rule });
      expect(await queue.lookup(id)).toMatchObject({ state: "delayed" });
    }
    await passMinute(queue);
    expect(queue.started).toEqual(["run"]);
  },
);

schedules.scenario("SQL takes an expression with tabs too", inSql, async (queue) => {
  const cron = rare.cron.replaceAll(" ", "\t");
  await queue.reaches(await queue.addInSql({}, { ...rare, cron }), "delayed");
});

schedules.scenario("the fields of an expression may be separated by tabs", async (queue) => {
  const id = await addSchedule(queue, {}, { ...rare, cron: rare.cron.replaceAll(" ", "\t") });
  expect(await queue.lookup(id)).toMatchObject({ state: "delayed" });
});

schedules.scenario(
  "stored schedules beyond the limit go on after a dead run",
  { ...onClock, spec: { queue: { maxJobs: 100 } } },
  async (queue) => {
    const id = await addSchedule(queue, { name: "run", reject }, rare);
    for (let count = 0; count < 5; count++) await queue.add({}, { ...rare, uniqueKey: `${count}` });
    queue.apply({ queue: { maxJobs: 10 } });
    for (let dead = 1; dead <= 2; dead++) {
      await redrive(queue, id);
      await queue.until(async () => (await queue.counts()).dead === dead);
    }
  },
);

schedules.scenario(
  "many schedules that are due at once add all their runs soon, but not in one go",
  { needs: ["clock", "scheduling"], concurrency: 50 },
  async (queue) => {
    await passMinute(queue);
    const tenants = Array.from({ length: 700 }, (_, at) => `tenant-${at}`);
    await Promise.all(tenants.map((tenant) => queue.add({ hang: true }, { ...minutely, tenant })));
    const time = nextMinute(queue);
    await queue.wait(time.getTime() - queue.nowEpochMs + 20);
    if (!queue.has("sql"))
      expect((await queue.counts({ isSchedule: false })).ready).toBeLessThan(200);
    await queue.until(async () => (await queue.counts({ isSchedule: false })).ready === 650);
    expect(queue.nowEpochMs - time.getTime()).toBeLessThan(2_000);
  },
);

const ambiguousRules = [
  { cron: "0 0 */2 2 1" },
  { cron: "0 0 29 2 */2" },
  { cron: rare.cron, timeZone: "BST" },
];

schedules.scenario("a new rule with two readings is refused", async (queue) => {
  for (const isStored of [false, true]) {
    if (isStored) await addSchedule(queue, {}, rare);
    for (const rule of ambiguousRules) {
      expect(await refusalOf(queue.add({}, { uniqueKey, ...rule }))).toBe("INVALID_ARGUMENT");
    }
  }
  expect((await queue.list()).jobs).toMatchObject([{ schedule: rare }]);
});

schedules.scenario("from SQL such an add is dead", { needs: ["sql"] }, async (queue) => {
  for (const isStored of [false, true]) {
    if (isStored) await addSchedule(queue, {}, rare);
    for (const rule of ambiguousRules) {
      const id = await queue.addInSql({}, { uniqueKey, ...rule });
      expect(await queue.result(id)).toEqual({ system: "INVALID_PAYLOAD" });
    }
  }
  expect((await queue.list({ state: "delayed" })).jobs).toMatchObject([{ schedule: rare }]);
});

schedules.scenario("a stored rule with two readings may be repeated", inSql, async (queue) => {
  const rule = { ...minutely, timeZone: "BST" };
  const id = await addSchedule(queue, { name: "first" }, minutely);
  await queue.cancel(id);
  // A sidecar of the release before has checked this add.
  await queue.sql(
    `insert into spillway.jobs (row_id, position, demand, secret, state, state_at, recorded_at,
      added_at, ready_at, priority, tenant, unique_key, options, contract_tag, request)
    select nextval('spillway.row_ids'), currval('spillway.row_ids'), id, '12345678', 'unmerged',
      now(), now(), now(), now(), 4, '', $2, $3, 0, '{"name":"stored"}'
    from spillway.demands where name = $1`,
    queue.name,
    uniqueKey,
    { cron: rule.cron, timeZone: rule.timeZone },
  );
  await passMinute(queue);
  for (const add of ["add", "addInSql"] as const) {
    await queue[add]({ name: add }, rule);
    await passMinute(queue);
  }
  expect(queue.started).toEqual(["stored", "add", "addInSql"]);
});

schedules.scenario(
  "in memory a schedule is charged for its run, which needs no more room",
  { ...onClock, spec: { queue: { maxJobs: 3 } } },
  async (queue) => {
    await queue.add({ name: "run" }, minutely);
    const refusal = await refusalOf(queue.add({}, { ...rare, uniqueKey: "other" }));
    expect(refusal).toBe(queue.has("a full queue") ? "QUEUE_FULL" : undefined);
    await queue.add({}, { delayMs: hourMs });
    await passMinute(queue);
    expect(queue.started).toEqual(["run"]);
  },
);

for (const [what, task] of [
  ["wait", undefined],
  ["die", { reject }],
  ["fail", failing],
] as const) {
  schedules.scenario(
    `a tenant whose runs all ${what} leaves room for the others`,
    { needs: ["clock", "a full queue"], spec: { queue: { maxJobs: 90 } } },
    async (queue) => {
      if (task === undefined) await queue.tenant("acme").pause();
      for (let count = 0; count < 60; count++) {
        await refusalOf(queue.add(task, { ...minutely, tenant: "acme", uniqueKey: `${count}` }));
      }
      expect(await queue.counts()).toEqual({ delayed: 40 });
      for (let count = 0; count < 3; count++) await passMinute(queue);
      for (let count = 0; count < 8; count++) await queue.add({}, { delayMs: hourMs });
    },
  );
}

schedules.scenario(
  "the first time follows the add, however late it is merged",
  inSql,
  async (queue) => {
    const add = "select spillway.add($1, '{}', unique_key => 'late', cron => $2)";
    await queue.sql(add, queue.name, minutely.cron);
    const time = nextMinute(queue).toISOString();
    await queue.restart(30_000);
    await queue.wait(2_000);
    expect(startedTimes(queue)).toEqual([time]);
  },
);

schedules.scenario("a cancel by key leaves no run of an overdue schedule", inSql, async (queue) => {
  await passMinute(queue);
  await queue.pause();
  await queue.sql("select spillway.add($1, '{}') from generate_series(1, 1100)", queue.name);
  await addSchedule(queue, {}, minutely);
  await passMinute(queue);
  await queue.cancelMany({ uniqueKey });
  await queue.wait(2_000);
  expect(await queue.ids({ uniqueKey, state: "ready" })).toEqual([]);
});

schedules.scenario("a schedule lasts as long as its queue", onWallClock, async (queue) => {
  await addSchedule(queue, {}, rare);
  await queue.restart();
  expect(await queue.counts()).toEqual(queue.has("restart") ? { delayed: 1 } : {});
});

schedules.scenario("a run waits for a wall clock that is behind", onWallClock, async (queue) => {
  await addSchedule(queue, {}, minutely);
  queue.shiftWallClock(-3_000);
  const time = await passMinute(queue);
  await queue.wait(2_000);
  expect(startedTimes(queue)).toEqual([]);
  await queue.wait(1_000);
  expect(startedTimes(queue)).toEqual([time]);
});

schedules.scenario(
  "the time is computed again if the wall clock is over five minutes behind",
  onWallClock,
  async (queue) => {
    await addSchedule(queue, {}, minutely);
    queue.shiftWallClock(-hourMs - 3_000);
    const time = Date.parse(await passMinute(queue));
    expect(startedTimes(queue)).toEqual([]);
    await queue.wait(3_000);
    expect(startedTimes(queue)).toEqual([new Date(time - hourMs).toISOString()]);
  },
);

const tidy = { name: "tidy", kind: "tidy", cron: minutely.cron, request: '{"result":7}' };
const withManifest = { ...onClock, spec: { schedules: [tidy] } };
const manifestKey = "spec.schedules/tidy";

schedules.scenario("a schedule of the manifest adds its runs", withManifest, async (queue) => {
  const scheduledAt = await passMinute(queue);
  expect(queue.events("started")).toMatchObject([{ kind: "tidy", scheduledAt }]);
  const [run = ""] = await queue.ids({ uniqueKey: manifestKey, isSchedule: false });
  expect(await queue.result(run)).toEqual({ result: 7 });
});

schedules.scenario("a schedule of the manifest changes its kind", withManifest, async (queue) => {
  await queue.wait(300);
  queue.apply({ schedules: [{ ...tidy, kind: "other" }] });
  await passMinute(queue);
  expect(queue.events("started")).toMatchObject([{ kind: "other" }]);
});

schedules.scenario("each primary has the manifest's schedule once", withManifest, async (queue) => {
  await queue.wait(200);
  await queue.restart();
  await queue.wait(1_000);
  const { jobs } = await queue.list({ isSchedule });
  expect(jobs).toMatchObject([{ state: "delayed", schedule: { uniqueKey: manifestKey } }]);
});

schedules.scenario(
  "a schedule that has left the manifest ends at its next time",
  withManifest,
  async (queue) => {
    await queue.wait(200);
    queue.apply({});
    await passMinute(queue);
    expect(await queue.counts()).toEqual({ cancelled: 1 });
  },
);

schedules.scenario(
  "a program cannot cancel a schedule of the manifest",
  { spec: { schedules: [{ ...tidy, cron: rare.cron }] } },
  async (queue) => {
    const id = await queue.until(async () => (await queue.ids({ isSchedule }))[0]);
    expect(await refusalOf(queue.cancel(id))).toBe("INVALID_ARGUMENT");
    for (const filter of [{ isSchedule }, { uniqueKey: manifestKey }, { ids: [id] }]) {
      expect(await queue.cancelMany(filter)).toMatchObject({ changed: 0 });
    }
    await queue.tenant("").erase({ all: true });
    await queue.reaches(id, "delayed");
  },
);

schedules.scenario("at most one run waits while its tenant is paused", onClock, async (queue) => {
  await queue.tenant("acme").pause();
  await queue.add({}, { ...minutely, tenant: "acme" });
  await passMinute(queue);
  const last = await passMinute(queue);
  expect((await queue.counts({ isSchedule: false })).ready ?? 0).toBeLessThanOrEqual(1);
  expect(startedTimes(queue)).toEqual([]);
  await queue.tenant("acme").resume();
  await queue.wait(1_000);
  expect(startedTimes(queue)).toEqual([last]);
});

schedules.scenario(
  "a run gets its tenant's share of the slots",
  { needs: ["clock", "scheduling"] },
  async (queue) => {
    await queue.pause();
    for (let count = 0; count < 5; count++) await queue.add({ name: "busy" }, { tenant: "busy" });
    await queue.add({ name: "run" }, { ...minutely, tenant: "acme" });
    await passMinute(queue);
    await queue.resume();
    expect(await queue.firstStarted(2)).toContain("run");
  },
);

schedules.scenario("erase ends the schedules of its tenant, and no other", async (queue) => {
  const id = await addSchedule(queue, {}, { ...rare, tenant: "acme" });
  const other = await addSchedule(queue, {}, { ...rare, tenant: "other" });
  await queue.tenant("acme").erase();
  expect(await queue.lookup(id)).toBeUndefined();
  expect(await queue.ids()).toEqual([other]);
});

schedules.scenario(
  "a handler gets neither the end of a schedule nor the outcome of a run",
  { needs: ["handler"] },
  async (queue) => {
    const id = await addSchedule(queue, {}, rare);
    await redrive(queue, id);
    await queue.until(async () => (await queue.counts()).done === 1);
    await queue.cancel(id);
    const plain = await queue.addEnded();
    await queue.seen("outcome", plain);
    expect(queue.events("outcome")).toMatchObject([{ id: plain }]);
  },
);
