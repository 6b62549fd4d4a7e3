import { expect, test } from "vitest";
import { explanationViewOf } from "../../../../../../sidecar/work/service/explanation-view.ts";
import { DemandRig } from "../../../../../support/demand-rig.ts";

const rateLimit = { demand: { perSecond: 1_000, burst: 10_000 } };
const error = { code: "THROTTLED", message: "Wait.", retryable: true };

function fullRig(): DemandRig {
  const rig = new DemandRig({ rateLimit, lease: { durationMs: 1e6, maxRuntimeMs: 1e6 } });
  rig.add({ delayMs: 1e9 });
  rig.elapse(10_000);
  return rig;
}

const runnableOf = ({ queue, nowMs }: DemandRig): number => {
  const { counts, blockedJobs } = queue.snapshot(nowMs);
  return counts.ready - blockedJobs;
};

function messagesOf({ queue, nowMs }: DemandRig, sequence: number): string {
  const explanation = queue.explain(sequence, nowMs) ?? expect.unreachable();
  return explanationViewOf(explanation, 0)
    .reasons.map(({ message }) => message)
    .join("\n");
}

test("the autoscaler and status count jobs, and not tokens", () => {
  const rig = fullRig();
  for (let count = 0; count < 50; count++) rig.add({ tenant: `t${count % 2}`, cost: 3_000 });
  expect(runnableOf(rig)).toBe(4);
  rig.worker("worker-0", 4);
  for (let count = 0; count < 7; count++) rig.add({ tenant: "t0", cost: 0 });
  expect(runnableOf(rig)).toBe(7);
  expect(rig.queue.snapshot(rig.nowMs).limited).toEqual({ jobs: 46, by: ["rateLimit.demand"] });
});

test("explain names a job's cost, urgent jobs, and the order by cost", () => {
  const rig = fullRig();
  rig.add({ cost: 20_000 });
  rig.worker("worker-0", 1);
  rig.add({ tenant: "other", cost: 5, priority: 10 });
  const [page, split] = [rig.add({ cost: 3_000 }), rig.add({ cost: 0 })];
  expect(messagesOf(rig, page)).toMatch(/this job's is 3000[^]*urgent jobs go first[^]*cost least/);
  expect(messagesOf(rig, split)).not.toMatch(/rateLimit|cost least/);
});

test("a worker's pause shows with its reason, causes no scale-up, and is never shortened", () => {
  const rig = fullRig();
  const [first] = [rig.add(), rig.add()];
  const worker = rig.worker("worker-0", 2);
  for (const [at, { lease }] of worker.deliveries().entries()) {
    worker.send({ case: "fail", value: { lease, error, pauseDemandMs: at === 0 ? 60_000 : 10 } });
  }
  rig.elapse(59_000);
  expect(messagesOf(rig, first)).toContain("until 1970-01-01T00:00:01.000Z: THROTTLED: Wait.");
  expect(rig.queue.snapshot(rig.nowMs).limited).toEqual({ jobs: 2, by: ["demand.pause"] });
  expect(runnableOf(rig)).toBe(0);
});

test("many absurd corrections hold the Demand for only a minute, and a date is still valid", () => {
  const rig = fullRig();
  const value = { rateLimit: { perSecond: 0.001, burst: 20 } };
  rig.changeTenant("a", { case: "configure", value });
  for (let count = 0; count < 20; count++) rig.add({ tenant: "a" });
  const worker = rig.worker("worker-0", 20);
  for (const { lease } of worker.deliveries()) {
    worker.send({ case: "complete", value: { lease, result: new Uint8Array(1), cost: 1e9 } });
  }
  const own = rig.add({ tenant: "a" });
  rig.add({ tenant: "b" });
  rig.elapse(59_000);
  expect(runnableOf(rig)).toBe(0);
  rig.elapse(1_001);
  expect(runnableOf(rig)).toBe(1);
  expect(messagesOf(rig, own)).toContain(
    "tenant.rateLimit allows the next job of its tenant at 2286",
  );
});

test("one absurd urgent job does not make the next ones wait for hours", () => {
  const rig = fullRig();
  rig.add({ priority: 10, cost: 1e9 });
  const next = rig.add({ priority: 10, cost: 1_000 });
  for (let count = 0; count < 200; count++) rig.add({ cost: 1_000 });
  rig.worker("worker-0", 200);
  rig.elapse(75_000);
  expect(rig.job(next).state).toBe("running");
});
