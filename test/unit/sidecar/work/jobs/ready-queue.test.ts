/** Tests priorities and ordering keys. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

function order(rig: DemandRig, count: number): number[] {
  const worker = rig.worker("worker-0", count);
  return worker.deliveries().map(({ lease }) => Number(lease?.sequence));
}

describe("priority", () => {
  test("9 is most urgent, 4 is the default, and equal priorities are FIFO", () => {
    const rig = new DemandRig();
    for (const priority of [0, undefined, 4, 9, 5, 9]) {
      rig.add(priority === undefined ? {} : { priority });
    }
    expect(order(rig, 6)).toEqual([4, 6, 5, 2, 3, 1]);
  });

  test("an urgent job goes before a backlog of any age, also one that is being worked on", () => {
    const rig = new DemandRig({ lease: { durationMs: 1e9 } });
    for (let count = 0; count < 100; count++) rig.add();
    const worker = rig.worker("worker-0");
    for (let round = 0; round < 20; round++) {
      rig.elapse(3_600_000);
      const urgent = rig.add({ priority: 5 });
      worker.credit(1);
      expect(Number(worker.lease().sequence)).toBe(urgent);
      worker.credit(1);
    }
  });

  test("each of k lower priorities gets one of every 9 + k grants, as explain says", async () => {
    const property = fc.property(fc.uniqueArray(fc.nat(9), { minLength: 2 }), (priorities) => {
      const rig = new DemandRig();
      for (let count = 0; count < 30; count++)
        for (const priority of priorities) rig.add({ priority });
      const [highest, ...lower] = priorities.toSorted((one, other) => other - one);
      const oneIn = 9 + lower.length;
      for (const [index, priority] of priorities.entries()) {
        const notes = priority === highest ? [] : [{ code: "LOWER_PRIORITY", priority, oneIn }];
        expect(rig.queue.explain(index + 1, rig.nowMs)?.reasons.slice(1)).toEqual(notes);
      }
      const round = [...Array.from({ length: 9 }, () => highest), ...lower];
      const granted = order(rig, 3 * oneIn).map((sequence) => rig.job(sequence).priority);
      expect(granted).toEqual([...round, ...round, ...round]);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  test("a lower priority gets its share also if each grant blocks their common key", () => {
    const rig = new DemandRig({ maxRunning: { perTenant: 1 } });
    const low = rig.add({ priority: 0, tenant: "a" });
    for (let count = 0; count < 20; count++) rig.add({ tenant: "a" });
    const worker = rig.worker("worker-0", 99);
    for (let count = 0; count < 9; count++) worker.complete();
    expect(Number(worker.lease().sequence)).toBe(low);
  });

  test("a job does not inherit the turn of one that was cancelled", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker");
    const low = rig.add({ priority: 0 });
    for (let count = 0; count < 9; count += 1) rig.add({ priority: 9 });
    worker.credit(9);
    rig.handle({ type: "cancel", call: 0, sequence: low });
    rig.add({ priority: 0 });
    const urgent = rig.add({ priority: 9 });
    worker.credit(1);
    expect(rig.job(urgent).state).toBe("running");
  });

  test("a requeued job keeps its priority and its original order", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    for (let index = 0; index < 3; index++) rig.add();
    worker.release();
    worker.credit(3);
    expect(worker.deliveries().map(({ lease }) => Number(lease?.sequence))).toEqual([1, 1, 2, 3]);
  });
});

describe("ordering key", () => {
  test("allows one job in flight per key, in FIFO order regardless of priority", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 9);
    const first = rig.add({ orderingKey: "a" });
    const second = rig.add({ orderingKey: "a", priority: 1 });
    const third = rig.add({ orderingKey: "a", priority: 9 });
    const other = rig.add({ orderingKey: "b" });
    const states = (): string[] =>
      [first, second, third, other].map((sequence) => rig.job(sequence).state);
    expect(states()).toEqual(["running", "ready", "ready", "running"]);
    const [lease] = worker.deliveries().map((delivery) => delivery.lease);
    worker.complete(lease);
    expect(states()).toEqual(["done", "running", "ready", "running"]);
  });

  test("a job in backoff blocks only its key, and a dead job unblocks it", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 2, backoff: { initialMs: 1_000 } } });
    const worker = rig.worker("worker-0", 9);
    const first = rig.add({ orderingKey: "a" });
    const second = rig.add({ orderingKey: "a" });
    worker.fail();
    const other = rig.add();
    expect(rig.job(other).state).toBe("running");
    expect([first, second].map((sequence) => rig.job(sequence).state)).toEqual([
      "delayed",
      "ready",
    ]);
    rig.elapse(1_000);
    worker.fail();
    expect([first, second].map((sequence) => rig.job(sequence).state)).toEqual(["dead", "running"]);
  });

  test("a job with a start time is not overtaken by a later one of its key", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 9);
    const first = rig.add({ orderingKey: "a", delayMs: 1_000 });
    rig.add({ orderingKey: "a" });
    expect(worker.deliveries()).toEqual([]);
    rig.elapse(1_000);
    expect(worker.deliveries().map(({ lease }) => Number(lease?.sequence))).toEqual([first]);
  });

  test("a job that finishes while queued behind another leaves its key in order", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 9);
    const sequences = [1, 2, 3].map(() => rig.add({ orderingKey: "a" }));
    rig.cancel(sequences[1] ?? 0);
    worker.complete();
    expect(rig.job(sequences[2] ?? 0).state).toBe("running");
  });
});
