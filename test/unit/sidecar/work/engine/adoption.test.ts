/** What a queue still promises when its items move to another pod, or come back from the disk. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { RecordsSchema } from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { ReplicaStore } from "../../../../../sidecar/work/engine/replica-store.ts";
import { HandOverQueue } from "../../../../../sidecar/work/engine/index.ts";
import { DemandRig, noPods } from "../../../../support/demand-rig.ts";

/** The records of all items, in the opposite order: neither a log nor a replica sorts them. */
function recordsOf({ queue, nowMs }: DemandRig) {
  const records = queue.sequences().flatMap((sequence) => {
    const item = queue.record(sequence, nowMs);
    return item === undefined ? [] : { sequence: BigInt(sequence), item };
  });
  return records.reverse();
}

function handOver(from: DemandRig, to = new DemandRig()): DemandRig {
  const owner = { nodeId: "web-1", incarnation: 1 };
  const replicas = new ReplicaStore();
  replicas.apply(owner, create(RecordsSchema, { copy: 1, records: recordsOf(from) }), to.nowMs);
  const leases = from.queue.runningLeases(from.nowMs);
  const give = { $typeName: "spillway.queues.v1.Give", copy: 1, leases } as const;
  to.queue.adopt(replicas.take(owner, give) ?? [], to.nowMs);
  return to;
}

function restartWith(records: ReturnType<typeof recordsOf>): DemandRig {
  const to = new DemandRig({ queue: { durability: "disk" } });
  const self = { nodeId: "web-0", incarnation: 7 };
  const items = records.map(({ item }) => ({
    record: item,
    recordedAtMs: to.nowMs,
    lease: undefined,
  }));
  const lasting = new HandOverQueue(to.queue, {
    self,
    random: { next: () => 0.5 },
    pods: noPods,
  });
  lasting.take({ type: "restored", items }, to.nowMs);
  return to;
}

const restart = (from: DemandRig): DemandRig => restartWith(recordsOf(from));

/** Adds an item whose request is one byte, by which the tests know it. */
function addKeyed(rig: DemandRig, name: number, delayMs = 0): number {
  return rig.add({ orderingKey: "account-7", delayMs }, new Uint8Array([name]));
}

/** A new worker completes whatever it gets. @returns the items in the order of delivery. */
function drain(rig: DemandRig, nodeId = "drainer"): number[] {
  const worker = rig.provider(nodeId, 100);
  for (let done = 0; done < worker.deliveries().length; done += 1) {
    expect(worker.deliveries()).toHaveLength(done + 1);
    worker.complete();
  }
  worker.lost(true);
  return worker.deliveries().map(({ request }) => request[0] ?? 0);
}

describe.each([
  ["a hand-over", (from: DemandRig) => handOver(from)],
  ["a restart", restart],
])("the order of a key after %s", (_name, move) => {
  test("holds while its first item waits for a retry", () => {
    const before = new DemandRig();
    for (const name of [1, 2]) addKeyed(before, name);
    before.provider("worker", 1).fail(undefined, { delayMs: 100_000 });
    const after = move(move(before));
    expect(drain(after)).toEqual([]);
    after.elapse(100_000);
    expect(drain(after)).toEqual([1, 2]);
  });

  test("holds while its first item waits for its start time", () => {
    const before = new DemandRig();
    addKeyed(before, 1, 5_000);
    addKeyed(before, 2);
    const after = move(before);
    expect(drain(after)).toEqual([]);
    after.elapse(5_000);
    expect(drain(after)).toEqual([1, 2]);
  });

  test("holds for items added in the same millisecond, and for a redriven one", () => {
    const before = new DemandRig();
    const [first = 0] = [1, 2, 3].map((name) => addKeyed(before, name));
    before.provider("worker", 1).reject();
    before.redrive(first);
    const after = move(before);
    addKeyed(after, 4);
    expect(drain(after)).toEqual([2, 3, 1, 4]);
  });
});

test("items that are added after a restart stay behind the records that were not rewritten", () => {
  const first = new DemandRig({ retention: { maxItems: 1 } });
  for (const name of [1, 2, 3]) first.cancel(addKeyed(first, name));
  addKeyed(first, 4);
  const onDisk = recordsOf(first).filter(({ item }) => item.outcome === undefined);
  const second = restartWith(onDisk);
  addKeyed(second, 5);
  const added = recordsOf(second).filter(({ item }) => item.request[0] === 5);
  expect(drain(restartWith([...added, ...onDisk]))).toEqual([4, 5]);
});

test("a running item still blocks its key in a queue that has items with the same key", () => {
  const [from, to] = [new DemandRig(), new DemandRig()];
  for (const name of [1, 2]) addKeyed(from, name);
  from.provider("worker", 1).started();
  addKeyed(to, 9);
  expect(drain(handOver(from, to))).toEqual([9]);
});

describe("the attempt number", () => {
  const attemptsOf = (rig: DemandRig): number[] =>
    rig
      .provider("next worker", 9)
      .deliveries()
      .map(({ attempt }) => attempt);

  test("rises with each restart for work that was in flight, and only for that", () => {
    const first = new DemandRig();
    first.add();
    first.add();
    first.provider("worker", 1);
    const second = restart(first);
    expect(attemptsOf(second)).toEqual([2, 1]);
    expect(attemptsOf(restart(second))).toEqual([3, 2]);
  });

  test("rises without using up an attempt, and begins at 1 after a redrive", () => {
    const before = new DemandRig();
    before.add();
    before.provider("worker", 1);
    const after = restart(before);
    const [sequence = 0] = after.queue.sequences();
    expect(after.item(sequence)).toMatchObject({ acquired: 1, failed: 0 });
    const worker = after.provider("worker", 2);
    worker.reject();
    after.redrive(sequence);
    expect(worker.deliveries().map(({ attempt }) => attempt)).toEqual([2, 1]);
  });

  test("stays the same for work that continues through a hand-over", () => {
    const before = new DemandRig();
    before.add();
    before.provider("worker", 1);
    const after = handOver(before);
    // The worker never starts it, so the lease ends without a failed attempt.
    after.elapse(60_000);
    expect(attemptsOf(after)).toEqual([1]);
  });
});
