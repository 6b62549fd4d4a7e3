import { describe, expect, test } from "vitest";
import type { JobFilter } from "../../../../../sidecar/work/jobs/job-filter.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreAtOnce, recordsOf, restoreQueue } from "../queue-steps.ts";

const hourMs = 3_600_000;

/** A queue whose worker takes one job for each call. */
function queue() {
  const rig = new DemandRig({ lease: { durationMs: 1_000 } }, { random: 0.999 });
  const worker = rig.worker("worker");
  const take = () => {
    if (rig.queue.tally().waiting === 0) rig.add();
    worker.credit(1);
    worker.started();
    return worker.lease();
  };
  const fail = (code: string, delayMs = hourMs): number => {
    const lease = take();
    worker.send({ case: "fail", value: { lease, delayMs, error: { code, retryable: true } } });
    return Number(lease.sequence);
  };
  const times = (count: number, act: () => unknown) => Array.from({ length: count }, act);
  const succeed = (count: number) => times(count, () => worker.complete(take()));
  /** @returns the jobs that have become ready. */
  const run = (filter: JobFilter = {}, limit?: number) => {
    const delayed = rig.sequences({ state: "delayed" });
    rig.bulk("redrive", { state: "delayed", ...filter }, { limit });
    return delayed.filter((it) => rig.job(it).state !== "delayed");
  };
  const failing = () => rig.queue.report(rig.nowMs).failing;
  return { rig, worker, take, fail, times, succeed, run, failing };
}

describe("failing work", () => {
  test("is reported with its most common error while jobs wait, and until they are done", () => {
    const { rig, fail, times, succeed, run, failing } = queue();
    fail("OTHER");
    times(4, () => fail("SMTP_DOWN"));
    expect(failing()).toEqual({ code: "SMTP_DOWN", retrying: 5, failed: 5, done: 0 });
    rig.elapse(hourMs / 2);
    expect(failing()).toMatchObject({ code: "SMTP_DOWN", retrying: 5 });
    run();
    succeed(5);
    expect(failing()).toBeUndefined();
  });

  test("is reported if every other attempt fails, and no longer once ten have succeeded", () => {
    const { rig, fail, times, succeed, failing } = queue();
    rig.add({ delayMs: hourMs });
    times(20, () => [fail("FLAKY", 0), succeed(1)]);
    expect(failing()).toEqual({ code: "FLAKY", retrying: 0, failed: 20, done: 20 });
    succeed(9);
    expect(failing()).toBeUndefined();
  });

  test("is one job that fails again and again, but not a stray failure", () => {
    const { rig, fail, failing } = queue();
    const reports = [1, 2, 3].map(() => (rig.elapse(10), fail("POISON", 10), failing()));
    expect(reports).toMatchObject([undefined, undefined, { code: "POISON", retrying: 1 }]);
  });

  test("is not the rare failures of a busy queue", () => {
    const { fail, times, succeed, failing } = queue();
    times(8, () => [succeed(20), fail("RARE")]);
    expect(failing()).toBeUndefined();
  });
});

describe("jobs that wait for a retry", () => {
  test("are grouped by code, also after a failover or a restart that has no leases", () => {
    const { rig, fail, take } = queue();
    rig.add({ delayMs: hourMs });
    const [, , cancelled = 0] = ["A", "A", "A", "B"].map((code) => fail(code));
    rig.cancel(cancelled);
    take();
    rig.elapse(1_000);
    const groups = [
      ["A", 2],
      ["LEASE_LOST", 1],
      ["B", 1],
    ].map(([code, count]) => ({ code, count }));
    const restarted = new DemandRig();
    const records = recordsOf(rig.queue, rig.nowMs);
    for (const { record } of records) if (record.case === "job") record.value.lease = undefined;
    restoreAtOnce(restarted, records, rig.queue.numbers);
    for (const { queue: it } of [rig, restoreQueue(rig, new DemandRig()), restarted]) {
      expect(it.retryGroups()).toMatchObject(groups);
    }
  });

  test("run by code or all at once, the oldest first, and a producer's delay stays", () => {
    const { rig, fail, run } = queue();
    const planned = rig.add({ delayMs: hourMs });
    const [first, other, second] = ["A", "B", "A"].map((code) => (rig.elapse(1), fail(code)));
    expect(run({ state: "dead" })).toEqual([]);
    expect(run({ olderThanMs: 10 })).toEqual([]);
    expect(run({ code: "A" }, 1)).toEqual([first]);
    expect(run({ ids: [rig.job(planned).id] })).toEqual([]);
    expect(run()).toEqual([other, second]);
    expect(rig.queue.tally()).toMatchObject({ waiting: 3, delayed: 1 });
  });
});

test("a redrive by id ends any delay, and the job keeps its run and its attempts", () => {
  const { rig, fail } = queue();
  const planned = rig.add({ delayMs: hourMs });
  const failed = fail("A");
  for (const sequence of [planned, failed]) rig.redrive(sequence);
  expect(rig.job(planned).state).toBe("ready");
  expect(rig.record(failed)).toMatchObject({ state: "ready", run: 1, failed: 1 });
});

test.each([
  [hourMs, 0],
  [2 * hourMs, 1],
])(
  "a job that has paused its tenant, with a delay of %i ms, can be made to run now",
  (delayMs, retries) => {
    const { rig, worker, take, run } = queue();
    const lease = take();
    worker.fail(lease, { pauseTenantMs: hourMs, delayMs });
    rig.resumeTenant();
    expect(run()).toHaveLength(retries);
    expect(take().sequence).toBe(lease.sequence);
  },
);

test("attempts that only pause their tenants are failures in no count", () => {
  const { rig, worker, take } = queue();
  for (const tenant of "abcdef") {
    rig.add({ tenant });
    worker.fail(take(), { pauseTenantMs: hourMs, delayMs: 2 * hourMs });
  }
  expect(rig.queue.report(rig.nowMs).failing).toBeUndefined();
  expect(rig.queue.retryGroups()).toEqual([]);
  expect(rig.queue.workerCounts()).toEqual([]);
  expect(rig.queue.tally().failed).toBe(0);
});
