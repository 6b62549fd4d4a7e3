/** A queue in PostgreSQL fails over after its primary has died or lost its term. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const failover = new Subject("failover", ["restart"]);

/** Gives the term to a pod that never renews it. */
async function loseTerm(queue: Queue, durationMs: number): Promise<void> {
  await queue.sql(
    `update spillway.terms set term = term + 1, node = 'other', expires_at = now() + spillway.ms($2)
      where demand = (select id from spillway.demands where name = $1)`,
    queue.name,
    durationMs,
  );
}

failover.scenario("outcomes, delays and deadlines outlive their pod", async (queue) => {
  const done = await queue.addEnded({ result: 1 });
  await queue.addEnded({ reject });
  await queue.reaches(await queue.add({ failures: 1, retryMs: hourMs }), "delayed");
  const before = (await queue.list()).jobs;
  const due = await queue.add({}, { delayMs: 60_000 });
  const overdue = await queue.add({ name: "overdue" }, { delayMs: 60_000, deadlineMs: 120_000 });
  await queue.restart(hourMs / 2);
  await queue.result(due);
  expect((await queue.list({}, { limit: 3 })).jobs).toEqual(before);
  expect(await queue.result(done)).toEqual({ result: 1 });
  expect(await queue.result(overdue)).toEqual({ system: "DEADLINE_EXCEEDED" });
  expect(queue.started).toEqual([]);
});

failover.scenario(
  "a job whose worker died runs again, before the next of its key",
  async (queue) => {
    const id = await queue.add({ name: "first", hang: true }, { orderingKey: "account" });
    await queue.add({ name: "second" }, { orderingKey: "account" });
    await queue.seen("started", id);
    await queue.restart(60_000);
    await queue.firstStarted(2);
    await queue.finish(id);
    expect(await queue.firstStarted(3)).toEqual(["first", "first", "second"]);
  },
);

failover.scenario("a pause and its end outlive their pod", async (queue) => {
  await queue.pause();
  await queue.restart();
  expect(await queue.resume()).toBe(true);
  await queue.restart();
  expect(await queue.resume()).toBe(false);
});

failover.scenario("a worker's pause goes on for the rest of its time", async (queue) => {
  const id = await queue.add({ name: "held", hang: true, pauseTenantMs: hourMs });
  await queue.add({ name: "next" });
  await queue.finish(id);
  await queue.wait(100);
  await queue.restart(hourMs - 1_500);
  await queue.wait(500);
  expect(queue.started).toEqual(["held"]);
  expect(await queue.firstStarted(2)).toEqual(["held", "next"]);
});

failover.scenario(
  "a primary that was replaced stores no result and starts no job, and the next one does",
  { needs: ["sql"], concurrency: 2 },
  async (queue) => {
    const id = await queue.add({ name: "running", hang: true, result: 1 });
    await queue.seen("started", id);
    const outcome = queue.result(id);
    await loseTerm(queue, 2_000);
    await queue.finish(id);
    const next = await queue.add({ name: "next" });
    await queue.wait(1_500);
    const rows = await queue.sql(
      `select state from spillway.jobs
        where demand = (select id from spillway.demands where name = $1) order by row_id`,
      queue.name,
    );
    expect(rows).toEqual([{ state: "running" }, { state: "ready" }]);
    expect(await outcome).toEqual({ result: 1 });
    await queue.result(next);
    expect(queue.started).toEqual(["running", "next"]);
  },
);

failover.scenario(
  "a job starts within 8 s after the term has gone to a dead pod",
  { needs: ["sql", "clock"] },
  async (queue) => {
    await loseTerm(queue, 5_000);
    const startEpochMs = queue.nowEpochMs;
    await queue.seen("started", await queue.addInSql());
    expect(queue.nowEpochMs - startEpochMs).toBeLessThan(8_000);
  },
);

failover.scenario(
  "a row that is deleted by hand while it runs gets no outcome, and stops no other",
  { needs: ["sql"] },
  async (queue) => {
    const id = await queue.add({ hang: true });
    await queue.seen("started", id);
    await queue.sql(
      "delete from spillway.jobs where spillway.job_id($1, row_id, secret) = $2",
      queue.name,
      id,
    );
    await queue.finish(id);
    await queue.addEnded();
    expect(await queue.lookup(id)).toBeUndefined();
  },
);
