import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { SettledStatus } from "../../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Rate } from "../../../../../../runtime/pure/token-bucket.ts";
import { maxIdleTenants } from "../../../../../../sidecar/work/jobs/tenants/tenants.ts";
import { DemandRig, rigContract } from "../../../../../support/demand-rig.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../../support/engine-options.ts";
import {
  mixedAdds,
  QueuePlayer,
  restoreQueue,
  type SeenJob,
  stepsOf,
  unblockedJobs,
} from "../../queue-steps.ts";
import type { AddOptions } from "../../../../../../sidecar/work/core/add-options.ts";

const keyOf = ({ options }: SeenJob): string => options.tenant ?? "";
/** Intervals are whole milliseconds, so that the model and the engine round alike. */
const rates = fc.record({ perSecond: fc.constantFrom(2, 5, 20), burst: fc.constantFrom(1, 2, 4) });
const scoped = <T>(limit: fc.Arbitrary<T>) =>
  fc.record({ demand: limit, perTenant: limit }, { requiredKeys: [] });
const anyLimits = fc.record({
  maxRunning: scoped(fc.integer({ min: 1, max: 4 })),
  rateLimit: scoped(rates),
});

/** The promise itself: no window of t seconds has more than burst + t × perSecond of the times. */
function obeys(timesMs: readonly number[], rate: Rate | undefined): boolean {
  if (rate === undefined) return true;
  return timesMs.every((fromMs, first) =>
    timesMs
      .slice(first)
      .every((toMs, index) => index + 1 <= rate.burst + ((toMs - fromMs) * rate.perSecond) / 1e3),
  );
}

test("through failovers, a job is granted exactly if no limit forbids it", async () => {
  const property = fc.property(anyLimits, stepsOf(mixedAdds), (limits, steps) => {
    const { maxRunning, rateLimit } = limits;
    const player = new QueuePlayer(limits);
    const grants: { readonly key: string; readonly atMs: number }[] = [];
    let beganAtMs = player.rig.nowMs;
    let earlierGrants = 0;
    const allows = (
      scope: "demand" | "perTenant",
      key: string,
      more: readonly string[],
    ): boolean => {
      const counts = (it: string): boolean => scope === "demand" || it === key;
      const running = [...player.inState("running").map(keyOf), ...more].filter(counts).length;
      // A queue begins as if a whole burst had just been granted.
      const times = [
        ...Array<number>(rateLimit[scope]?.burst ?? 0).fill(beganAtMs),
        ...grants.slice(earlierGrants).flatMap((it) => (counts(it.key) ? it.atMs : [])),
        ...[...more.filter(counts), key].map(() => player.rig.nowMs),
      ];
      return running < (maxRunning[scope] ?? Infinity) && obeys(times, rateLimit[scope]);
    };
    for (const step of steps) {
      const runnable: string[] = [];
      for (const key of step.is === "pull" ? unblockedJobs(player).map(keyOf) : []) {
        if (allows("demand", key, runnable) && allows("perTenant", key, runnable))
          runnable.push(key);
      }
      const allowed = ["a", "b", "c", ""].filter(
        (key) => runnable.length > 0 && allows("perTenant", key, []),
      );
      const { counts, blockedJobs } = player.rig.queue.snapshot(player.rig.nowMs);
      const job = player.play(step);
      if (step.is === "failover") {
        beganAtMs = player.rig.nowMs;
        earlierGrants = grants.length;
      }
      if (step.is !== "pull") continue;
      expect(counts.ready - blockedJobs).toBe(runnable.length);
      expect(job !== undefined).toBe(runnable.length > 0);
      if (job === undefined) continue;
      expect(allowed).toContain(keyOf(job));
      grants.push({ key: keyOf(job), atMs: player.rig.nowMs });
    }
    expect(
      obeys(
        grants.map(({ atMs }) => atMs),
        rateLimit.demand,
      ),
    ).toBe(true);
  });
  await fc.assert(property, { numRuns: 150 });
});

test("grants that wait for the backup obey the rate when they are sent, and all are sent", async () => {
  const stalls = fc.array(fc.tuple(fc.nat(1_500), fc.nat(3)), { maxLength: 20 });
  const scopes = fc.constantFrom("demand", "perTenant");
  const property = fc.property(scopes, rates, stalls, (scope, rate, waits) => {
    const rig = new DemandRig({ rateLimit: { [scope]: rate }, lease: { durationMs: 1e9 } });
    rig.queue.holdGrants();
    rig.worker("worker-0", 100);
    for (let count = 0; count < 20; count++) rig.add({ tenant: "a" });
    const sentAtMs: number[] = [];
    for (const [waitMs, behind] of [...waits, ...Array<[number, number]>(21).fill([500, 0])]) {
      rig.elapse(waitMs);
      const through = rig.queue.grantCount - behind;
      rig.queue.grantsSent(through, rig.nowMs);
      while (sentAtMs.length < through) sentAtMs.push(rig.nowMs);
    }
    expect(obeys(sentAtMs, rate)).toBe(true);
    expect(sentAtMs).toHaveLength(20);
  });
  await fc.assert(property);
});

test.each(["demand", "perTenant"])("a timer grants at the full rate of %s", (scope) => {
  const rig = new DemandRig({ rateLimit: { [scope]: { perSecond: 7, burst: 3 } } });
  const worker = rig.worker("worker-0", 100);
  for (let count = 0; count < 100; count++) rig.add();
  rig.elapse(10_001);
  expect(worker.deliveries()).toHaveLength(70);
});

test("a queue has no tokens after a failover, however long it was idle", () => {
  const options = { rateLimit: { perTenant: { perSecond: 1, burst: 5 } } };
  const from = new DemandRig(options);
  from.add({ tenant: "a" });
  from.elapse(60_000);
  const to = restoreQueue(from, new DemandRig(options));
  const worker = to.worker("worker-0", 9);
  to.elapse(999);
  expect(worker.deliveries()).toHaveLength(0);
  to.elapse(1);
  expect(worker.deliveries()).toHaveLength(1);
});

test("a key that was evicted by a flood of other keys gets no new burst", () => {
  const rig = new DemandRig({ rateLimit: { perTenant: { perSecond: 0.001, burst: 1 } } });
  const worker = rig.worker("worker-0", 9);
  rig.elapse(1_000_000);
  rig.add({ tenant: "a" });
  worker.complete();
  rig.elapse(1);
  for (let count = 0; count < maxIdleTenants; count++) {
    rig.effects.length = 0;
    worker.credit(1);
    rig.cancel(rig.add({ tenant: String(count) }));
  }
  const again = rig.add({ tenant: "a" });
  const unknown = rig.add({ tenant: "b" });
  rig.elapse(999_998);
  expect([rig.job(again).state, rig.job(unknown).state]).toEqual(["ready", "ready"]);
  rig.elapse(1);
  expect(rig.job(again).state).toBe("running");
});

test("new limits apply at once, and so does their removal", () => {
  const rig = new DemandRig({ maxRunning: { perTenant: 1 } });
  const worker = rig.worker("worker-0", 9);
  for (let count = 0; count < 5; count++) rig.add({ tenant: "a" });
  const grantedWith = (options: PartialDemandOptions): number => {
    rig.handle({ type: "configure", contract: rigContract, options: queueOptions(options) });
    return worker.deliveries().length;
  };
  expect(grantedWith({ maxRunning: { perTenant: 2 } })).toBe(2);
  expect(grantedWith({ rateLimit: { perTenant: { perSecond: 1, burst: 9 } } })).toBe(2);
  expect(grantedWith({})).toBe(5);
});

test("an explanation names each limit that stops the job", () => {
  const rateLimit = { demand: { perSecond: 1, burst: 1 } };
  const rig = new DemandRig({ maxRunning: { perTenant: 1 }, rateLimit });
  rig.worker("worker-0", 9);
  rig.add();
  const second = rig.add();
  rig.elapse(1_400);
  expect(rig.queue.explain(second, rig.nowMs)?.reasons).toEqual([
    { code: "MAX_RUNNING", scope: "perTenant", limit: 1 },
    { code: "RATE_LIMITED", scope: "demand", remainingMs: 600 },
  ]);
});

test("a window may load a key without jobs at its first token, before its bucket is full", () => {
  const rig = new DemandRig({ rateLimit: { perTenant: { perSecond: 1, burst: 100 } } });
  const { paging } = rig.queue;
  paging.forget(rig.add({ tenant: "a" }));
  expect(paging.isBlocked("a")).toBe(true);
  rig.queue.advance(rig.nowMs + 1_000);
  expect(paging.isBlocked("a")).toBe(false);
});

describe("fail with pauseTenant", () => {
  function paused(fields: { readonly retryable?: boolean } = {}) {
    const rig = new DemandRig({ retry: { maxAttempts: 1 } });
    const worker = rig.worker("worker-0", 1);
    for (const tenant of ["a", "a", "b"]) rig.add({ tenant });
    worker.started();
    worker.fail(worker.lease(), { pauseTenantMs: 10_000, ...fields });
    return { rig, worker };
  }

  test("blocks only its key, counts no attempt, and sends the job to the back of its key", () => {
    const { rig, worker } = paused();
    expect(worker.fail(worker.lease(), { pauseTenantMs: 10_000 }).status).toBe(
      SettledStatus.ACCEPTED,
    );
    worker.credit(9);
    rig.elapse(9_999);
    expect(rig.queue.explain(2, rig.nowMs)?.reasons).toEqual([
      { code: "TENANT_PAUSED", reason: expect.any(String), remainingMs: 1 },
    ]);
    rig.elapse(1);
    const granted = worker
      .deliveries()
      .map(({ lease, attempt }) => `${lease?.sequence}/${attempt}`);
    expect(granted).toEqual(["1/1", "3/1", "2/1", "1/1"]);
    expect(rig.queue.sequences().length).toBe(3);
  });

  /** The first job is always paused, and the others are done. @returns sequence/pauses by grant. */
  function grantsOf(adds: readonly AddOptions[], failsOver: boolean): string[] {
    const player = new QueuePlayer({ maxRunning: { perTenant: 1 } });
    for (const options of adds) player.play({ is: "add", options });
    return Array.from({ length: 5 }, () => {
      player.play({ is: "pull" });
      const { lease, pauses = 0 } = player.worker.deliveries()[0] ?? {};
      if (lease?.sequence === 1n) player.worker.fail(lease, { pauseTenantMs: 100 });
      else player.worker.complete(lease);
      if (failsOver) player.play({ is: "failover" });
      player.rig.elapse(100);
      return `${lease?.sequence}/${pauses}`;
    });
  }

  test.each([false, true])(
    "lets the others run, and counts pauses (failovers: %s)",
    (failsOver) => {
      expect(grantsOf([{}, {}, {}], failsOver)).toEqual(["1/0", "2/0", "3/0", "1/1", "1/2"]);
    },
  );

  test.each([false, true])("retains the order of an ordering key (failovers: %s)", (failsOver) => {
    const adds = [{ orderingKey: "o" }, { orderingKey: "o" }, {}];
    expect(grantsOf(adds, failsOver)).toEqual(["1/0", "3/0", "1/1", "1/2", "1/3"]);
  });

  test("gives the tenant's lower priorities a turn after each pause", () => {
    expect(grantsOf([{ priority: 9 }, {}, {}], false)).toEqual(["1/0", "2/0", "1/1", "3/0", "1/2"]);
  });

  test("does not retry a job whose error is not retryable", () => {
    const { rig, worker } = paused({ retryable: false });
    worker.credit(9);
    expect([1, 2, 3].map((it) => rig.job(it).state)).toEqual(["dead", "ready", "running"]);
  });

  test("is not shortened by a later one", () => {
    const rig = new DemandRig();
    const worker = rig.worker("worker-0", 9);
    rig.add();
    rig.add();
    const [first, second] = worker.deliveries();
    worker.fail(first?.lease, { pauseTenantMs: 5_000 });
    worker.fail(second?.lease, { pauseTenantMs: 1_000 });
    rig.elapse(4_999);
    expect(worker.deliveries()).toHaveLength(2);
  });

  test("survives a failover, even without jobs of its key", () => {
    const { rig } = paused();
    for (const sequence of [1, 2, 3]) rig.cancel(sequence);
    rig.elapse(4_000);
    const next = restoreQueue(rig, new DemandRig());
    next.worker("worker-0", 9);
    const later = next.add({ tenant: "a" });
    next.elapse(5_999);
    expect(next.job(later).state).toBe("ready");
    next.elapse(1);
    expect(next.job(later).state).toBe("running");
  });
});

test("the snapshot counts the jobs that limits stop, and names only limits that are reached", () => {
  const rig = new DemandRig({ maxRunning: { demand: 2, perTenant: 1 } });
  const snapshot = () => rig.queue.snapshot(rig.nowMs);
  for (const tenant of "aaa") rig.add({ tenant });
  expect(snapshot().limited).toBeUndefined();
  rig.worker("worker-0", 10);
  expect(snapshot()).toMatchObject({
    blockedJobs: 2,
    limited: { jobs: 2, by: ["maxRunning.perTenant"] },
  });
  for (const tenant of "bc") rig.add({ tenant });
  expect(snapshot()).toMatchObject({
    blockedJobs: 3,
    limited: { jobs: 3, by: ["maxRunning.demand", "maxRunning.perTenant"] },
  });
});

test.each(["demand", "perTenant"])("only a job that has started uses a token of %s", (scope) => {
  const rig = new DemandRig({ rateLimit: { [scope]: { perSecond: 0.01, burst: 1 } } });
  rig.add({ tenant: "a" });
  const worker = rig.worker("worker-0", 9);
  rig.elapse(100_000);
  worker.release();
  worker.started();
  worker.release();
  expect(rig.queue.grantCount).toBe(2);
});
