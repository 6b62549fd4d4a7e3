import { expect, test } from "vitest";
import { leaseOf } from "../../../../../sidecar/work/core/messages.ts";
import { leaseKey } from "../../../../../sidecar/work/worker/held-lease.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { recordsOf, restoreAtOnce } from "../queue-steps.ts";

const most = 2 ** 30;

function restoredWith(counters: object): DemandRig {
  const from = new DemandRig();
  const to = new DemandRig();
  from.add();
  const records = recordsOf(from.queue, from.nowMs);
  for (const { record } of records) Object.assign(record.value, counters);
  restoreAtOnce(to, records, from.queue.numbers);
  return to;
}

test("a job that is released without end gets new leases, and its counters stay in range", () => {
  const rig = restoredWith({ delivery: most - 1, acquired: most - 1 });
  const worker = rig.worker("worker", 3);
  for (let round = 0; round < 2; round++) {
    worker.send({ case: "started", value: { leases: [worker.lease()] } });
    worker.send({ case: "release", value: { lease: worker.lease() } });
  }
  expect(worker.deliveries().map(({ lease }) => lease?.delivery)).toEqual([most, 1, 2]);
  worker.complete();
  expect(rig.record(1)).toMatchObject({ state: "done", acquired: most });
});

test("the gap by which a new primary avoids lost leases survives the wrap", () => {
  expect(
    restoredWith({ delivery: most + 999 })
      .worker("worker", 1)
      .lease().delivery,
  ).toBe(1_000);
});

test("a worker tells two deliveries of a job apart after ten years at full rate", () => {
  const sequence = 10 * 365 * 86_400 * 100_000;
  expect(leaseKey(leaseOf(sequence, 1))).not.toBe(leaseKey(leaseOf(sequence, 2)));
});
