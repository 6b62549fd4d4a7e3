/** Tests backpressure on producers, idempotency keys, and the limits on an add. */
import { describe, expect, test } from "vitest";
import { DemandRig, rigIdIssuer } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";

describe("a full queue", () => {
  test("refuses with QUEUE_FULL, the value, the limit and when to retry", () => {
    const rig = new DemandRig({ queue: { maxJobs: 2 } });
    rig.add();
    rig.add();
    expect(rig.tryAdd()).toMatchObject({
      kind: "refused",
      refusal: { code: "QUEUE_FULL", bound: 2, value: 2, retryAfterMs: 1_000 },
    });
    expect(rig.queue.snapshot(rig.nowMs)).toMatchObject({
      pendingJobs: 2,
      totals: { refused: 1, refusedFull: 1 },
    });
  });

  test("reports a refusal for 5 minutes, however few jobs it holds", () => {
    const rig = new DemandRig({ queue: { maxJobs: 9, maxBytes: 100 } });
    rig.add({}, new Uint8Array(60));
    expect(rig.queue.snapshot(rig.nowMs).fullRefusals).toBeUndefined();
    rig.tryAdd({}, new Uint8Array(41));
    const lackAfter = (ms: number) => rig.queue.snapshot(rig.nowMs + ms).fullRefusals;
    expect(lackAfter(299_999)).toMatch(/refused 5m ago.* 1 of 9 jobs and 60 of 100 bytes/);
    expect(lackAfter(300_000)).toBeUndefined();
  });

  test("reports no refusal while callers wait with overflow wait", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    rig.add();
    rig.tryAdd();
    expect(rig.queue.snapshot(rig.nowMs).fullRefusals).toBeUndefined();
  });

  test("is also limited by bytes", () => {
    const rig = new DemandRig({ queue: { maxBytes: 100 } });
    rig.add({}, new Uint8Array(60));
    expect(rig.tryAdd({}, new Uint8Array(41))).toMatchObject({ refusal: { code: "QUEUE_FULL" } });
    rig.add({}, new Uint8Array(40));
  });

  test("counts running and delayed jobs, but not finished ones", () => {
    const rig = new DemandRig({ queue: { maxJobs: 2 } });
    const worker = rig.worker("worker-0", 1);
    rig.add();
    rig.add({ delayMs: 1_000 });
    expect(rig.tryAdd()?.kind).toBe("refused");
    worker.complete();
    expect(rig.tryAdd()?.kind).toBe("added");
  });

  test("makes callers wait in FIFO order with overflow wait", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    const first = rig.add();
    expect(rig.tryAdd()).toBeUndefined();
    const waiting = rig.lastCall;
    expect(rig.tryAdd()).toBeUndefined();
    rig.cancel(first);
    const replies = rig.effects.filter(
      (effect) => effect.type === "reply" && effect.reply.kind === "added",
    );
    expect(replies).toHaveLength(2);
    expect(replies.at(-1)).toMatchObject({ call: waiting, reply: { sequence: 2 } });
    expect(rig.queue.snapshot(rig.nowMs).waiters).toBe(1);
  });

  test("drops a waiting caller that has disconnected", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    const first = rig.add();
    rig.tryAdd();
    rig.handle({ type: "addCancelled", call: rig.lastCall });
    rig.cancel(first);
    expect(rig.queue.snapshot(rig.nowMs)).toMatchObject({ pendingJobs: 0, waiters: 0 });
  });

  test("lets an add on each connection of a program wait", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    rig.add();
    for (let n = 0; n < 4_096; n++) rig.tryAdd();
    expect(rig.queue.snapshot(rig.nowMs).waiters).toBe(4_096);
  });

  test("limits waiting adds by count and by bytes", () => {
    const rig = new DemandRig({
      queue: { maxJobs: 1, overflow: "wait", maxWaiters: 2, maxWaitingBytes: 100 },
    });
    rig.add();
    expect(rig.tryAdd({}, new Uint8Array(60))).toBeUndefined();
    expect(rig.tryAdd({}, new Uint8Array(60))).toMatchObject({
      refusal: { code: "TOO_MANY_WAITERS" },
    });
    expect(rig.tryAdd()).toBeUndefined();
    expect(rig.tryAdd()).toMatchObject({ refusal: { code: "TOO_MANY_WAITERS", bound: 2 } });
  });

  test("refuses waiting adds when the demand drains", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
    rig.add();
    rig.tryAdd();
    const effects = rig.handle({ type: "drain" });
    expect(effects).toContainEqual(
      expect.objectContaining({
        type: "reply",
        call: rig.lastCall,
        reply: expect.objectContaining({ kind: "refused" }),
      }),
    );
  });
});

describe("an idempotency key", () => {
  test("returns the same job id on a repeat, and later the same outcome", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const first = rig.tryAdd({ idempotencyKey: "k" });
    expect(rig.tryAdd({ idempotencyKey: "k" })).toEqual({
      ...first,
      created: false,
      state: "running",
    });
    worker.complete();
    expect(rig.tryAdd({ idempotencyKey: "k" })).toMatchObject({ state: "done", created: false });
    expect(rig.queue.snapshot(rig.nowMs).totals.added).toBe(1);
  });

  test("conflicts when it is reused with another payload", () => {
    const rig = new DemandRig();
    rig.add({ idempotencyKey: "k" }, new Uint8Array([1, 2]));
    expect(rig.tryAdd({ idempotencyKey: "k" }, new Uint8Array([1, 3]))).toMatchObject({
      refusal: { code: "IDEMPOTENCY_CONFLICT" },
    });
    const { totals } = rig.queue.snapshot(rig.nowMs);
    expect(totals).toMatchObject({ refused: 1, refusedFull: 0 });
  });

  test("returns the job id of a duplicate add even if the queue is full", () => {
    const rig = new DemandRig({ queue: { maxJobs: 1 } });
    rig.add({ idempotencyKey: "k" });
    expect(rig.tryAdd({ idempotencyKey: "k" })).toMatchObject({ kind: "added", created: false });
  });
});

describe("an invalid add", () => {
  test.each([
    [{ priority: 11 }, "priority is 11"],
    [{ priority: 1.5 }, "priority is 1.5"],
    [{ delayMs: -1 }, "delay in ms is -1"],
    [{ delayMs: 367 * 86_400_000 }, "delay is 8808h. It may be 8784h at most"],
    [{ runAtEpochMs: 367 * 86_400_000 }, "runAt is 8808h. It may be 8784h at most"],
    [{ runAtEpochMs: NaN }, "runAt in ms since 1970 is NaN"],
    [{ runAtEpochMs: 5, delayMs: 5 }, "both runAt and delay"],
    [{ runAtEpochMs: 2_000, deadlineMs: 1_000 }, "runAt is 2s and deadline is 1s"],
    [{ deadlineMs: 0 }, "deadline in ms is 0"],
    [{ deadlineMs: 8 * 86_400_000 }, "deadline is 192h. It may be 168h at most"],
    [{ delayMs: 1_000, deadlineMs: 1_000 }, "delay is 1s and deadline is 1s"],
    [{ idempotencyKey: "" }, "idempotencyKey has 0 characters"],
    [{ orderingKey: "x".repeat(257) }, "orderingKey has 257 characters"],
    [{ orderingKey: "😀".repeat(257) }, "orderingKey has 257 characters"],
    [{ idempotencyKey: "😀".slice(0, 1) }, "half of a surrogate pair"],
  ])("is refused regardless of capacity: %o", (options, says) => {
    const reply = new DemandRig().tryAdd(options);
    if (reply?.kind !== "refused") throw new Error("not refused");
    expect(reply.refusal.code).toBe("INVALID_ARGUMENT");
    expect(reply.refusal.detail).toContain(says);
  });

  test("with a request above the limit is refused with both sizes", () => {
    const rig = new DemandRig({ queue: { maxPayloadBytes: 10 } });
    expect(rig.tryAdd({}, new Uint8Array(11))).toMatchObject({
      refusal: { code: "PAYLOAD_TOO_LARGE", bound: 10, value: 11 },
    });
  });
});

test("a job id names node, incarnation and sequence", () => {
  const rig = new DemandRig();
  const reply = rig.tryAdd();
  if (reply?.kind !== "added") throw new Error("not added");
  expect(rigIdIssuer("web-0", 7).resolve(reply.id)).toEqual({ ok: true, value: 1 });
});

describe("a long wait", () => {
  const yearMs = 366 * 86_400_000;
  const epochMs = Date.parse("2027-01-01T00:00Z");

  function rigWithDate(): DemandRig {
    const calendar = { nowEpochMs: () => epochMs + rig.nowMs - 1_000, nextEpochMs: () => Infinity };
    const rig: DemandRig = new DemandRig({}, { calendar });
    return rig;
  }

  test.each([{ delayMs: yearMs }, { runAtEpochMs: epochMs + yearMs }])(
    "lasts a year, through a failover and with its deadline: %o",
    (options) => {
      const first = rigWithDate();
      first.add({ ...options, deadlineMs: yearMs + 5_000 });
      first.elapse(1_000);
      const rig = restoreQueue(first, rigWithDate());
      const worker = rig.worker("worker-0", 1);
      rig.elapse(yearMs - 1_001);
      expect(worker.deliveries()).toEqual([]);
      rig.elapse(1);
      expect(worker.deliveries()).toMatchObject([{ deadlineMs: 5_000 }]);
      expect(worker.deliveries()[0]?.scheduledEpochMs).toBe(options.runAtEpochMs);
    },
  );

  test("is none if runAt has passed", () => {
    const rig = rigWithDate();
    expect(rig.job(rig.add({ runAtEpochMs: epochMs - yearMs })).state).toBe("ready");
  });

  test("leaves a redriven job a deadline that a delivery can carry", () => {
    const rig = rigWithDate();
    const worker = rig.worker("worker-0", 2);
    rig.add({ delayMs: yearMs, deadlineMs: yearMs + 5_000 });
    rig.elapse(yearMs);
    worker.reject();
    rig.redrive(1);
    expect(worker.deliveries()[1]?.deadlineMs).toBeLessThan(2 ** 31);
  });
});
