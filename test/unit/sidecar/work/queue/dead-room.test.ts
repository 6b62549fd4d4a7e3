import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { addPage } from "../batch-pages.ts";
import { FailingOver } from "../queue-steps.ts";

const full = { code: "QUEUE_FULL", detail: expect.stringMatching(/redrive or discard/i) };

/** Adds jobs that die, until one is refused. @returns how many were not. */
function fillWithDead(queue: FailingOver, tenant?: string, sizeBytes = 1, most = 1_000): number {
  for (let count = 0; count < most; count++) {
    if (queue.rig.tryAdd({ tenant }, new Uint8Array(sizeBytes))?.kind !== "added") return count;
    queue.take();
    queue.worker.reject();
  }
  return most;
}

test("dead jobs take the memory of open ones, and no lack of memory deletes one", () => {
  const queue = new FailingOver();
  queue.rig.limitMemory(8 * 1_048_576);
  const count = fillWithDead(queue, undefined, 1_048_576);
  expect(count).toBe(7);
  expect(queue.rig.tryAdd({}, new Uint8Array(1_048_576))).toMatchObject({ refusal: full });
  queue.rig.limitMemory(1);
  queue.rig.handle({ type: "memory", isShort: true, dropBytes: Infinity });
  queue.failOver();
  expect(queue.rig.list({ state: "dead" })).toHaveLength(count);
});

test("the report says how much of its room the tenant with most dead jobs has used", () => {
  const queue = new FailingOver({ queue: { maxJobs: 90 } });
  expect(queue.rig.queue.report(0).deadRoom).toBeUndefined();
  fillWithDead(queue, "flood", 1, 63);
  expect(queue.rig.queue.report(0).deadRoom).toEqual({ count: 63, usedShare: 0.8 });
  expect(fillWithDead(queue, "flood")).toBe(17);
  expect(queue.rig.queue.report(0).deadRoom?.usedShare).toBeGreaterThan(1);
});

test("an add that waits for room is refused once only dead jobs are in its way", () => {
  const queue = new FailingOver({ queue: { maxJobs: 1, overflow: "wait" } });
  queue.rig.add();
  expect(queue.rig.tryAdd()).toBeUndefined();
  queue.take();
  queue.worker.reject();
  expect(queue.rig.effects).toContainEqual(
    expect.objectContaining({ reply: { kind: "refused", refusal: expect.objectContaining(full) } }),
  );
});

test("dead jobs keep out even the page of an empty level", () => {
  const queue = new FailingOver({ queue: { maxJobs: 4 } });
  fillWithDead(queue);
  expect(addPage(queue.rig, "1.parent.0.a", 1)).toMatchObject(full);
  queue.rig.bulk("discard");
  expect(addPage(queue.rig, "1.parent.0.a", 1)).toMatchObject({ pages: 1 });
});

test("a schedule whose runs die stops at the limit, says so, and goes on after a discard", () => {
  const queue = new FailingOver({ queue: { maxJobs: 3 } });
  const { rig } = queue;
  rig.add({ uniqueKey: "often", cron: "* * * * *" });
  for (let minute = 0; minute < 6; minute++) {
    rig.elapse(60_000);
    if (queue.take() !== undefined) queue.worker.reject();
  }
  const { counts, fullRefusals } = rig.queue.report(rig.nowMs);
  expect([counts.dead, fullRefusals]).toEqual([2, full.detail]);
  rig.bulk("discard");
  rig.elapse(10_000);
  expect(queue.take()).toBeDefined();
});

test("with deadLetter.maxJobs, dead jobs leave the whole room to open ones", () => {
  const queue = new FailingOver({ queue: { maxJobs: 2 }, deadLetter: { maxJobs: 5 } });
  expect(fillWithDead(queue, undefined, 1, 9)).toBe(9);
  queue.rig.elapse(0);
  expect(queue.rig.list({ state: "dead" })).toHaveLength(5);
});

test("in a nearly full pod, a job that dies keeps no stack trace", () => {
  const hasStack = (limitBytes: number) => {
    const rig = new DemandRig();
    rig.limitMemory(limitBytes);
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add({}, new Uint8Array(90_000));
    worker.reject();
    return rig.queue.details(sequence, 0)?.attempts.at(-1)?.stack !== undefined;
  };
  expect([1_000_000, 100_000].map(hasStack)).toEqual([true, false]);
});
