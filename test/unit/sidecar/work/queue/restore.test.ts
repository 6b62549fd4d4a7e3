/** Tests the guarantees that still hold after a queue is rebuilt from a replica. */
import { describe, expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreAtOnce, recordsOf, restoreQueue } from "../queue-steps.ts";

const failOver = (from: DemandRig): DemandRig => restoreQueue(from, new DemandRig());

/** The leases end with the process. */
function restart({ queue, nowMs }: DemandRig, to = new DemandRig()): DemandRig {
  const records = recordsOf(queue, nowMs);
  for (const { record } of records) if (record.case === "job") record.value.lease = undefined;
  restoreAtOnce(to, records, queue.numbers);
  return to;
}

/** Adds a job whose request is one byte, by which the tests know it. */
function addKeyed(rig: DemandRig, name: number, delayMs = 0): number {
  return rig.add({ orderingKey: "account-7", delayMs }, new Uint8Array([name]));
}

/** A new worker completes whatever it gets. @returns the jobs in the order of delivery. */
function drain(rig: DemandRig, nodeId = "drainer"): number[] {
  const worker = rig.worker(nodeId, 100);
  for (let done = 0; done < worker.deliveries().length; done += 1) {
    expect(worker.deliveries()).toHaveLength(done + 1);
    worker.complete();
  }
  worker.lost(true);
  return worker.deliveries().map(({ request }) => request[0] ?? 0);
}

describe.each([
  ["a failover", failOver],
  ["a restart", restart],
])("the order of a key after %s", (_name, move) => {
  test("holds while its first job waits for a retry", () => {
    const before = new DemandRig();
    for (const name of [1, 2]) addKeyed(before, name);
    before.worker("worker", 1).fail(undefined, { delayMs: 100_000 });
    const after = move(move(before));
    expect(drain(after)).toEqual([]);
    after.elapse(100_000);
    expect(drain(after)).toEqual([1, 2]);
  });

  test("holds while its first job waits for its start time", () => {
    const before = new DemandRig();
    addKeyed(before, 1, 5_000);
    addKeyed(before, 2);
    const after = move(before);
    expect(drain(after)).toEqual([]);
    after.elapse(5_000);
    expect(drain(after)).toEqual([1, 2]);
  });

  test("holds for jobs added in the same millisecond, and for a redriven one", () => {
    const before = new DemandRig();
    const [first = 0] = [1, 2, 3].map((name) => addKeyed(before, name));
    before.worker("worker", 1).reject();
    before.redrive(first);
    const after = move(before);
    addKeyed(after, 4);
    expect(drain(after)).toEqual([2, 3, 1, 4]);
  });
});

test("a delay runs from its add, however long the replica has held the record", () => {
  const before = new DemandRig();
  const after = new DemandRig();
  addKeyed(before, 1, 10_000);
  const records = recordsOf(before.queue, before.nowMs);
  after.nowMs = before.nowMs + 9_000;
  restoreAtOnce(after, records, before.queue.numbers);
  after.elapse(999);
  expect(drain(after)).toEqual([]);
  after.elapse(1);
  expect(drain(after)).toEqual([1]);
});

test("jobs that are added after a restart stay behind the records that were not rewritten", () => {
  const first = new DemandRig({ retention: { maxJobs: 1 } });
  for (const name of [1, 2, 3]) first.cancel(addKeyed(first, name));
  addKeyed(first, 4);
  const second = restart(first);
  addKeyed(second, 5);
  const [added, unchanged] = [second, first].map((it) =>
    recordsOf(it.queue, it.nowMs)
      .filter(({ record }) => record.case === "job")
      .slice(0, 1),
  );
  const third = new DemandRig();
  restoreAtOnce(third, [...(added ?? []), ...(unchanged ?? [])], second.queue.numbers);
  expect(drain(third)).toEqual([4, 5]);
});

test("a running job still blocks its key after a failover", () => {
  const before = new DemandRig();
  for (const name of [1, 2]) addKeyed(before, name);
  before.worker("worker", 1).started();
  expect(drain(failOver(before))).toEqual([]);
});

describe("the attempt number", () => {
  const attemptsOf = (rig: DemandRig): number[] =>
    rig
      .worker("next worker", 9)
      .deliveries()
      .map(({ attempt }) => attempt);

  test("rises with each restart for work that was in flight, and only for that", () => {
    const first = new DemandRig();
    first.add();
    first.add();
    first.worker("worker", 1);
    const second = restart(first);
    expect(attemptsOf(second)).toEqual([2, 1]);
    expect(attemptsOf(restart(second))).toEqual([3, 2]);
  });

  test("rises without using up an attempt, and begins at 1 after a redrive", () => {
    const before = new DemandRig();
    before.add();
    before.worker("worker", 1);
    const after = restart(before);
    const [sequence = 0] = after.queue.sequences();
    expect(after.job(sequence)).toMatchObject({ acquired: 1, failed: 0 });
    const worker = after.worker("worker", 2);
    worker.reject();
    after.redrive(sequence);
    expect(worker.deliveries().map(({ attempt }) => attempt)).toEqual([2, 1]);
  });

  test("does not make an attempt the last by rising", () => {
    const before = new DemandRig();
    before.add();
    before.worker("worker", 1);
    const after = restart(before, new DemandRig({ retry: { maxAttempts: 2 } }));
    const [delivery] = after.worker("worker", 1).deliveries();
    expect([delivery?.attempt, delivery?.isLastAttempt]).toEqual([2, undefined]);
  });

  test("stays the same for work that continues through a failover", () => {
    const before = new DemandRig();
    before.add();
    before.worker("worker", 1);
    const after = failOver(before);
    // The worker never starts it, so the lease ends without a failed attempt.
    after.elapse(60_000);
    expect(attemptsOf(after)).toEqual([1]);
  });
});
