/** The options of an add: those that reach the worker, and those that every queue refuses. */
import { expect } from "vitest";
import type { JobOptions } from "../../clients/typescript/index.ts";
import { hourMs, refusalOf, Subject } from "./rig/scenario.ts";

export const options = new Subject("options");

const dayMs = 24 * hourMs;

function invalidOptions(nowEpochMs: number): JobOptions[] {
  const keys = ["idempotencyKey", "orderingKey", "tenant", "uniqueKey"];
  const inDays = (days: number) => new Date(nowEpochMs + days * dayMs);
  return [
    ...keys.flatMap((name) => ["", "k".repeat(257), "a\nb"].map((key) => ({ [name]: key }))),
    ...["", "send mail", "é", "k".repeat(65)].map((kind) => ({ kind })),
    { priority: 11 },
    { cost: -1 },
    { cost: 1_000_000_001 },
    { priority: -1 },
    { maxAttempts: 0 },
    { maxAttempts: 101 },
    { uniqueKey: "a", orderingKey: "b" },
    { ifExists: "keep" },
    { delayMs: 366 * dayMs + hourMs },
    { runAt: inDays(366.1) },
    { runAt: inDays(1), delayMs: 1_000 },
    { deadlineMs: 0 },
    { deadlineMs: 7 * dayMs + hourMs },
    { delayMs: 2 * hourMs, deadlineMs: hourMs },
    { runAt: inDays(1), deadlineMs: hourMs },
  ];
}

for (const add of ["add", "addInSql"] as const) {
  const plan = { needs: add === "add" ? [] : (["sql"] as const) };

  options.scenario(`${add}: a worker learns the options of its job`, plan, async (queue) => {
    const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const given = { kind: "mail", tenant: "acme", traceparent };
    expect(await queue.seen("started", await queue[add]({}, given))).toMatchObject(given);
    const scheduledAt = "2020-01-31T08:00:00.123Z";
    const past = await queue[add]({}, { runAt: new Date(scheduledAt) });
    expect(await queue.seen("started", past)).toMatchObject({ scheduledAt });
  });

  options.scenario(`${add}: a malformed trace context fails no add`, plan, async (queue) => {
    for (const traceparent of ["", "0".repeat(300)]) {
      expect(await queue.result(await queue[add]({}, { traceparent }))).toEqual({ result: null });
    }
  });

  options.scenario(`${add}: a job has its own number of attempts`, plan, async (queue) => {
    const id = await queue[add]({ failures: 2 }, { maxAttempts: 2 });
    expect(await queue.result(id)).toMatchObject({ error: { code: "NOT_YET" } });
    expect(queue.events("started")).toHaveLength(2);
  });

  options.scenario(`${add}: an invalid option is refused`, plan, async (queue) => {
    for (const given of invalidOptions(queue.nowEpochMs)) {
      const code = await refusalOf(queue[add]({}, given));
      expect(code, JSON.stringify(given)).toBe("INVALID_ARGUMENT");
    }
    expect(await queue.counts()).toEqual({});
  });

  options.scenario(`${add}: options at their limits are accepted`, plan, async (queue) => {
    const labels = { kind: "aZ09_-.:/".padEnd(64, "k"), tenant: "😀".repeat(256) };
    const delayMs = 366 * dayMs - 1_000;
    const deadlineMs = delayMs + 7 * dayMs - hourMs;
    await queue[add]({}, { ...labels, priority: 9, maxAttempts: 100, delayMs, deadlineMs });
    const runAt = new Date(queue.nowEpochMs + delayMs);
    await queue[add]({}, { ...labels, priority: 0, maxAttempts: 1, runAt });
    expect(await queue.counts(labels)).toEqual({ delayed: 2 });
  });
}

options.scenario(
  "a full queue refuses a job, and accepts one when it has capacity again",
  { needs: ["a full queue"], spec: { queue: { maxJobs: 1 } } },
  async (queue) => {
    const id = await queue.add({}, { delayMs: hourMs });
    expect(await refusalOf(queue.add())).toBe("QUEUE_FULL");
    await queue.cancel(id);
    expect(await refusalOf(queue.add())).toBeUndefined();
  },
);
