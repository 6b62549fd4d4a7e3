/** The order in which jobs start: priorities, fairness, ordering keys, pauses and limits. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const order = new Subject("order", ["scheduling"]);

const account = { orderingKey: "account" };

/** Resumes the queue once it can choose among all jobs. @returns the first names that start. */
async function resumed(queue: Queue, count: number): Promise<string> {
  await queue.wait(200);
  await queue.resume();
  return (await queue.firstStarted(count)).join(" ");
}

for (const add of ["add", "addInSql"] as const) {
  const needs = add === "add" ? (["clock"] as const) : (["clock", "sql"] as const);

  order.scenario(
    `${add}: the most urgent job starts first, then the oldest`,
    { needs },
    async (queue) => {
      await queue.pause();
      for (const priority of [0, 3, 4]) await queue[add]({ name: String(priority) }, { priority });
      await queue[add]({ name: "default" });
      await queue[add]({ name: "past" }, { priority: 4, runAt: new Date(1e12) });
      for (const priority of [5, 9]) await queue[add]({ name: String(priority) }, { priority });
      expect(await resumed(queue, 7)).toBe("9 5 4 default past 3 0");
    },
  );

  order.scenario(`${add}: tenants take turns`, { needs }, async (queue) => {
    await queue.pause();
    for (const name of "aaabbc") await queue[add]({ name }, { tenant: name });
    // The later turns depend on how long these jobs have taken.
    expect(await resumed(queue, 3)).toBe("a b c");
  });

  order.scenario(
    `${add}: a priority does not overtake within an ordering key`,
    { needs },
    async (queue) => {
      await queue.pause();
      await queue[add]({ name: "first" }, { ...account, priority: 0 });
      await queue[add]({ name: "second" }, { ...account, priority: 9 });
      await queue[add]({ name: "other" });
      expect(await resumed(queue, 3)).toBe("other first second");
    },
  );
}

order.scenario("an urgent job passes one that waits", { needs: ["settling"] }, async (queue) => {
  await queue.pause();
  await queue.add({ name: "usual" });
  await queue.add({ name: "urgent", hang: true }, { priority: 5 });
  expect(await resumed(queue, 1)).toBe("urgent");
});

order.scenario(
  "the jobs of an ordering key run one at a time, across retries, deaths and cancels",
  { concurrency: 4 },
  async (queue) => {
    const first = await queue.add({ name: "first", hang: true }, account);
    const cancelled = await queue.add({ name: "cancelled" }, account);
    await queue.add({ name: "retried", failures: 1 }, account);
    await queue.add({ name: "dead", reject }, account);
    const last = await queue.add({ name: "last" }, account);
    await queue.seen("started", first);
    await queue.addEnded({}, { orderingKey: "other" });
    expect(await queue.counts()).toEqual({ running: 1, ready: 4, done: 1 });
    await queue.cancel(cancelled);
    await queue.finish(first);
    await queue.result(last);
    expect(queue.started).toEqual(["first", "retried", "retried", "dead", "last"]);
  },
);

order.scenario("a job that waits holds up its ordering key until it ends", async (queue) => {
  const retried = await queue.add({ failures: 1, retryMs: hourMs }, account);
  const delayed = await queue.add({}, { ...account, delayMs: hourMs });
  const next = await queue.add({ name: "next" }, account);
  const later = await queue.add({}, { ...account, delayMs: hourMs });
  await queue.reaches(retried, "delayed");
  for (const id of [retried, delayed]) {
    await queue.addEnded();
    expect(await queue.ids({ state: "ready" })).toEqual([next]);
    await queue.cancel(id);
  }
  await queue.result(next);
  await queue.addEnded();
  expect(await queue.ids({ state: "delayed" })).toEqual([later]);
});

order.scenario("a redriven job goes behind the others of its ordering key", async (queue) => {
  await queue.addEnded({ name: "dead", reject }, account);
  const delayed = await queue.add({}, { ...account, delayMs: hourMs });
  await queue.add({ name: "waiting" }, account);
  await queue.redriveMany({ all: true });
  await queue.addEnded();
  await queue.cancel(delayed);
  expect(await queue.firstStarted(3)).toEqual(["dead", "waiting", "dead"]);
});

order.scenario(
  "a job that was delayed, slept or was redriven goes behind those that were ready before",
  { needs: ["clock"] },
  async (queue) => {
    await queue.addEnded({ name: "redriven", reject });
    const steps = [{ sleep: "rest", durationMs: 1_500 }];
    await queue.reaches(await queue.add({ name: "sleeper", steps }), "delayed");
    await queue.pause();
    await queue.add({ name: "delayed" }, { delayMs: 2_000 });
    await queue.add({ name: "ready" });
    await queue.wait(2_200);
    await queue.redriveMany({ all: true });
    // A new primary knows the order only from the database.
    if (queue.has("restart")) await queue.restart();
    expect(await resumed(queue, 6)).toBe("redriven sleeper ready sleeper delayed redriven");
  },
);

order.scenario(
  "a worker's pause stops one tenant and no other, and counts no attempt",
  async (queue) => {
    const first = await queue.add({ pauseTenantMs: hourMs }, { tenant: "held" });
    await queue.seen("started", first);
    await queue.until(async () => (await queue.counts()).running === undefined);
    await queue.add({ name: "second" }, { tenant: "held" });
    for (const tenant of ["free", "other"]) await queue.addEnded({}, { tenant });
    expect(queue.started).toEqual([]);
    expect(await queue.lookup(first)).toMatchObject({ attempts: 1, failedAttempts: 0 });
  },
);

order.scenario("a worker sees how often its job has paused its tenant", async (queue) => {
  const id = await queue.add({ pauseTenantMs: 20 });
  const third = await queue.until(() => queue.events("started")[2]);
  await queue.cancel(id);
  expect(third).toMatchObject({ attempt: 1, pauses: 2 });
});

order.scenario(
  "no more jobs run than the limits of the Demand and of each key allow",
  { concurrency: 4, spec: { maxRunning: { demand: 2, perTenant: 1 } } },
  async (queue) => {
    const add = (name: string) => queue.add({ name, hang: true }, { tenant: name });
    await queue.seen("started", await add("a"));
    await add("a");
    const other = await add("b");
    await queue.seen("started", other);
    await add("c");
    await queue.wait(200);
    expect(queue.started).toEqual(["a", "b"]);
    await queue.finish(other);
    expect(await queue.firstStarted(3)).toEqual(["a", "b", "c"]);
  },
);

order.scenario(
  "each key gets its rate, and no more",
  { needs: ["clock"], concurrency: 4, spec: { rateLimit: { perTenant: { perSecond: 2 } } } },
  async (queue) => {
    for (const name of "abababab") await queue.add({ name }, { tenant: name });
    await queue.firstStarted(2);
    await queue.wait(1_200);
    expect(queue.started.toSorted().join("")).toBe("aaabbb");
  },
);
