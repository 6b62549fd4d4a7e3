/** Dead jobs can be inspected and redriven, and each run has one outcome. */
import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { ApplicationErrorSchema } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";

/** A queue of five dead jobs, which died one second after the other. */
function rigOfDead(options: ConstructorParameters<typeof DemandRig>[0] = {}): DemandRig {
  const rig = new DemandRig(options);
  const worker = rig.worker("worker-0", 5);
  for (let index = 0; index < 5; index++) {
    rig.add();
    worker.started();
    worker.reject();
    rig.elapse(1_000);
  }
  return rig;
}

describe("the last dead job", () => {
  const lastDead = (rig: DemandRig) => rig.queue.snapshot(rig.nowMs).lastDead;

  test("is shown for 5 minutes", () => {
    const rig = rigOfDead();
    const { id } = rig.job(5);
    expect(lastDead(rig)).toMatchObject({ jobId: id, code: "BAD", ageSeconds: 1 });
    rig.elapse(299_000);
    expect(lastDead(rig)).toBeUndefined();
  });

  test("falls back to the previous one after a redrive, and to none when all are redriven", () => {
    const rig = rigOfDead();
    rig.redrive(5);
    expect(lastDead(rig)?.jobId).toBe(rig.job(4).id);
    rig.bulk("redrive");
    expect(lastDead(rig)).toBeUndefined();
  });
});

describe("dropped dead jobs", () => {
  const dropped = (rig: DemandRig) => rig.queue.snapshot(rig.nowMs).deadDropped;

  test("are reported for 5 minutes if they were dropped for capacity", () => {
    const rig = rigOfDead({ deadLetter: { maxJobs: 4 } });
    expect(dropped(rig)).toMatch(/^the last one 1s ago.*remove deadLetter\.maxJobs/i);
    rig.elapse(299_000);
    expect(dropped(rig)).toBeUndefined();
  });

  test("are not reported if they reached their maximum age", () => {
    const rig = rigOfDead({ deadLetter: { maxAgeMs: 2_000 } });
    expect(rig.queue.snapshot(rig.nowMs).totals.deadLettersDropped).toBeGreaterThan(0);
    expect(dropped(rig)).toBeUndefined();
  });
});

describe("a dead job", () => {
  test("shows its request and the truncated errors of its last ten attempts", () => {
    const rig = new DemandRig({
      retry: { maxAttempts: 12, backoff: { initialMs: 0 } },
      lease: { durationMs: 1_000 },
    });
    const worker = rig.worker("worker-0", 20);
    const sequence = rig.add({}, new Uint8Array([7, 8]));
    worker.started();
    rig.elapse(1_000);
    for (let attempt = 2; attempt <= 12; attempt++) {
      worker.started();
      const facts = { code: `E${String(attempt)}`, message: "x".repeat(4_000), retryable: true };
      const error = create(ApplicationErrorSchema, facts);
      worker.send({ case: "fail", value: { lease: worker.lease(), error } });
      rig.elapse(0);
    }
    const letter = rig.queue.details(sequence, rig.nowMs);
    expect(letter?.request).toEqual(new Uint8Array([7, 8]));
    expect(letter?.attempts.map(({ code }) => code)).toEqual(
      Array.from({ length: 10 }, (_, index) => `E${String(index + 3)}`),
    );
    for (const { message } of letter?.attempts ?? []) expect(message).toHaveLength(960);
  });

  test("shows an attempt whose lease expired without an error code", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 1 }, lease: { durationMs: 1_000 } });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.started();
    rig.elapse(1_000);
    expect(rig.queue.details(sequence, rig.nowMs)?.attempts).toMatchObject([
      { code: undefined, message: "its lease ran out" },
    ]);
  });

  test("gets its full deadline again on redrive, and queues behind waiting jobs", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 1 } });
    const worker = rig.worker("worker-0", 1);
    const old = rig.add({ deadlineMs: 5_000 });
    worker.reject();
    rig.elapse(3_600_000);
    const waiting = rig.add();
    rig.redrive(old);
    rig.elapse(4_000);
    expect(rig.job(old).state).toBe("ready");
    worker.credit(1);
    expect(rig.job(waiting).state).toBe("running");
    rig.elapse(1_000);
    expect(rig.job(old).state).toBe("expired");
  });
});

describe("many dead jobs", () => {
  test("are redriven up to a limit, in the order in which they were added", () => {
    const rig = rigOfDead();
    expect(rig.bulk("redrive", {}, { limit: 2 })).toMatchObject({ counts: { dead: 2 } });
    expect(rig.sequences({ state: "ready" })).toEqual([1, 2]);
  });

  test("are redriven beyond the queue's capacity, because they need no room", () => {
    const rig = rigOfDead({ queue: { maxJobs: 3 }, deadLetter: { maxJobs: 5 } });
    rig.add();
    expect(rig.bulk("redrive")).toMatchObject({ counts: { dead: 5 } });
  });

  test("are selected by job id, code and age", () => {
    const rig = rigOfDead();
    rig.bulk("redrive", { code: "OTHER" });
    rig.bulk("redrive", { olderThanMs: 4_500 });
    expect(rig.sequences({ state: "ready" })).toEqual([1]);
    rig.bulk("discard", { ids: [1, 2, 4].map((it) => rig.job(it).id) });
    expect(rig.sequences()).toEqual([1, 3, 5]);
  });

  test("are deleted with their idempotency keys when they are discarded", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add({ idempotencyKey: "k" });
    worker.reject();
    rig.bulk("discard");
    expect(rig.queue.job(sequence)).toBeUndefined();
    expect(rig.queue.snapshot(rig.nowMs).counts.dead).toBe(0);
    expect(rig.tryAdd({ idempotencyKey: "k" })).toMatchObject({ created: true });
  });

  test("are not redriven while the queue drains", () => {
    const rig = rigOfDead();
    rig.handle({ type: "drain" });
    expect(rig.call({ type: "bulk", bulk: { action: "redrive", filter: {} } })).toMatchObject({
      refusal: { code: "DRAINING" },
    });
  });
});
