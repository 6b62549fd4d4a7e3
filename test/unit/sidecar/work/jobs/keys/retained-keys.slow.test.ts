import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { KeyRecordSchema } from "../../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { DemandRig } from "../../../../../support/demand-rig.ts";
import { addPage } from "../../batch-pages.ts";
import {
  FailingOver,
  QueuePlayer,
  recordsOf,
  restoreAtOnce,
  restoreQueue,
  stepsOf,
} from "../../queue-steps.ts";

const keys = { maxAgeMs: 86_400_000 };
const options = { retention: { maxJobs: 0, keys }, deadLetter: { maxJobs: 0 } };

function idOf(rig: DemandRig, idempotencyKey: string): string | undefined {
  const reply = rig.tryAdd({ idempotencyKey });
  if (reply?.kind !== "added") return undefined;
  if (reply.created) rig.cancel(reply.sequence);
  return reply.id;
}

test("a key gives one job id in each kind, through evictions, replacements and failovers", async () => {
  const adds = fc.record(
    {
      idempotencyKey: fc.nat(5).map(String),
      kind: fc.constantFrom("a", "b"),
      uniqueKey: fc.constantFrom("x", "y"),
    },
    { requiredKeys: ["idempotencyKey"] },
  );
  const property = fc.property(stepsOf(adds), (steps) => {
    const player = new QueuePlayer(options);
    for (const step of steps) player.play(step);
    const firsts = new Set<string>();
    for (const [index, { options: add, id }] of player.adds.entries()) {
      const key = [add.kind, add.idempotencyKey].join();
      // Each add has a request of its own, so all but the first of a key are conflicts.
      expect(id === undefined).toBe(firsts.has(key));
      firsts.add(key);
      if (id === undefined) continue;
      const repeat = player.rig.tryAdd(add, Uint8Array.of(index));
      expect(repeat).toMatchObject({ id, created: false });
    }
  });
  await fc.assert(property);
});

test("a key lasts for maxAge from its add, also after a failover", () => {
  const rig = new DemandRig(options);
  const id = idOf(rig, "k");
  rig.elapse(keys.maxAgeMs - 1);
  const next = restoreQueue(rig, new DemandRig(options, { self: { nodeId: "b", incarnation: 1 } }));
  expect(idOf(next, "k")).toBe(id);
  next.elapse(1_001);
  expect(next.queue.report(next.nowMs).keyRoom).toBeUndefined();
  expect(idOf(next, "k")).not.toBe(id);
});

test("the oldest keys are evicted beyond maxJobs", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0, keys: { ...keys, maxJobs: 2 } } });
  const ids = ["a", "b", "c"].map((key) => (rig.elapse(1), idOf(rig, key)));
  expect(["c", "b", "a"].map((key) => ids.includes(idOf(rig, key)))).toEqual([true, true, false]);
});

test("with keys.maxJobs of 0, a key is dropped with its outcome", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0, keys: { maxJobs: 0 } } });
  expect(idOf(rig, "k")).not.toBe(idOf(rig, "k"));
});

test("the record of a key is written, and is deleted by the next primary when it expires", () => {
  const rig = new DemandRig(options);
  rig.queue.trackChanges(true);
  idOf(rig, "k");
  rig.elapse(1);
  const sequences = rig.queue.sequences();
  expect([...rig.queue.takeChanges()]).toEqual(expect.arrayContaining(sequences));
  const next = restoreQueue(rig, new DemandRig(options));
  next.queue.trackChanges(true);
  next.elapse(2 * keys.maxAgeMs);
  expect(next.queue.takeChanges()).toEqual(new Set(sequences));
  expect(next.queue.sequences()).toEqual([]);
});

test("no lack of memory evicts a key", () => {
  const rig = new DemandRig(options);
  const id = idOf(rig, "k");
  rig.limitMemory(1);
  rig.handle({ type: "memory", isShort: true, dropBytes: Infinity });
  expect(idOf(rig, "k")).toBe(id);
});

test("a key of SQS ends five minutes after its first add, even while its job waits", () => {
  const window = { idempotencyKey: "k", keyLifetime: "window" };
  const queue = new FailingOver();
  queue.rig.add(window);
  queue.rig.elapse(299_999);
  queue.failOver();
  expect(queue.rig.tryAdd(window)).toMatchObject({ created: false });
  queue.rig.elapse(1);
  expect(queue.rig.tryAdd(window)).toMatchObject({ created: true });
  expect(queue.rig.tryAdd(window)).toMatchObject({ created: false });
});

test("a key of Django ends with its outcome, also after a failover", () => {
  const outcome = { idempotencyKey: "k", keyLifetime: "outcome" };
  const queue = new FailingOver();
  queue.rig.cancel(queue.rig.add(outcome));
  queue.failOver();
  expect(queue.rig.tryAdd(outcome)).toMatchObject({ created: false });
  queue.rig.elapse(3_600_000);
  expect(queue.rig.queue.sequences()).toEqual([]);
});

test("the keys of a primary without blocks stay, whether on jobs or in records of their own", () => {
  const old = new DemandRig();
  const onJob = idOf(old, "on a job");
  const single = { key: "single", digest: "1", jobId: onJob ?? "", addedMsAgo: 5 };
  const records = [
    ...recordsOf(old.queue, old.nowMs).filter(({ record }) => record.case === "job"),
    {
      record: { case: "key", value: create(KeyRecordSchema, single) } as const,
      recordedAtMs: old.nowMs,
      sequence: 9,
    },
  ];
  const rig = new DemandRig();
  restoreAtOnce(rig, records, { lastSequence: 9, lastOutcome: 1 });
  rig.queue.trackChanges(true);
  rig.queue.advance(rig.nowMs);
  expect([...rig.queue.takeChanges()].map((it) => rig.queue.record(it, 0)?.case)).toEqual([
    undefined,
    "keyBlock",
  ]);
  rig.elapse(keys.maxAgeMs - 10);
  expect([idOf(rig, "on a job"), idOf(rig, "single")]).toEqual([onJob, onJob]);
});

test("a tombstone lasts 24 hours from the last erasure, also across a failover, without the name", () => {
  const queue = new FailingOver();
  const erase = () =>
    queue.rig.call({
      type: "admin",
      request: { case: "setTombstone", value: { tenant: "former", isSet: true } },
    });
  erase();
  queue.rig.elapse(1_000);
  erase();
  queue.rig.elapse(86_400_000 - 1);
  queue.failOver();
  const { rig } = queue;
  expect(JSON.stringify(recordsOf(rig.queue, 0))).not.toContain("former");
  expect(rig.tryAdd({ tenant: "former" })).toMatchObject({ refusal: { code: "TENANT_ERASED" } });
  const page = addPage(rig, "1.parent.0.a", [{ tenant: "former" }, { tenant: "other" }]);
  expect(page).toMatchObject({ added: 2, cancelled: 1, open: 1 });
  rig.elapse(1);
  expect(rig.tryAdd({ tenant: "former" })).toMatchObject({ created: true });
});
