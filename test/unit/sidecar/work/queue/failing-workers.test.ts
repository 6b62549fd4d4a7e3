/** Which worker gets a retry, and how long a retry waits for it. */
import { describe, expect, test } from "vitest";
import type { Lease } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig, type RigWorker, sentTo } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";

const atOnce = { delayMs: 0 };

const sequencesOf = (worker: RigWorker): number[] =>
  worker.deliveries().map(({ lease }) => Number(lease?.sequence));

/** One worker is busy. The other is free, and has failed a job whose retry is ready. */
function retryWaits(options: ConstructorParameters<typeof DemandRig>[0] = {}) {
  const rig = new DemandRig({ lease: { durationMs: 3_600_000 }, ...options });
  const good = rig.worker("good", 1);
  rig.add();
  const broken = rig.worker("broken", 100);
  const retry = rig.add({ orderingKey: "k" });
  broken.fail(undefined, atOnce);
  return { rig, good, broken, retry };
}

test("a retry that a new request replaces is a first attempt, also for a failing worker", () => {
  const rig = new DemandRig({ lease: { durationMs: 3_600_000 } });
  rig.worker("good", 1);
  rig.add();
  const broken = rig.worker("broken", 100);
  rig.add({ uniqueKey: "k" });
  broken.fail(undefined, atOnce);
  expect(sequencesOf(broken)).toHaveLength(1);
  rig.add({ uniqueKey: "k" });
  expect(sequencesOf(broken)).toHaveLength(2);
});

test("a failing worker does not get a retry on its spare credit", () => {
  const rig = new DemandRig({ lease: { durationMs: 3_600_000 } });
  rig.worker("good", 1);
  rig.add();
  const broken = rig.worker("broken", 1);
  rig.add({ tenant: "small" });
  broken.fail(undefined, atOnce);
  broken.send({ case: "credit", value: { limit: 1n, revision: 2n, spareLimit: 1n } });
  expect(sequencesOf(broken)).toHaveLength(1);
});

interface Worker {
  readonly runMs: number;
  /** Whether its n-th attempt fails. */
  readonly fails: (attempt: number) => boolean;
}

const brokenWorker: Worker = { runMs: 10, fails: () => true };
const goodWorker: Worker = { runMs: 500, fails: () => false };

/** Runs workers with four slots each until all jobs have ended. */
function run(rig: DemandRig, workers: readonly Worker[]) {
  const running = workers.map((worker, index) => {
    const leases: { readonly lease: Lease | undefined; readonly endMs: number }[] = [];
    return { ...worker, worker: rig.worker(`worker-${String(index)}`, 4), leases, ended: 0 };
  });
  const startMs = rig.nowMs;
  while (rig.queue.openJobs > 0) {
    const effects = rig.effects.splice(0);
    for (const one of running) {
      const { worker, leases, runMs } = one;
      for (const kind of sentTo(effects, worker.channel)) {
        if (kind.case !== "deliver") continue;
        for (const { lease } of kind.value.jobs) leases.push({ lease, endMs: rig.nowMs + runMs });
      }
      while ((leases[0]?.endMs ?? Infinity) <= rig.nowMs) {
        const lease = leases.shift()?.lease;
        one.ended += 1;
        if (one.fails(one.ended)) worker.fail(lease);
        else worker.complete(lease);
        worker.credit(1);
      }
    }
    rig.elapse(10);
  }
  const { done, dead } = rig.queue.snapshot(rig.nowMs).totals;
  return { done, dead, tookMs: rig.nowMs - startMs };
}

describe("with five attempts, no job dies and the good worker is never idle", () => {
  const flakyWorker: Worker = { runMs: 500, fails: (attempt) => attempt % 20 === 0 };
  test.each([
    ["beside a broken worker", 100, [brokenWorker, goodWorker]],
    ["beside six broken workers", 100, [...Array(6).fill(brokenWorker), goodWorker]],
    ["in a backlog of 10,000 jobs", 10_000, [brokenWorker, goodWorker]],
    ["if it fails now and then itself", 1_000, [brokenWorker, flakyWorker]],
  ])("%s", (_name, count, workers: Worker[]) => {
    const rig = new DemandRig({ retry: { maxAttempts: 5 } });
    for (let index = 0; index < count; index++) rig.add();
    const { tookMs, ...ended } = run(rig, workers);
    expect(ended).toEqual({ done: count, dead: 0 });
    expect(tookMs).toBeLessThan(1.1 * (count / 4) * goodWorker.runMs);
  });
});

describe("a retry", () => {
  test("goes to a free worker that has not failed, however late it is ready", () => {
    const rig = new DemandRig();
    const broken = rig.worker("broken", 10);
    const sequence = rig.add();
    broken.fail(undefined, { delayMs: 5_000 });
    const good = rig.worker("good", 10);
    rig.elapse(5_000);
    good.release();
    expect(sequencesOf(good)).toEqual([sequence, sequence]);
  });

  test("waits for a busy worker, and keeps its place and its ordering key", () => {
    const { rig, good, broken, retry } = retryWaits();
    rig.add({ orderingKey: "k" });
    good.credit(2);
    expect(sequencesOf(broken)).toEqual([retry]);
    expect(sequencesOf(good).slice(1)).toEqual([retry]);
  });

  test("holds up no first attempt, of any key or priority", () => {
    const { rig, broken, retry } = retryWaits();
    const added = [{}, { tenant: "other" }, { priority: 0 }].map((it) => rig.add(it));
    expect(sequencesOf(broken)).toEqual([retry, ...added]);
  });

  test("loses no turn of its tenant to the first attempts that pass it", () => {
    const { rig, good, broken, retry } = retryWaits();
    broken.credit(-99);
    rig.add();
    rig.add({ tenant: "other" });
    broken.credit(1);
    good.credit(1);
    expect(sequencesOf(good).at(-1)).toBe(retry);
  });

  test("goes to the idle worker within a minute if the other one stays busy", () => {
    const { rig, broken, retry } = retryWaits({ retry: { maxAttempts: 10 } });
    for (let failed = 1; failed < 10; failed++) {
      expect(rig.job(retry).state).toBe("ready");
      rig.elapse(60_000);
      broken.fail(undefined, atOnce);
    }
    expect(rig.job(retry).state).toBe("dead");
  });

  test("stops waiting when the other worker is lost", () => {
    const { rig, good, retry } = retryWaits();
    good.lost();
    expect(rig.job(retry).state).toBe("running");
  });

  test("waits for a worker between two pulls, but not for one that has stopped pulling", () => {
    const { rig, good, broken, retry } = retryWaits();
    for (let count = 0; count < 5; count++) {
      rig.add();
      broken.fail(undefined, atOnce);
    }
    good.complete();
    expect(rig.job(retry).state).toBe("ready");
    rig.elapse(10_000);
    expect(rig.queue.tally().waiting).toBe(0);
  });

  test("does not wait if no other worker takes jobs", () => {
    const rig = new DemandRig();
    rig.worker("without a program");
    const notReady = rig.worker("not ready", 1);
    rig.add();
    notReady.send({ case: "notReady", value: { kind: 1, port: 80 } });
    const only = rig.worker("only", 100);
    const sequence = rig.add();
    for (let count = 0; count < 10; count++) only.fail(undefined, atOnce);
    expect(rig.job(sequence)).toMatchObject({ state: "running", failed: 10 });
  });

  test("does not wait while all workers fail, and hardly when one has recovered", () => {
    const rig = new DemandRig();
    const first = rig.worker("first");
    const second = rig.worker("second");
    for (const worker of [first, second, first]) {
      for (let count = 0; count < 10; count++) {
        rig.add();
        worker.credit(1);
        worker.fail(undefined, { delayMs: 1 });
      }
    }
    rig.elapse(1);
    for (const worker of [first, second]) worker.credit(2);
    expect(rig.queue.tally().running).toBe(4);
    second.complete();
    rig.elapse(250);
    first.credit(1);
    expect(rig.queue.tally().running).toBe(4);
  });

  test("avoids the worker again after a failover, once that has failed again", () => {
    const { rig: before, good, retry } = retryWaits();
    const rig = restoreQueue(before, new DemandRig());
    const broken = rig.worker("broken", 10);
    rig.open("good").hello({ held: good.deliveries().flatMap(({ lease }) => lease ?? []) });
    broken.fail(undefined, atOnce);
    expect(rig.job(retry)).toMatchObject({ state: "ready", failed: 2 });
  });

  test("is explained by the free worker that fails, and by the busy one", () => {
    const { rig, retry } = retryWaits();
    expect(rig.queue.explain(retry, rig.nowMs)?.reasons).toEqual([
      { code: "WORKER_FAILING", worker: "broken", failedInARow: 1 },
      { code: "NO_CREDIT", connected: 1, slots: 4, running: 1 },
    ]);
  });
});

describe("a worker that fails alone", () => {
  test("gets one retry as a probe, and all after a result", () => {
    const { rig, broken } = retryWaits();
    for (let count = 0; count < 5; count++) {
      rig.add();
      broken.fail(undefined, atOnce);
    }
    rig.elapse(60_000);
    expect(rig.queue.tally().waiting).toBe(5);
    broken.complete();
    expect(rig.queue.tally().waiting).toBe(0);
  });

  test("is not blamed for a job that no attempt could mend", () => {
    const { rig, broken, retry } = retryWaits();
    rig.add();
    broken.fail(undefined, { retryable: false });
    rig.add();
    broken.reject();
    expect(rig.queue.explain(retry, rig.nowMs)?.reasons[0]).toMatchObject({ failedInARow: 1 });
  });

  test("hears of no backlog that it would not get", () => {
    const { rig, broken } = retryWaits();
    const hasBacklog = () =>
      broken.received().some((kind) => kind.case === "backlog" && kind.value.ready > 0);
    broken.credit(-99);
    expect(hasBacklog()).toBe(false);
    rig.add();
    expect(hasBacklog()).toBe(true);
  });

  test("stays within maxRunning", () => {
    const { rig } = retryWaits({ maxRunning: { demand: 3 } });
    for (let count = 0; count < 5; count++) rig.add();
    expect(rig.queue.tally().running).toBe(3);
  });
});
