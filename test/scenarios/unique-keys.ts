/** Tests unique keys: replacing, keeping and debouncing, and which job each add's id refers to. */
import { expect } from "vitest";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const uniqueKeys = new Subject("unique-keys");

const key = { uniqueKey: "key" };
const later = { ...key, delayMs: hourMs };
const keep = { ...key, ifExists: "keep" } as const;

uniqueKeys.scenario("an add replaces the request, and shortens the delay", async (queue) => {
  const first = await queue.add({ result: "old" }, later);
  await queue.reaches(first, "delayed");
  const second = await queue.add({ result: "new" }, key);
  expect(second === first).toBe(queue.has("one id for merged adds"));
  expect(await queue.result(second)).toEqual({ result: "new" });
  expect(await queue.result(first)).toEqual({ result: "new" });
  expect(queue.events("started")).toMatchObject([{ id: first }]);
});

uniqueKeys.scenario(
  "an add with a longer delay postpones the job and its deadline",
  { needs: ["clock"] },
  async (queue) => {
    await queue.add({ name: "old" }, { ...key, delayMs: 1_000, deadlineMs: 2_000 });
    await queue.wait(500);
    await queue.add({ name: "new" }, { ...key, delayMs: 3_000 });
    await queue.wait(2_800);
    expect(queue.started).toEqual([]);
    await queue.wait(700);
    expect(queue.started).toEqual(["new"]);
  },
);

uniqueKeys.scenario(
  "adds that never pause postpone their job by ten delays",
  { needs: ["clock"] },
  async (queue) => {
    const startMs = queue.nowEpochMs;
    await queue.until(async () => {
      await queue[queue.has("sql") ? "addInSql" : "add"](
        { name: "edit" },
        { ...key, delayMs: 300 },
      );
      return queue.started.length > 0;
    });
    expect(queue.nowEpochMs - startMs).toBeGreaterThanOrEqual(3_000);
    expect(queue.nowEpochMs - startMs).toBeLessThan(3_300);
  },
);

uniqueKeys.scenario(
  "keep leaves an open job as it is, and an end frees the key",
  { needs: ["running jobs"] },
  async (queue) => {
    await queue.pause();
    const id = await queue.add({ name: "first", hang: true, result: 1 }, keep);
    const early = await queue.add({ name: "while it waits" }, keep);
    expect(await queue.lookup(early)).toMatchObject({ id, state: "ready" });
    await queue.resume();
    await queue.seen("started", id);
    const late = await queue.add({ name: "while it runs" }, keep);
    expect(await queue.lookup(late)).toMatchObject({ id, state: "running" });
    await queue.finish(id);
    expect(await queue.result(late)).toEqual({ result: 1 });
    await queue.result(await queue.add({ name: "after its end" }, keep));
    expect(queue.started).toEqual(["first", "after its end"]);
  },
);

uniqueKeys.scenario(
  "adds wait as one job behind the running one, unless their kind is another",
  { needs: ["running jobs"], concurrency: 3 },
  async (queue) => {
    const first = await queue.add({ name: "first", hang: true }, key);
    await queue.seen("started", first);
    const second = await queue.add({ name: "second" }, key);
    await queue.add({ name: "third" }, key);
    await queue.result(await queue.add({ name: "other" }, { ...key, kind: "other" }));
    expect(await queue.counts(key)).toEqual({ running: 1, ready: 1, done: 1 });
    await queue.finish(first);
    await queue.result(second);
    expect(queue.started).toEqual(["first", "other", "third"]);
  },
);

uniqueKeys.scenario(
  "lists and counts have one job, which any of its ids cancels",
  { needs: ["reads by ids"] },
  async (queue) => {
    const add = () => queue.add({}, later);
    const [id, second] = [await add(), await add(), await add()];
    expect(await queue.counts()).toEqual({ delayed: 1 });
    await queue.cancel(second);
    expect(await queue.ids()).toEqual([id]);
    expect(await queue.result(id)).toEqual({ system: "CANCELLED" });
  },
);

uniqueKeys.scenario(
  "the handler gets the outcome of a merged add",
  { needs: ["handler"] },
  async (queue) => {
    await queue.add({}, later);
    const merged = await queue.add({}, later);
    await queue.reaches(merged, "delayed");
    await queue.add({}, key);
    await queue.seen("outcome", merged);
  },
);

uniqueKeys.scenario(
  "a job that waits for a retry starts afresh with a new request",
  async (queue) => {
    const id = await queue.add({ failures: 1, retryMs: hourMs }, key);
    await queue.reaches(id, "delayed");
    await queue.add({ result: "new" }, key);
    expect(await queue.result(id)).toEqual({ result: "new" });
    expect(queue.events("started", id)).toMatchObject([{ attempt: 1 }, { attempt: 1 }]);
  },
);

uniqueKeys.scenario(
  "a job that has added its next run is retried until that is due",
  { needs: ["running jobs"] },
  async (queue) => {
    const id = await queue.add({ hang: true, failures: 1, retryMs: hourMs }, key);
    await queue.seen("started", id);
    // An add in SQL wakes no primary, which so learns of the failure first.
    const runAt = new Date(queue.nowEpochMs + 2 * hourMs);
    const next = await queue[queue.has("sql") ? "addInSql" : "add"]({}, { ...key, runAt });
    await queue.finish(id);
    await queue.wait(300);
    await queue.reaches(id, "delayed");
    expect(await queue.counts()).toEqual({ delayed: 2 });
    await queue.add({ result: "next" }, { ...key, delayMs: 1_500 });
    expect(await queue.result(id)).toEqual({ system: "SUPERSEDED" });
    expect(await queue.result(next)).toEqual({ result: "next" });
  },
);

uniqueKeys.scenario(
  "a job that sleeps is not replaced or overtaken",
  { needs: ["steps"] },
  async (queue) => {
    const steps = [{ sleep: "night", durationMs: 2_000 }];
    const id = await queue.add({ name: "sleeper", steps }, key);
    await queue.seen("started", id);
    await queue.until(async () => (await queue.lookup(id))?.state !== "running");
    await queue.result(await queue.add({ name: "next" }, { ...key, priority: 9 }));
    expect(queue.started).toEqual(["sleeper", "sleeper", "next"]);
  },
);

uniqueKeys.scenario(
  "a dead job is redriven only while no newer one waits or has started",
  async (queue) => {
    const id = await queue.add({ reject }, key);
    const redrive = async () => {
      await queue.reaches(id, "dead");
      return queue.redriveMany({ state: "dead" });
    };
    await queue.result(id);
    const waiting = await queue.add({}, later);
    expect(await redrive()).toMatchObject({ skipped: 1 });
    await queue.cancel(waiting);
    expect(await redrive()).toMatchObject({ skipped: 0 });
    await queue.until(() => queue.events("started", id).length === 2);
    await queue.result(await queue.add({}, key));
    if (queue.has("restart")) await queue.restart();
    expect(await redrive()).toMatchObject({ skipped: 1 });
  },
);

uniqueKeys.scenario("a repeated add does not bring its old request back", async (queue) => {
  await queue.pause();
  await queue.add({ result: 1 }, key);
  const repeat = () => queue.add({ result: 2 }, { ...key, idempotencyKey: "second" });
  const id = await repeat();
  await queue.reaches(await queue.add({ result: 3 }, key), "ready");
  expect(await repeat()).toBe(id);
  await queue.resume();
  expect(await queue.result(id)).toEqual({ result: 3 });
});

uniqueKeys.scenario(
  "a call sees the adds that SQL has just committed",
  { needs: ["sql"] },
  async (queue) => {
    const id = await queue.addInSql({}, later);
    expect(await queue.counts()).toEqual({ delayed: 1 });
    await queue.addInSql({}, later);
    await queue.cancel(id);
    expect(await queue.counts()).toEqual({ cancelled: 1 });
    await queue.addInSql({}, later);
    await queue.cancelMany(key);
    expect(await queue.counts()).toEqual({ cancelled: 2 });
  },
);

uniqueKeys.scenario(
  "the row of a merged add stays as long as its job, and is then deleted",
  { needs: ["sql", "clock"], spec: { retention: { maxAge: "1s" } } },
  async (queue) => {
    const id = await queue.addInSql({}, later);
    const merged = await queue.addInSql({}, later);
    await queue.wait(3_000);
    expect(await queue.lookup(merged)).toMatchObject({ id });
    expect(await queue.ids({ ids: [merged] })).toEqual([id]);
    await queue.cancel(merged);
    const rows =
      "select from spillway.jobs i join spillway.demands d on d.id = demand where name = $1";
    await queue.until(async () => (await queue.sql(rows, queue.name)).length === 0);
  },
);

uniqueKeys.scenario(
  "a job that is moved again and again keeps only the rows of its first and its newest add",
  { needs: ["sql", "clock"], spec: { retention: { maxAge: "1s", keys: { maxAge: "8s" } } } },
  async (queue) => {
    const ids: string[] = [];
    for (const ifExists of ["replace", "replace", "replace", "keep"] as const) {
      ids.push(await queue.addInSql({}, { ...later, ifExists }));
    }
    const found = () => Promise.all(ids.map(async (it) => (await queue.lookup(it))?.id));
    const [id] = ids;
    await queue.wait(3_000);
    expect(await found()).toEqual([id, id, id, id]);
    const rows =
      "select from spillway.jobs i join spillway.demands d on d.id = demand where name = $1";
    await queue.until(async () => (await queue.sql(rows, queue.name)).length === 2);
    await queue.wait(3_000);
    expect(await found()).toEqual([id, undefined, undefined, id]);
  },
);

uniqueKeys.scenario(
  "spillway.add refuses what a sidecar refuses",
  { needs: ["sql"] },
  async (queue) => {
    for (const options of [
      "unique_key => ''",
      "unique_key => 'a', ordering_key => 'b'",
      "unique_key => 'a', if_exists => 'skip'",
      "if_exists => 'keep'",
      "delay => '-1 s'",
      "delay => '1 s', run_at => now()",
    ]) {
      const added = queue.sql(`select spillway.add($1, '{}', ${options})`, queue.name);
      await expect(added, options).rejects.toThrow(/^INVALID_ARGUMENT/);
    }
  },
);

uniqueKeys.scenario("an add in SQL obeys either ifExists", { needs: ["sql"] }, async (queue) => {
  const id = await queue.addInSql({ result: 1 }, later);
  await queue.pause();
  await queue.addInSql({ result: 2 }, { ...key, ifExists: "replace" });
  const kept = await queue.addInSql({ result: 3 }, keep);
  expect(await queue.lookup(kept)).toMatchObject({ id, state: "ready" });
  await queue.resume();
  expect(await queue.result(id)).toEqual({ result: 2 });
});

uniqueKeys.scenario(
  "the cancellation of a ready job covers the add that SQL has just committed",
  { needs: ["sql"] },
  async (queue) => {
    await queue.pause();
    const id = await queue.addInSql({}, key);
    // The job enters the window in this time.
    await queue.wait(500);
    await queue.addInSql({}, key);
    await queue.cancel(id);
    expect(await queue.counts()).toEqual({ cancelled: 1 });
  },
);
