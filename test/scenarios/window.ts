/** The database has more rows than its primary has in memory, and a program must not notice. */
import { expect } from "vitest";
import { type FloodRows, floodSql } from "../support/flood-rows.ts";
import { addRows } from "./rig/add-rows.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const window = new Subject("window", ["sql", "clock"]);

/** Such a window is full with four large jobs, and stops loading at eight. */
const small = { queue: { maxBytes: "64Ki" } };
const large = { result: "x".repeat(17_000) };

function idsStarted(queue: Queue): string[] {
  return queue.events("started").map(({ id }) => id);
}

window.scenario("a backlog runs in order, each job once", { spec: small }, async (queue) => {
  const ids = await addRows(queue, 10, large);
  // A lookup loads a row, but must not let it overtake.
  await queue.lookup(ids.at(-1) ?? "");
  await queue.result(ids.at(-1) ?? "");
  expect(idsStarted(queue)).toEqual(ids);
});

window.scenario("a job that is larger than the window runs", { spec: small }, async (queue) => {
  const result = "x".repeat(140_000);
  for (const id of await addRows(queue, 2, { result })) {
    expect(await queue.result(id)).toEqual({ result });
  }
});

window.scenario("a full window still takes an urgent job", { spec: small }, async (queue) => {
  await queue.pause();
  await addRows(queue, 8, { ...large, name: "usual" }, "tenant => n::text");
  await queue.wait(500);
  await queue.add({ name: "urgent" }, { priority: 9 });
  await queue.wait(200);
  await queue.resume();
  expect(await queue.firstStarted(1)).toEqual(["urgent"]);
});

window.scenario("a small tenant passes a backlog", { spec: small }, async (queue) => {
  await queue.pause();
  await addRows(queue, 8, { ...large, name: "large" }, "tenant => 'large'");
  await queue.wait(300);
  await queue.add({ name: "small" }, { tenant: "small" });
  await queue.wait(300);
  await queue.resume();
  expect(await queue.firstStarted(2)).toContain("small");
});

for (const { title, state, count } of [
  { title: "due rows", state: "delayed", count: 4_500 },
  { title: "unique keys", state: "unmerged", count: 1_100 },
] as const) {
  const promise = `a small tenant passes the ${title} of an urgent flood`;
  window.scenario(promise, { concurrency: 12 }, async (queue) => {
    await queue.pause();
    const rowsOf = (name: string, rows: Omit<FloodRows, "state" | "tenant">) =>
      floodSql(queue.name, {
        ...rows,
        state,
        tenant: `'${name}'`,
        request: JSON.stringify({ name, hang: true }),
      });
    const flood = rowsOf("large", { count, priority: 9, dueAt: "now() - n * interval '1 s'" });
    await queue.sql(`with flood as (${flood}) ${rowsOf("small", { count: 1 })}`);
    await queue.wait(300);
    // In a paused queue, the last transaction of a row is the one that has made it ready.
    const [{ later }] = await queue.sql(`select count(*)::int as later from spillway.jobs
      where xmin::text::int > (select xmin::text::int from spillway.jobs where tenant = 'small'
        order by row_id desc limit 1)`);
    expect(later).toBeGreaterThan(count / 3);
    await queue.resume();
    expect(await queue.firstStarted(12)).toContain("small");
  });
}

window.scenario(
  "jobs that wait for a retry leave room for others",
  { spec: small, concurrency: 2 },
  async (queue) => {
    await queue.seen("started", await queue.add({ hang: true }));
    await addRows(queue, 10, { ...large, failures: 1, retryMs: 3_000 });
    await queue.wait(1_500);
    expect(await queue.counts()).toEqual({ running: 1, delayed: 10 });
  },
);

window.scenario(
  "running jobs take at most twice the window, because the next primary must load them",
  { spec: small, concurrency: 12 },
  async (queue) => {
    const ids = await addRows(queue, 10, { ...large, hang: true });
    await queue.wait(1_000);
    expect(await queue.counts()).toEqual({ running: 8, ready: 2 });
    for (const id of ids) await queue.finish(id);
  },
);

window.scenario(
  "a tenant's large running jobs leave bytes for the others, and its status says so",
  { spec: small, concurrency: 12 },
  async (queue) => {
    const ids = await addRows(queue, 10, { ...large, hang: true }, "tenant => 'big'");
    await queue.wait(1_000);
    const { counts, heldBackBy } = await queue.tenant("big").status();
    expect([counts.running, heldBackBy]).toEqual([6, ["queue.maxBytes"]]);
    const others = await addRows(queue, 3, { hang: true }, "tenant => 'small'");
    for (const id of others) await queue.seen("started", id);
    expect((await queue.tenant("small").status()).heldBackBy).toEqual([]);
    for (const id of [...others, ...ids]) await queue.finish(id);
  },
);

window.scenario(
  "a scan wakes only a few of many due schedules, and other rows beside them",
  async (queue) => {
    await queue.addEnded();
    await addRows(queue, 300, {}, "unique_key => n::text, cron => '0 0 29 2 *'");
    await queue.add({}, { delayMs: hourMs });
    await queue.wait(1_000);
    const demand = "(select id from spillway.demands where name = $1)";
    const due = `update spillway.jobs set state_at = now() - interval '1 s' where demand = ${demand} and state = 'delayed'`;
    await queue.sql(due, queue.name);
    await queue.sql(`select spillway.scan(${demand}, '[]', 500, max_schedules => 100)`, queue.name);
    const count = `select count(*)::int from spillway.jobs where demand = ${demand} and state = 'ready'`;
    expect(await queue.sql(count, queue.name)).toEqual([{ count: 101 }]);
  },
);

window.scenario(
  "the jobs of keys at their limit leave room for others, and come back",
  { spec: { ...small, maxRunning: { perTenant: 1 } }, concurrency: 12 },
  async (queue) => {
    const running = await addRows(queue, 10, { hang: true }, "tenant => n::text");
    const waiting = await addRows(queue, 10, large, "tenant => n::text");
    for (const id of running) await queue.seen("started", id);
    await queue.addEnded(large, { tenant: "free" });
    for (const id of running) await queue.finish(id);
    for (const id of waiting) await queue.result(id);
    expect(queue.events("started")).toHaveLength(21);
  },
);

window.scenario("a row that commits after later ones have run is found", async (queue) => {
  await queue.addEnded();
  await queue.add({ name: "late" }, { delayMs: hourMs });
  await queue.sql(`update spillway.jobs set state = 'ready', ready_at = now() - interval '1 hour'
    where row_id = currval('spillway.row_ids')`);
  expect(await queue.firstStarted(1)).toEqual(["late"]);
});

window.scenario("an add at a sidecar and the next job of a key wait for no poll", async (queue) => {
  await queue.addEnded();
  const startEpochMs = queue.nowEpochMs;
  for (let count = 0; count < 10; count++) await queue.addEnded();
  const ids = await addRows(queue, 10, {}, "ordering_key => 'account'");
  await queue.result(ids.at(-1) ?? "");
  expect(queue.nowEpochMs - startEpochMs).toBeLessThan(800);
});

for (const isLoaded of [false, true]) {
  const when = isLoaded ? "before its grant" : "during its sleep";
  window.scenario(`a sleeper holds its key against a row that commits ${when}`, async (queue) => {
    const options = { orderingKey: "account" };
    const commitLate = async () => {
      await queue.add({ name: "late" }, { ...options, delayMs: hourMs });
      await queue.sql(`update spillway.jobs set state = 'ready', ready_at = now(), position = 1
        where row_id = currval('spillway.row_ids')`);
      await queue.wait(500);
    };
    await queue.pause();
    await queue.add({ name: "sleeper", steps: [{ sleep: "nap", durationMs: 20_000 }] }, options);
    await queue.wait(500);
    if (isLoaded) await commitLate();
    await queue.resume();
    await queue.wait(500);
    if (!isLoaded) await commitLate();
    expect(await queue.firstStarted(3)).toEqual(["sleeper", "sleeper", "late"]);
  });
}

for (const kind of ["'new'", "null"]) {
  const title = `rows of the kind ${kind} are left alone until a worker has it`;
  window.scenario(title, { concurrency: 50 }, async (queue) => {
    await queue.deploy("old");
    const ids = await addRows(queue, 150, {}, `kind => ${kind}`);
    await queue.wait(7_000);
    const rewritten = await queue.sql(`select from spillway.jobs
      where row_id > currval('spillway.row_ids') - 150 and recorded_at > now() - interval '5 s'`);
    expect(rewritten.length).toBeLessThanOrEqual(6);
    await queue.addEnded({}, { kind: "old", delayMs: 100 });
    await queue.deploy();
    await queue.wait(5_000);
    expect(await queue.counts({ ids })).toEqual({ done: 150 });
  });
}

window.scenario(
  "a job that begins with a sleep shows that its kind has a worker again",
  { concurrency: 50 },
  async (queue) => {
    await queue.deploy("old");
    await addRows(queue, 50, { steps: [{ sleep: "nap", durationMs: hourMs }] }, "kind => 'new'");
    await queue.wait(5_000);
    await queue.deploy();
    await queue.wait(9_000);
    expect(queue.events("started")).toHaveLength(50);
  },
);

window.scenario("a bulk call covers more rows than one slice has", async (queue) => {
  await addRows(queue, 1_010, {}, "run_at => now() + interval '1 hour'");
  expect(await queue.cancelMany({ all: true }, { limit: 1_005 })).toEqual({ changed: 1_005 });
  expect(await queue.counts()).toEqual({ cancelled: 1_005, delayed: 5 });
});

for (const [what, task, state] of [
  ["a woken job", { snoozeMs: hourMs }, "delayed"],
  ["a redriven pause", { pauseTenantMs: 1, retryMs: hourMs }, "delayed"],
  ["a redriven retry", { failures: 1, retryMs: hourMs }, "delayed"],
  ["a redriven dead job", { reject }, "dead"],
] as const) {
  window.scenario(`later jobs do not pass ${what}`, { spec: small }, async (queue) => {
    const id = await queue.add({ ...task, name: "early" });
    await queue.reaches(id, state);
    await queue.pause();
    const starts = queue.started.length;
    await addRows(queue, 8, large);
    await queue.wait(500);
    await ("snoozeMs" in task ? queue.wake(id) : queue.redriveMany({ state }));
    await queue.wait(500);
    await addRows(queue, 8, { ...large, name: "later" });
    await queue.resume();
    expect((await queue.firstStarted(starts + 1)).at(-1)).toBe("early");
  });
}

/** Starts 20 jobs that hang, with one write. @returns their ids, and a look at the database. */
async function leaseMany(queue: Queue, more = "") {
  await queue.pause();
  const ids = await addRows(queue, 20, { name: "long", hang: true }, more);
  await queue.wait(300);
  await queue.resume();
  await queue.firstStarted(20);
  const text = `select (select count(*) from spillway.records where demand = id) as pages,
      (select count(*) from spillway.jobs where demand = id and state = 'running') as running
    from spillway.demands where name = $1`;
  return { ids, stored: async () => (await queue.sql(text, queue.name))[0] };
}

const manySlots = { concurrency: 20 };

window.scenario("many leases share a record until they have lasted", manySlots, async (queue) => {
  const { ids, stored } = await leaseMany(queue, "tenant => (n % 2)::text");
  expect(await queue.lookup(ids[0] ?? "")).toMatchObject({ state: "running" });
  expect(await stored()).toEqual({ pages: 1, running: 0 });
  await queue.wait(110);
  expect(await stored()).toEqual({ pages: 0, running: 20 });
});

for (const key of ["ordering_key", "unique_key"]) {
  window.scenario(`a lease with ${key} is in its row at once`, manySlots, async (queue) => {
    const { stored } = await leaseMany(queue, `${key} => n::text`);
    expect(await stored()).toEqual({ pages: 0, running: 20 });
  });
}

window.scenario("a bulk call sees the leases that share a record", manySlots, async (queue) => {
  const { stored } = await leaseMany(queue);
  expect(await stored()).toEqual({ pages: 1, running: 0 });
  await queue.cancelMany({ state: "running" });
  expect(await queue.counts()).toEqual({ cancelled: 20 });
});

window.scenario(
  "a new primary continues the leases that share a record, except those that have ended",
  manySlots,
  async (queue) => {
    const { ids, stored } = await leaseMany(queue);
    for (const id of ids.slice(0, 5)) await queue.finish(id);
    await queue.result(ids[4] ?? "");
    const endTerm =
      "update spillway.terms set server = '' from spillway.demands where demand = id and name = $1";
    await queue.sql(endTerm, queue.name);
    expect(await stored()).toEqual({ pages: 1, running: 0 });
    await queue.until(async () => (await stored()).pages === 0);
    expect(await stored()).toEqual({ pages: 0, running: 15 });
    for (const id of ids.slice(5)) await queue.finish(id);
    for (const id of ids) await queue.result(id);
    expect([idsStarted(queue), queue.events("cancelled")]).toEqual([ids, []]);
  },
);

for (const add of ["add", "addInSql"] as const) {
  window.scenario(
    `${add}: a row moves to the lane of the priority that a later add gives`,
    async (queue) => {
      await queue.pause();
      const priorities = {
        raised: [0, 9, undefined],
        reset: [9, 4],
        kept: [6, undefined],
        five: [5],
      };
      for (const [name, given] of Object.entries(priorities)) {
        for (const priority of given) {
          await queue[add](
            { name },
            { uniqueKey: name, ...(priority !== undefined && { priority }) },
          );
          await queue.wait(300);
        }
      }
      const text = `select priority from spillway.jobs where state = 'ready'
      and demand = (select id from spillway.demands where name = $1) order by row_id`;
      expect((await queue.sql(text, queue.name)).map((it) => it.priority)).toEqual([9, 4, 6, 5]);
      await queue.resume();
      expect(await queue.firstStarted(4)).toEqual(["raised", "kept", "five", "reset"]);
    },
  );
}
