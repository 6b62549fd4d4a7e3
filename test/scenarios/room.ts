/** Tests that a tenant's flood takes neither the room nor the retention of a queue in memory. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const room = new Subject("room", ["a full queue"]);

const flood = { tenant: "flood" };
const small = { tenant: "small" };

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
