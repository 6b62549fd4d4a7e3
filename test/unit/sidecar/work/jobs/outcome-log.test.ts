import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";

const request = Uint8Array.from({ length: 50_000 }, (_, index) => index);
const keys = { tenant: "customer-7", uniqueKey: "cart-7" };

function finish(rig: DemandRig, count: number): number[] {
  const worker = rig.worker("worker", count);
  const sequences = Array.from({ length: count }, () => {
    const sequence = rig.add(keys, request);
    worker.complete();
    return sequence;
  });
  rig.queue.advance(rig.nowMs);
  return sequences;
}

const hasExcerpt =
  ({ queue }: DemandRig) =>
  (it: number) =>
    queue.details(it, 0)?.request !== undefined;

test("a finished job retains its keys and a copy of its request's first KiB, also restored", () => {
  const rig = new DemandRig();
  const [done = 0] = finish(rig, 1);
  for (const { queue } of [rig, restoreQueue(rig, new DemandRig())]) {
    const details = queue.details(done, 0);
    expect(details).toMatchObject({ ...keys, request: request.slice(0, 1_024) });
    expect(details?.request?.buffer.byteLength).toBeLessThanOrEqual(8_192);
  }
});

test("excerpts displace no outcome: the oldest go first, from the replicas too", () => {
  const rig = new DemandRig({ retention: { maxJobs: 100, maxBytes: 8_000 } });
  const sequences = finish(rig, 9);
  rig.queue.trackChanges(true);
  sequences.push(...finish(rig, 1));
  expect(rig.queue.report(0).counts.done).toBe(10);
  expect(rig.queue.bytes.ended).toBeLessThanOrEqual(8_000);
  expect(sequences.filter(hasExcerpt(rig))).toEqual([9, 10]);
  expect([...rig.queue.takeChanges()].sort()).toEqual([10, 8]);
  expect(rig.record(8)).toMatchObject({
    options: { tenant: keys.tenant, uniqueKey: undefined },
    request: { length: 0 },
  });
});

test("outcomes beyond maxJobs are evicted together: at 1 % more, or after a quiet second", () => {
  const rig = new DemandRig({ retention: { maxJobs: 250 } });
  const worker = rig.worker("worker", 300);
  const counts = Array.from({ length: 254 }, () => {
    rig.add();
    worker.complete();
    rig.queue.advance(rig.nowMs);
    return rig.queue.jobCount;
  });
  expect(counts.slice(-5)).toEqual([250, 251, 252, 250, 251]);
  expect(rig.queue.nextDeadlineMs()).toBeLessThanOrEqual(rig.nowMs + 1_000);
  rig.queue.advance(rig.nowMs + 1_000);
  expect(rig.queue.jobCount).toBe(250);
});

test("a queue that is short of memory drops all excerpts before any outcome", () => {
  const rig = new DemandRig();
  const sequences = finish(rig, 5);
  rig.handle({ type: "memory", isShort: true, dropBytes: 5_000 });
  expect(rig.queue.report(0).counts.done).toBe(5);
  expect([...sequences, ...finish(rig, 1)].filter(hasExcerpt(rig))).toEqual([]);
});
