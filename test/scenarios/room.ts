/** Tests that a tenant's flood takes neither the room nor the retention of a queue in memory. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const room = new Subject("room", ["a full queue"]);

const flood = { tenant: "flood" };
const small = { tenant: "small" };
const later = { delayMs: hourMs };

for (const { limit, task } of [
  { limit: { maxJobs: 9 }, task: {} },
  { limit: { maxBytes: "10Ki" }, task: { result: "x".repeat(1_050) } },
]) {
  room.scenario(
    `a flood leaves room for another tenant under ${Object.keys(limit).join()}`,
    { spec: { queue: limit } },
    async (queue) => {
      for (let count = 0; count < 8; count++) await queue.add(task, { ...flood, ...later });
      expect(await refusalOf(queue.add(task, flood))).toBe("QUEUE_FULL");
      expect(await queue.result(await queue.add(task, small))).toHaveProperty("result");
    },
  );
}

room.scenario(
  "another tenant's add passes those of a flood that wait for room",
  { needs: ["settling"], spec: { queue: { maxJobs: 9, overflow: "Wait" } } },
  async (queue) => {
    for (let count = 0; count < 8; count++) await queue.add({}, { ...flood, ...later });
    const waiting = queue.add({ name: "flood" }, flood);
    await queue.wait(200);
    await queue.addEnded({ name: "small" }, small);
    await queue.cancelMany(flood);
    await queue.result(await waiting);
    expect(queue.started).toEqual(["small", "flood"]);
  },
);

room.scenario(
  "a flood of batches leaves room for another tenant's batch",
  { needs: ["steps"], spec: { queue: { maxJobs: 18 } } },
  async (queue) => {
    const parentOf = (length: number, options: object) => ({
      steps: [{ batch: "send", tasks: Array.from({ length }, () => ({})), options }],
    });
    for (const length of [8, 1]) {
      await queue.reaches(
        await queue.add(parentOf(length, { ...later, kind: "child" }), flood),
        "delayed",
      );
    }
    const parent = await queue.add(parentOf(1, {}), small);
    expect(await queue.result(parent)).toMatchObject({ result: [{ done: 1 }] });
    expect(await queue.counts({ ...flood, kind: "child" })).toEqual({ delayed: 8 });
  },
);

room.scenario(
  "a flood that dies evicts only its own dead jobs",
  { spec: { deadLetter: { maxJobs: 3 } } },
  async (queue) => {
    const ids = [];
    for (const options of [small, flood, flood, flood, flood]) {
      ids.push(await queue.addEnded({ reject }, options));
    }
    await expectOnly(queue, [ids[0], ids[3], ids[4]]);
  },
);

room.scenario(
  "a flood evicts only its own results",
  { spec: { retention: { maxJobs: 3 } } },
  async (queue) => {
    const ids = [];
    for (const options of [small, flood, flood, flood, flood]) {
      ids.push(await queue.addEnded({ result: options.tenant }, options));
    }
    await expectOnly(queue, [ids[0], ids[3], ids[4]]);
    expect(await queue.result(ids[0] ?? "")).toEqual({ result: "small" });
  },
);

room.scenario(
  "a flood evicts only its own idempotency keys",
  { spec: { retention: { maxJobs: 0, keys: { maxJobs: 3 } } } },
  async (queue) => {
    const keyed = [small, flood, flood, flood, flood].map((options, index) => ({
      ...options,
      idempotencyKey: `order-${index}`,
      delayMs: hourMs,
    }));
    const ids: string[] = [];
    for (const options of keyed) ids.push(await queue.add({}, options));
    await queue.cancelMany({ state: "delayed" });
    await expectOnly(queue, []);
    const isKnown = [];
    for (const options of keyed) isKnown.push(ids.includes(await queue.add({}, options)));
    expect(isKnown).toEqual([true, false, false, true, true]);
  },
);

/** Waits until retention has left this many jobs, and expects these. */
async function expectOnly(queue: Queue, ids: readonly (string | undefined)[]): Promise<void> {
  await queue.until(async () => (await queue.ids()).length <= ids.length);
  expect(await queue.ids()).toEqual(ids);
}
