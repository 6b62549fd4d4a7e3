/** Deadline, delay, cancel, drain, dead letters, retention, changed options. */
import { describe, expect, test } from "vitest";
import { DemandRig, rigContract, sentTo } from "../../../../support/demand-rig.ts";
import { queueOptions } from "../../../../support/engine-options.ts";

describe("delay and deadline", () => {
  test("a delayed job is not granted before its time", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add({ delayMs: 1_000 });
    expect(rig.job(sequence)).toMatchObject({ state: "delayed", delayedUntilMs: 2_000 });
    rig.elapse(999);
    expect(worker.deliveries()).toHaveLength(0);
    rig.elapse(1);
    expect(worker.deliveries()).toHaveLength(1);
  });

  test.each(["ready", "delayed"])("a job that is %s at its deadline expires", (state) => {
    const rig = new DemandRig();
    const sequence = rig.add({ deadlineMs: 500 });
    if (state === "delayed") rig.worker("worker-0", 1).fail(undefined, { delayMs: 9_000 });
    expect(rig.job(sequence).state).toBe(state);
    rig.elapse(500);
    expect(rig.job(sequence)).toMatchObject({
      state: "expired",
      outcome: { kind: "system", system: { code: "DEADLINE_EXCEEDED" } },
    });
  });

  test("a job without its own deadline gets the queue's, counted from the end of its delay", () => {
    const rig = new DemandRig({ queue: { deadlineMs: 500 } });
    const [usual, delayed, own] = [{}, { delayMs: 100 }, { deadlineMs: 700 }].map((options) =>
      rig.add(options),
    );
    const states = () => [usual, delayed, own].map((it) => rig.job(it ?? 0).state);
    rig.elapse(500);
    expect(states()).toEqual(["expired", "ready", "ready"]);
    rig.elapse(100);
    expect(states()).toEqual(["expired", "expired", "ready"]);
  });

  test("the worker gets the remaining time, and a cancellation at the deadline", () => {
    const rig = new DemandRig();
    const sequence = rig.add({ deadlineMs: 500 });
    rig.elapse(200);
    const worker = rig.worker("worker-0", 1);
    expect(worker.deliveries()[0]?.deadlineMs).toBe(300);
    rig.elapse(300);
    expect(rig.job(sequence).state).toBe("expired");
    expect(worker.received().at(-1)).toMatchObject({ case: "cancel" });
  });

  test("a result that comes at the deadline is too late", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add({ deadlineMs: 500 });
    rig.nowMs += 500;
    worker.complete();
    expect(rig.job(sequence).state).toBe("expired");
  });
});

describe("a cancellation", () => {
  test("is pushed to the worker that holds the job", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    expect(rig.cancel(sequence)).toMatchObject({ kind: "cancelled", state: "cancelled" });
    expect(worker.received().at(-1)).toMatchObject({
      case: "cancel",
      value: { lease: { sequence: BigInt(sequence), delivery: 1 } },
    });
  });

  test("is idempotent and produces one outcome", () => {
    const rig = new DemandRig();
    const sequence = rig.add();
    rig.cancel(sequence);
    expect(rig.cancel(sequence)).toMatchObject({ kind: "cancelled" });
    expect(rig.effects.filter(({ type }) => type === "outcome")).toHaveLength(1);
  });

  test("of a job with another outcome is refused", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.complete();
    expect(rig.cancel(sequence)).toMatchObject({
      kind: "refused",
      refusal: { code: "ALREADY_ENDED", value: "done" },
    });
    expect(rig.job(sequence).state).toBe("done");
  });

  test("of a job that is no longer retained returns OUTCOME_DROPPED", () => {
    expect(new DemandRig().cancel(1)).toMatchObject({ refusal: { code: "OUTCOME_DROPPED" } });
  });
});

describe("dead letters and outcomes", () => {
  function endAll(rig: DemandRig, count: number, verb: "complete" | "reject"): void {
    const worker = rig.worker("worker-0", count);
    for (let index = 0; index < count; index++) {
      rig.add();
      worker[verb]();
    }
    rig.elapse(1);
  }

  test("dead letters are visible and limited; the oldest are dropped first and counted", () => {
    const rig = new DemandRig({ deadLetter: { maxJobs: 2 } });
    endAll(rig, 5, "reject");
    expect(rig.sequences({ state: "dead" })).toEqual([4, 5]);
    expect(rig.queue.snapshot(rig.nowMs)).toMatchObject({
      counts: { dead: 2 },
      totals: { deadLettersDropped: 3 },
    });
  });

  test("outcomes are limited by count", () => {
    const rig = new DemandRig({ retention: { maxJobs: 3 } });
    endAll(rig, 5, "complete");
    expect([rig.sequences().length, rig.queue.job(1), rig.queue.job(2)]).toEqual([
      3,
      undefined,
      undefined,
    ]);
    expect(rig.queue.snapshot(rig.nowMs).totals.outcomesDropped).toBe(2);
  });

  test("outcomes are limited by bytes", () => {
    const rig = new DemandRig({ retention: { maxJobs: 100, maxBytes: 2_000 } });
    endAll(rig, 5, "complete");
    expect(rig.queue.snapshot(rig.nowMs).counts.done).toBe(3);
  });

  test("outcomes are dropped at their maximum age", () => {
    const rig = new DemandRig({ retention: { maxAgeMs: 1_000 }, deadLetter: { maxAgeMs: 2_000 } });
    endAll(rig, 1, "complete");
    rig.add();
    rig.worker("worker-1", 1).reject();
    rig.elapse(1_000);
    expect(rig.queue.job(1)).toBeUndefined();
    expect(rig.queue.job(2)?.state).toBe("dead");
    rig.elapse(1_000);
    expect(rig.queue.job(2)).toBeUndefined();
    expect(rig.queue.nextDeadlineMs()).toBe(Infinity);
  });

  test("an outcome is readable in the tick that produced it, however tight the limits", () => {
    const rig = new DemandRig({ retention: { maxJobs: 0 } });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.complete();
    expect(rig.job(sequence).outcome?.kind).toBe("result");
    rig.elapse(0);
    expect(rig.queue.job(sequence)).toBeUndefined();
  });

  test("redrive keeps the id, resets the counters and starts run 2 with its own outcome", () => {
    const rig = new DemandRig({ retry: { maxAttempts: 1 } });
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    worker.fail();
    expect(rig.redrive(sequence)).toMatchObject({ kind: "redriven", state: "ready" });
    expect(rig.job(sequence)).toMatchObject({ failed: 0, acquired: 0 });
    expect(rig.queue.snapshot(rig.nowMs).counts).toMatchObject({ dead: 0, ready: 1 });
    worker.credit(1);
    worker.complete();
    expect(rig.job(sequence).outcome).toMatchObject({ run: 2, kind: "result" });
    expect(rig.queue.lastOutcome()).toBe(2);
  });

  test("only a dead job can be redriven", () => {
    const rig = new DemandRig();
    expect(rig.redrive(rig.add())).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
  });
});

describe("job lists", () => {
  test("are paged", () => {
    const rig = new DemandRig();
    for (let index = 0; index < 5; index++) rig.add();
    const first = rig.queue.list({}, { limit: 2, after: 0 }, 0);
    expect(first).toMatchObject({ jobs: [{ sequence: 1 }, { sequence: 2 }], more: true });
    const last = rig.queue.list({}, { limit: 3, after: 2 }, 0);
    expect(last.jobs.map((job) => job.sequence)).toEqual([3, 4, 5]);
    expect(last.more).toBe(false);
  });
});

describe("a draining queue", () => {
  test("refuses adds, finishes the accepted jobs, and then reports drained", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    rig.add();
    rig.add();
    expect(rig.handle({ type: "drain" }).some(({ type }) => type === "drained")).toBe(false);
    expect(rig.tryAdd()).toMatchObject({ kind: "refused", refusal: { code: "DRAINING" } });
    worker.complete();
    worker.credit(1);
    const from = rig.effects.length;
    worker.complete();
    expect(rig.effects.slice(from).map(({ type }) => type)).toContain("drained");
  });

  test("still admits workers, and lets lease holders settle", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequence = rig.add();
    const lease = worker.lease();
    worker.lost();
    rig.handle({ type: "drain" });
    const back = rig.open("worker-0");
    expect(back.hello({ held: [lease] })).toMatchObject({ case: "admit" });
    back.complete(lease);
    expect(rig.job(sequence).state).toBe("done");
  });

  test("is drained at once if it is idle", () => {
    expect(new DemandRig().handle({ type: "drain" })).toContainEqual({ type: "drained" });
  });

  test("finishes every pending job with the reason on close, and closes every channel", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const sequences = [rig.add(), rig.add(), rig.add({ delayMs: 9_000 })];
    rig.handle({ type: "close", code: "DEMAND_REMOVED", reason: "the Demand was deleted" });
    for (const sequence of sequences) {
      expect(rig.job(sequence).outcome).toMatchObject({ system: { code: "DEMAND_REMOVED" } });
    }
    const said = worker.received().map(({ case: name }) => name);
    expect(said.slice(-2)).toEqual(["cancel", "draining"]);
    expect(rig.queue.workers().connected).toBe(0);
  });
});

describe("a paused queue", () => {
  test("grants nothing until it is resumed", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    rig.setPaused(true);
    const sequence = rig.add();
    expect(rig.queue.explain(sequence, rig.nowMs)?.reasons[0]).toMatchObject({ code: "PAUSED" });
    expect(worker.deliveries()).toHaveLength(0);
    rig.setPaused(false);
    expect(worker.deliveries()).toHaveLength(1);
  });
});

describe("changed options of a running queue", () => {
  test("a lower maxProviders evicts the surplus workers, which may still settle", () => {
    const rig = new DemandRig({ maxProviders: 2 });
    const first = rig.worker("worker-0", 1);
    const second = rig.worker("worker-1", 1);
    const sequences = [rig.add(), rig.add()];
    const options = queueOptions({ maxProviders: 1 });
    rig.handle({ type: "configure", contract: rigContract, options });
    expect(rig.queue.workers()).toMatchObject({ max: 1, connected: 1 });
    first.complete();
    second.complete();
    for (const sequence of sequences) expect(rig.job(sequence).state).toBe("done");
  });

  test("a new lease duration is sent to the admitted workers", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const options = queueOptions({ lease: { durationMs: 2_000 } });
    const effects = rig.handle({ type: "configure", contract: rigContract, options });
    expect(sentTo(effects, worker.channel)).toMatchObject([
      { case: "admit", value: { leaseDurationMs: 2_000 } },
    ]);
  });

  test("a new limit tells the admitted workers to lease nothing ahead", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const options = queueOptions({ maxRunning: { perTenant: 1 } });
    const effects = rig.handle({ type: "configure", contract: rigContract, options });
    expect(sentTo(effects, worker.channel)).toMatchObject([
      { case: "admit", value: { mayLeaseAhead: false } },
    ]);
  });

  test("a new contract makes every channel repeat Hello", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 1);
    const contract = { ...rigContract, contractHash: new Uint8Array(32).fill(2) };
    const effects = rig.handle({
      type: "configure",
      contract,
      options: queueOptions(),
    });
    expect(sentTo(effects, worker.channel)[0]).toMatchObject({ case: "incompatible" });
    expect(rig.open("worker-0").hello({ contract })).toMatchObject({ case: "admit" });
  });
});

describe("the queue's snapshot", () => {
  test("shows counts, the oldest ready job, the deficit and workers", () => {
    const rig = new DemandRig({ desiredProviders: 3 });
    const worker = rig.worker("worker-0", 2);
    rig.handle({ type: "rtt", nodeId: "worker-0", rttMs: 0.4 });
    for (let index = 0; index < 5; index++) rig.add();
    worker.complete();
    rig.add({ delayMs: 100 });
    rig.elapse(50);
    expect(rig.queue.snapshot(rig.nowMs)).toMatchObject({
      counts: { ready: 3, running: 1, delayed: 1, done: 1 },
      pendingJobs: 5,
      pendingBytes: 5,
      oldestReadySeconds: 0.05,
      deficit: 2,
      workers: [{ id: "worker-0", rttMs: 0.4, running: 1, credit: 0 }],
    });
  });
});

test("counts every ready job of a paused queue as blocked", () => {
  const rig = new DemandRig();
  rig.add();
  expect(rig.queue.snapshot(rig.nowMs).blockedJobs).toBe(0);
  rig.setPaused(true);
  expect(rig.queue.snapshot(rig.nowMs).blockedJobs).toBe(1);
});

test("extra calls of advance are harmless", () => {
  const rig = new DemandRig();
  rig.worker("worker-0", 1);
  rig.add();
  rig.elapse(1_000);
  expect(rig.queue.advance(rig.nowMs)).toEqual([]);
  expect(rig.queue.advance(rig.nowMs)).toEqual([]);
});
