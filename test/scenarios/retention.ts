/** Tests how long finished jobs are retained. keys.ts covers the retention of their keys. */
import { expect } from "vitest";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const retention = new Subject("retention", ["clock"]);

retention.scenario(
  "outcomes and dead jobs each stay for their own time, which counts from their end",
  { spec: { retention: { maxAge: "2s" }, deadLetter: { maxAge: "5s" } } },
  async (queue) => {
    const cancelled = await queue.add({}, { delayMs: hourMs });
    await queue.add({}, { delayMs: hourMs });
    await queue.add({ reject }, { delayMs: 1_500 });
    const done = await queue.addEnded({}, { delayMs: 1_500 });
    await queue.addEnded({ hang: true }, { deadlineMs: 1 });
    await queue.cancel(cancelled);
    await queue.wait(1_700);
    expect(await queue.counts()).toEqual({
      delayed: 1,
      done: 1,
      dead: 1,
      cancelled: 1,
      expired: 1,
    });
    await queue.wait(1_800);
    expect(await queue.counts()).toEqual({ delayed: 1, dead: 1 });
    const system = queue.has("dropped outcomes") ? "OUTCOME_DROPPED" : "UNKNOWN_JOB";
    expect([await queue.lookup(done), await queue.result(done)]).toEqual([undefined, { system }]);
    expect(await queue.cancel(done)).toBe(false);
    await queue.wait(2_800);
    expect(await queue.counts()).toEqual({ delayed: 1 });
  },
);

retention.scenario(
  "a dead job may leave before the outcomes",
  { spec: { deadLetter: { maxAge: "1s" } } },
  async (queue) => {
    const dead = await queue.addEnded({ reject });
    await queue.addEnded();
    await queue.wait(2_300);
    expect([await queue.counts(), await queue.lookup(dead)]).toEqual([{ done: 1 }, undefined]);
  },
);
