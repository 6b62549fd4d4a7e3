import { describe, expect, test } from "vitest";
import { ReleaseCause } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { FailingOver } from "../queue-steps.ts";

const reportOf = ({ queue, nowMs }: DemandRig) => queue.report(nowMs);

test("a job keeps its kind in deliveries, lists and counts, also after a failover", () => {
  const queue = new FailingOver();
  for (const kind of ["resize", "resize", undefined]) queue.rig.add({ kind });
  expect(queue.take()?.kind).toBe("resize");
  queue.worker.complete();
  queue.failOver();
  expect(queue.rig.list().map(({ kind }) => kind)).toEqual(["resize", "resize", undefined]);
  expect(reportOf(queue.rig).kinds).toMatchObject([{ counts: { done: 1, ready: 1 } }]);
  expect([queue.take()?.kind, queue.take()?.kind]).toEqual(["resize", undefined]);
});

test("the counts of a kind follow its jobs through failure, replacement and retention", () => {
  const queue = new FailingOver({ retention: { maxAgeMs: 1_000 } });
  const { rig, worker } = queue;
  const dead = rig.add({ kind: "a" });
  queue.take();
  worker.reject();
  rig.add({ kind: "b", uniqueKey: "u" });
  rig.add({ kind: "b", uniqueKey: "u" });
  expect(reportOf(rig).kinds).toMatchObject([
    { name: "a", counts: { dead: 1, ready: 0 }, failedAttempts: 1 },
    { name: "b", counts: { ready: 1 } },
  ]);
  queue.take();
  worker.complete();
  rig.redrive(dead);
  rig.cancel(dead);
  rig.elapse(2_000);
  const { kinds = [] } = reportOf(rig);
  expect(new Set(kinds.flatMap(({ counts }) => Object.values(counts ?? {})))).toEqual(new Set([0]));
  expect(kinds.map(({ doneJobs }) => doneJobs)).toEqual([0, 1]);
});

test("kinds after the first 100 are counted as other, and filters still find them", () => {
  const rig = new DemandRig();
  for (let index = 0; index < 103; index++) rig.add({ kind: `k${index}` });
  rig.bulk("cancel", { kind: "k101" });
  const { kinds } = reportOf(rig);
  expect(kinds).toHaveLength(101);
  expect(kinds?.at(-1)).toMatchObject({ name: "other", counts: { ready: 2, cancelled: 1 } });
});

test.each(["", "a b", "größe", "x".repeat(65)])("the kind %j is refused", (kind) => {
  expect(new DemandRig().tryAdd({ kind })).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
});

describe("a job whose kind the worker lacks", () => {
  /** @returns the delay after which the job is ready again. */
  function giveBack(queue: FailingOver): number {
    expect(queue.take()).toMatchObject({ attempt: 1 });
    queue.worker.sleep(0, ReleaseCause.UNKNOWN_KIND);
    const delayMs = queue.rig.record(1)?.readyInMs ?? 0;
    queue.rig.elapse(delayMs);
    return delayMs;
  }

  test("comes back with a backoff of up to a minute, and counts no attempt", () => {
    const queue = new FailingOver({ retry: { maxAttempts: 1 } });
    queue.rig.add({ kind: "new" });
    const delaysMs = Array.from({ length: 8 }, () => giveBack(queue));
    expect(delaysMs).toEqual([750, 1_500, 3_000, 6_000, 12_000, 24_000, 45_000, 45_000]);
    expect(queue.rig.job(1)).toMatchObject({ state: "ready", acquired: 0, failed: 0 });
    expect(reportOf(queue.rig).failing).toBeUndefined();
  });

  test("is reported once it has come back for a minute, and until that ends", () => {
    const queue = new FailingOver();
    queue.rig.add({ kind: "new" });
    for (let count = 0; count < 7; count++) giveBack(queue);
    expect(reportOf(queue.rig).unknownKinds).toBeUndefined();
    giveBack(queue);
    expect(reportOf(queue.rig).unknownKinds).toEqual(["new"]);
    queue.rig.elapse(60_000);
    expect(reportOf(queue.rig).unknownKinds).toBeUndefined();
  });
});
