import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

const error = { code: "€".repeat(512), message: "€".repeat(4_096), retryable: true };

/** A worker fails every job with the longest error, as often as it may. */
function rig() {
  const demand = new DemandRig({ retry: { maxAttempts: 100 } });
  const worker = demand.worker("worker");
  /** Adds a job, which fails ten times and then waits. @returns its sequence. */
  const failOne = (): number => {
    const sequence = demand.add();
    for (let left = 9; left >= 0; left--) {
      demand.effects.length = 0;
      worker.credit(1);
      const value = { lease: worker.lease(), error, delayMs: left === 0 ? 60_000 : 0 };
      worker.send({ case: "fail", value });
    }
    return sequence;
  };
  const errorsOf = (sequence: number) => demand.record(sequence)?.errors ?? [];
  return { demand, failOne, errorsOf };
}

test("the errors of open jobs share a memory budget, which finished jobs release", () => {
  const { demand, failOne, errorsOf } = rig();
  const sequences = Array.from({ length: 1_600 }, failOne);
  const texts = sequences.flatMap(errorsOf).map(({ code = "", message }) => code + message);
  expect(2 * texts.join("").length).toBeLessThan(17 * 2 ** 20);
  expect(errorsOf(sequences.at(-1) ?? 0)).toHaveLength(1);
  for (const sequence of sequences) demand.cancel(sequence);
  expect(errorsOf(failOne())).toHaveLength(10);
});

test("while memory is short, a job keeps its last error only", () => {
  const { demand, failOne, errorsOf } = rig();
  demand.handle({ type: "memory", isShort: true, dropBytes: 0 });
  expect(errorsOf(failOne())).toHaveLength(1);
});

function attemptsOf({ queue, nowMs }: DemandRig, sequence: number) {
  return queue.details(sequence, nowMs)?.attempts;
}

test("a job shows each attempt's worker, start and duration, also after a redrive", () => {
  const demand = new DemandRig();
  const sequence = demand.add();
  const first = demand.worker("a", 1);
  const second = demand.worker("b");
  first.started();
  demand.elapse(30);
  first.reject();
  demand.redrive(sequence);
  second.credit(1);
  demand.elapse(5);
  expect(attemptsOf(demand, sequence)).toHaveLength(1);
  second.started();
  demand.elapse(20);
  const failed = { worker: "a", startedAtMs: 1_000, durationMs: 30, end: "failed", code: "BAD" };
  const last = { worker: "b", startedAtMs: 1_035, durationMs: 20, code: undefined };
  expect(attemptsOf(demand, sequence)).toMatchObject([failed, { ...last, end: "running" }]);
  second.complete();
  demand.elapse(1_000);
  expect(attemptsOf(demand, sequence)).toMatchObject([failed, { ...last, end: "done" }]);
});

test("the successful attempt counts towards the ten retained attempts", () => {
  const { demand, failOne } = rig();
  const sequence = failOne();
  demand.elapse(60_000);
  demand.worker("last", 1).complete();
  expect(attemptsOf(demand, sequence)).toHaveLength(10);
  expect(attemptsOf(demand, sequence)?.at(-1)).toMatchObject({ worker: "last", end: "done" });
});

test("a late result marks its expired attempt as done", () => {
  const demand = new DemandRig({ lease: { durationMs: 1_000 } });
  const sequence = demand.add();
  const worker = demand.worker("a", 1);
  worker.started();
  demand.elapse(1_200);
  expect(attemptsOf(demand, sequence)).toMatchObject([{ end: "failed", durationMs: 1_000 }]);
  worker.complete();
  expect(attemptsOf(demand, sequence)).toMatchObject([{ end: "done", durationMs: 1_200 }]);
});

test("an attempt that was cancelled is shown, and one that was released is not", () => {
  const demand = new DemandRig();
  const sequence = demand.add();
  const worker = demand.worker("a", 2);
  worker.started();
  worker.release();
  worker.started();
  demand.cancel(sequence);
  expect(attemptsOf(demand, sequence)).toMatchObject([{ end: "failed", code: "CANCELLED" }]);
});

test("a finished job's attempts count towards the retention bytes until it is dropped", () => {
  const { demand, failOne } = rig();
  demand.cancel(failOne());
  expect(demand.queue.bytes.ended).toBeGreaterThan(10 * 2 * 1_024);
  demand.elapse(86_400_000);
  expect(demand.queue.bytes.ended).toBe(0);
});

test("a redrive while memory is short retains only the last attempt", () => {
  const { demand, failOne } = rig();
  const sequence = failOne();
  demand.elapse(60_000);
  demand.worker("last", 1).reject();
  demand.handle({ type: "memory", isShort: true, dropBytes: 0 });
  demand.redrive(sequence);
  expect(attemptsOf(demand, sequence)).toMatchObject([{ worker: "last" }]);
});

/** Fails the next attempt with a stack trace. */
function failWith(demand: DemandRig, stack: string, delayMs = 0): void {
  demand.effects.length = 0;
  const worker = demand.worker("worker", 1);
  const value = { lease: worker.lease(), error: { code: "E", retryable: true, stack }, delayMs };
  worker.send({ case: "fail", value });
}

test("a job retains its last stack trace, which counts in the queue's bytes, until it is done", () => {
  const demand = new DemandRig();
  const sequence = demand.add();
  const stacks = () => attemptsOf(demand, sequence)?.map(({ stack }) => stack?.length);
  failWith(demand, "first");
  failWith(demand, "s".repeat(9_000));
  expect(stacks()).toEqual([undefined, 4_096]);
  expect(demand.queue.bytes.open).toBeGreaterThan(2 * 4_096);
  demand.worker("last", 1).complete();
  expect(stacks()).toEqual([undefined, undefined, undefined]);
  expect(demand.queue.bytes.open).toBe(0);
});

test("while memory is short, a job retains no stack trace", () => {
  const demand = new DemandRig();
  const sequence = demand.add();
  demand.handle({ type: "memory", isShort: true, dropBytes: 0 });
  failWith(demand, "at work");
  expect(attemptsOf(demand, sequence)?.[0]).not.toHaveProperty("stack");
});

test("a failed step is in the record, and shares the limit and the charge of the message", () => {
  const [named, unnamed] = ["s".repeat(300), undefined].map((step) => {
    const demand = new DemandRig();
    const sequence = demand.add();
    const worker = demand.worker("worker", 1);
    worker.send({ case: "fail", value: { lease: worker.lease(), error: { ...error, step } } });
    return { record: demand.record(sequence), bytes: demand.queue.bytes.open };
  });
  expect(named?.record?.errors[0]?.step).toHaveLength(256);
  expect(named?.bytes).toBe(unnamed?.bytes);
});
