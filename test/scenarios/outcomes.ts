/** The ways in which a job ends, and what its producer and its worker learn. */
import { expect } from "vitest";
import { forged, hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const outcomes = new Subject("outcomes");

outcomes.scenario("a result comes back, also an empty or a large one", async (queue) => {
  for (const result of [null, "", "aé😀z".repeat(2 ** 17)]) {
    expect(await queue.result(await queue.add({ result }))).toEqual({ result });
  }
});

outcomes.scenario(
  "each of 100 jobs runs once, and the handler gets its outcome once",
  { needs: ["handler"], concurrency: 4 },
  async (queue) => {
    const tasks = Array.from({ length: 100 }, (_, result) => ({ result }));
    const ids = await Promise.all(tasks.map((task) => queue.add(task)));
    expect(await Promise.all(ids.map((id) => queue.result(id)))).toEqual(tasks);
    // Outcomes are reported in order, so a duplicate would come before that of a later job.
    const last = await queue.add();
    await queue.seen("outcome", last);
    for (const type of ["started", "outcome"] as const) {
      const reported = queue.events(type).map(({ id }) => id);
      expect(reported.toSorted()).toEqual([...ids, last].toSorted());
    }
  },
);

outcomes.scenario("a rejection arrives whole, and is not retried", async (queue) => {
  const reject = { code: "NO_RATE", message: "No rate for €.", details: { tried: [1, null] } };
  const id = await queue.add({ reject });
  expect(await queue.result(id)).toEqual({ error: { ...reject, retryable: false } });
  expect(queue.events("started")).toHaveLength(1);
});

outcomes.scenario("a failed attempt is retried, and the attempt number grows", async (queue) => {
  const id = await queue.add({ failures: 2, result: "at last" });
  expect(await queue.result(id)).toEqual({ result: "at last" });
  expect(queue.events("started").map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
});

outcomes.scenario("cancel ends a waiting job, and no worker gets it", async (queue) => {
  const id = await queue.add({}, { delayMs: hourMs });
  expect([await queue.cancel(id), await queue.cancel(id)]).toEqual([true, true]);
  expect(await queue.result(id)).toEqual({ system: "CANCELLED" });
  await queue.result(await queue.add());
  expect(queue.events("started", id)).toEqual([]);
});

outcomes.scenario(
  "cancel ends a running job, and its worker is notified",
  { needs: ["running jobs"] },
  async (queue) => {
    const id = await queue.add({ hang: true });
    await queue.seen("started", id);
    expect(queue.events("cancelled")).toEqual([]);
    await queue.cancel(id);
    expect(await queue.result(id)).toEqual({ system: "CANCELLED" });
    await queue.seen("cancelled", id);
  },
);

outcomes.scenario(
  "the error of the Demand's last attempt is the outcome",
  { spec: { retry: { maxAttempts: 2 } } },
  async (queue) => {
    const ending = await queue.result(await queue.add({ failures: 2 }));
    expect(ending).toMatchObject({ error: { code: "NOT_YET", retryable: true } });
    expect(queue.events("started")).toHaveLength(2);
  },
);

outcomes.scenario("cancel changes nothing after the end", async (queue) => {
  const ids = [await queue.addEnded(), await queue.addEnded({ reject })];
  for (const id of ids) expect(await queue.cancel(id)).toBe(false);
  expect(await queue.counts()).toEqual({ done: 1, dead: 1 });
});

outcomes.scenario(
  "a lookup has the state, the attempts, and a dead job's request",
  async (queue) => {
    const dead = await queue.addEnded({ reject }, { kind: "mail" });
    const done = await queue.addEnded({ failures: 1 });
    expect([await queue.lookup(dead), await queue.lookup(done)]).toMatchObject([
      { id: dead, state: "dead", kind: "mail", attempts: 1, request: { reject } },
      { id: done, state: "done", attempts: 2, failedAttempts: 1 },
    ]);
    expect((await queue.lookup(done))?.request).toBeUndefined();
  },
);

outcomes.scenario("an id is of no use without its secret", async (queue) => {
  for (const id of [await queue.add({}, { delayMs: hourMs }), await queue.addEnded()].map(forged)) {
    expect(await queue.lookup(id)).toBeUndefined();
    expect(await queue.result(id)).toEqual({ system: "UNKNOWN_JOB" });
    if (queue.has("refused cancels")) expect(await refusalOf(queue.cancel(id))).toBe("UNKNOWN_JOB");
    else expect(await queue.cancel(id)).toBe(false);
    expect(await queue.cancelMany({ ids: [id] })).toEqual({ changed: 0 });
  }
  expect(await queue.counts()).toEqual({ delayed: 1, done: 1 });
});
