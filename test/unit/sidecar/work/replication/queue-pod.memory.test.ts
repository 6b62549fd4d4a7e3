/**
 * Tests a queue's memory accounting. test/integration/queue-heap.test.ts compares it with the real
 * heap.
 */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { BatchCallSchema } from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { contiguous } from "../../../../../runtime/pure/collections/gathered-bytes.ts";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { decodePodMessage, encodePodMessage } from "../../../../../sidecar/work/wire/pod-codec.ts";
import { PodsRig } from "./pods-rig.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

const mib = 1_048_576;

/** Each pod has its own copy of what it receives. */
function encodedRig(): PodsRig {
  const rig = new PodsRig();
  rig.carry = (message) => decodePodMessage(contiguous(encodePodMessage(message)));
  return rig;
}

test("a job without options holds no message for them, open or ended", () => {
  const rig = encodedRig();
  rig.add("b", { kind: undefined });
  const [sequence = 0] = rig.queue.sequences();
  expect(jobIn(rig.queue.record(sequence, 0))).toMatchObject({
    state: "ready",
    options: undefined,
  });
  rig.give("a", { type: "cancel", call: 99, sequence });
  expect(jobIn(rig.queue.record(sequence, 0))).toMatchObject({
    state: "cancelled",
    options: undefined,
  });
});

test("the charge returns to nothing when the jobs and their outcomes are gone", () => {
  const rig = new PodsRig({
    retention: { maxAgeMs: 1_000, keys: { maxJobs: 9, maxAgeMs: 1_000 } },
  });
  rig.add("a", { idempotencyKey: "one", orderingKey: "a", tenant: "b" }, 5_000);
  rig.add("a", { uniqueKey: "c" }, 5_000);
  rig.add("a", { uniqueKey: "c" }, 50);
  for (const sequence of rig.queue.sequences())
    rig.give("a", { type: "cancel", call: 99, sequence });
  rig.wait(700_000);
  expect(rig.queue.charge).toEqual(noCharge);
});

test("a hibernating primary makes room when the pod of its backup needs some", () => {
  const rig = encodedRig();
  const batch = create(BatchCallSchema, { id: "1.parent.0.mails", page: {}, isSaved: true });
  rig.give("a", { type: "batch", call: 99, batch, contractTag: 0 });
  rig.wait(60_000);
  expect(rig.pod("c")).toMatchObject({ isHibernating: true, replicaRecords: 1 });
  rig.limits.set("c", noCharge);
  for (let sample = 0; sample < 2; sample++) {
    rig.give("c", { type: "memory", isShort: false, dropBytes: 0 });
  }
  expect(rig.pod("c").replicaRecords).toBe(0);
});

/** `c` has an old replica of 20 MiB, and has got most of a new one with `changed` other jobs. */
function refilled(changed: number): PodsRig {
  const rig = encodedRig();
  rig.limits.set("c", { ...noCharge, heapBytes: 24 * mib, totalBytes: 24 * mib });
  rig.limits.set("b", noCharge);
  for (let count = 0; count < 20; count++) rig.add("a", {}, mib);
  rig.isHeld = (from, to) => from === "c" || to === "c";
  rig.wait(4_000);
  expect(rig.term.backup).toBeUndefined();
  for (const sequence of rig.queue.sequences().slice(0, changed)) {
    rig.give("a", { type: "cancel", call: 99, sequence });
    rig.add("a", {}, mib);
  }
  rig.release();
  let records = 0;
  rig.isHeld = (_, __, { kind }) => {
    if (kind.case === "changes") records += kind.value.records?.records.length ?? 0;
    return records > 17 + changed;
  };
  for (let count = 0; count < 200 && records === 0; count++) rig.wait(100);
  return rig;
}

test("a pod that is filled again retains its old replica, and each payload only once", () => {
  const rig = refilled(0);
  expect(rig.pod("c").replicaRecords).toBeGreaterThan(35);
  expect(rig.pod("c").report().replica).toBeDefined();
  expect(rig.pod("c").charge.totalBytes).toBeLessThan(21 * mib);
});

test("a pod drops its old replica if the new one does not fit beside it", () => {
  const rig = refilled(20);
  expect(rig.pod("c").report().replica).toBeUndefined();
  rig.release();
  expect(rig.term.backup?.nodeId).toBe("c");
});
