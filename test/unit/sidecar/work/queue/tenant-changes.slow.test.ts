import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { maxIdleTenants } from "../../../../../sidecar/work/jobs/tenants/tenants.ts";
import { tenantLimits } from "../../../../../sidecar/work/jobs/tenants/tenant-records.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";
import { ReplicatedPods } from "../replicated-pods.ts";
import {
  ChangeTenantSchema,
  ReadTenantsSchema,
} from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Delivery } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";

const weight = { case: "configure", value: { weight: 2 } } as const;
const pause = { case: "pause", value: {} } as const;
const changed = { response: { value: true } };

function withAllRecords(options = {}): DemandRig {
  const rig = new DemandRig(options);
  for (let index = 0; index < tenantLimits.recordsOfCalls; index++) {
    rig.changeTenant(`tenant-${index}`, index % 2 === 0 ? weight : pause);
  }
  return rig;
}

describe("with all records that calls may make", () => {
  test("one more is refused, also after a failover, until one is removed", () => {
    const rig = restoreQueue(withAllRecords(), new DemandRig());
    for (const kind of [weight, pause]) {
      expect(rig.changeTenant("new", kind)).toMatchObject({ refusal: { bound: 10_000 } });
    }
    expect(rig.changeTenant("tenant-0", pause)).toMatchObject(changed);
    rig.resumeTenant("tenant-1");
    expect(rig.changeTenant("new", weight)).toMatchObject(changed);
  });

  test("a worker that extends the pause of a call frees no record", () => {
    const rig = withAllRecords();
    rig.resumeTenant("tenant-1");
    const worker = rig.worker("worker", 1);
    rig.add({ tenant: "tenant-1" });
    rig.changeTenant("tenant-1", { case: "pause", value: { durationMs: 1_000 } });
    worker.fail(worker.lease(), { pauseTenantMs: 60_000 });
    expect(rig.changeTenant("new", weight)).toMatchObject({ refusal: { bound: 10_000 } });
  });

  test("workers can still pause any number of tenants, and drop none of those records", () => {
    const rig = withAllRecords({ retention: { maxJobs: 0 } });
    const worker = rig.worker("worker");
    for (let index = 0; index < maxIdleTenants + 10; index++) {
      const sequence = rig.add({ tenant: `paused-${index}` });
      worker.credit(1);
      worker.fail(worker.lease(), { pauseTenantMs: 60_000 });
      rig.cancel(sequence);
      rig.effects.length = 0;
    }
    rig.elapse(1);
    // One more record says that outcomes were dropped.
    expect(rig.queue.sequences()).toHaveLength(maxIdleTenants + tenantLimits.recordsOfCalls + 1);
    rig.elapse(8 * 24 * 3_600_000);
    expect(rig.queue.sequences()).toHaveLength(tenantLimits.recordsOfCalls);
  });

  test("they take no room from the jobs of a window, but are charged to the pod", () => {
    const { queue } = withAllRecords();
    expect(queue.bytes.open).toBe(0);
    expect(queue.charge).toMatchObject({ endedBytes: 0 });
    expect(queue.charge.heapBytes).toBeGreaterThan(10_000 * 1_024);
  });
});

test.each([
  { slots: 1, others: 1, weight: 3 },
  { slots: 2, others: 1, weight: 3 },
  { slots: 3, others: 1, weight: 3 },
  { slots: 6, others: 1, weight: 3 },
  { slots: 8, others: 10, weight: 10 },
])("a weight of $weight gets its share of $slots slots beside $others tenants", (plan) => {
  const rig = new DemandRig();
  rig.changeTenant("0", { case: "configure", value: { weight: plan.weight } });
  for (let job = 0; job < 500 * (plan.others + 1); job++) {
    rig.add({ tenant: String(job % (plan.others + 1)) });
  }
  const worker = rig.open("worker");
  worker.hello({ capacity: plan.slots });
  const running: Delivery[] = [];
  const tenants: (string | undefined)[] = [];
  while (tenants.length < 500) {
    rig.effects.length = 0;
    worker.credit(1);
    running.push(...worker.deliveries());
    worker.started();
    rig.elapse(100);
    const ended = running.length === plan.slots ? running.shift() : undefined;
    if (ended === undefined) continue;
    worker.complete(ended.lease);
    tenants.push(ended.tenant);
  }
  const share = tenants.filter((it) => it === "0").length / tenants.length;
  expect(share).toBeCloseTo(plan.weight / (plan.weight + plan.others), 1);
});

test("an erasure refuses the adds that wait for room, and replaces the reason of a pause", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait" } });
  rig.changeTenant("gone", { case: "pause", value: { reason: "unpaid" } });
  const sequence = rig.add({ tenant: "gone" });
  for (const tenant of ["gone", "kept"]) rig.tryAdd({ tenant });
  rig.call({ type: "admin", request: { case: "beginErasure", value: "gone" } });
  expect(JSON.stringify(rig.queue.explain(sequence, rig.nowMs))).not.toContain("unpaid");
  rig.bulk("erase", { tenant: "gone" });
  expect(rig.list()).toMatchObject([{ tenant: "kept" }]);
});

test("jobs that a tenant's pause or limit holds back ask for no worker", () => {
  const rig = new DemandRig();
  rig.changeTenant("paused", pause);
  rig.changeTenant("limited", { case: "configure", value: { maxRunning: 2 } });
  rig.changeTenant("slow", { case: "configure", value: { rateLimit: { perSecond: 1, burst: 3 } } });
  for (const tenant of ["paused", "limited", "slow", "free"]) {
    for (let job = 0; job < 10; job++) rig.add({ tenant });
  }
  expect(rig.queue.snapshot(rig.nowMs).blockedJobs).toBe(10 + 8 + 7);
});

test("a new primary does not give a tenant the burst that it may just have used", () => {
  const first = new DemandRig();
  first.changeTenant("a", { case: "configure", value: { rateLimit: { perSecond: 1, burst: 5 } } });
  for (let job = 0; job < 5; job++) first.add({ tenant: "a" });
  const rig = restoreQueue(first, new DemandRig());
  const worker = rig.worker("worker", 5);
  rig.elapse(2_500);
  expect(worker.deliveries()).toHaveLength(2);
});

test("the reason of a worker's pause is one short line, without the error's causes", () => {
  const rig = new DemandRig();
  const worker = rig.worker("worker", 2);
  const reasons = ["a\nb; caused by a secret", "x".repeat(4_000)].map((message, index) => {
    const sequence = rig.add({ tenant: String(index) });
    const error = { code: "BUSY", message, retryable: true };
    worker.send({ case: "fail", value: { lease: worker.lease(), error, pauseTenantMs: 1_000 } });
    return rig.queue.explain(sequence, rig.nowMs)?.reasons[0];
  });
  expect(reasons).toMatchObject([
    { reason: "BUSY: a b" },
    { reason: expect.stringMatching(/^.{256}$/) },
  ]);
});

test("the settings and pauses of 10,000 tenants outlast a killed primary", async () => {
  const pods = await ReplicatedPods.start();
  const pod = pods.role("forwarder");
  const demand = "echo";
  const names = Array.from({ length: 10_000 }, (_, index) => `tenant-${index}`).sort();
  const kinds = [
    { case: "configure", value: { weight: 2 } },
    { case: "pause", value: { reason: "unpaid" } },
  ] as const;
  for (let first = 0; first < names.length; first += 500) {
    const calls = names.slice(first, first + 500).map((name, index) => {
      const value = create(ChangeTenantSchema, { name, kind: kinds[index % 2] });
      return pod.work.call({ demand, case: "changeTenant", value });
    });
    await pods.response(Promise.all(calls));
  }
  await pods.kill(pods.role("primary"));
  const found: string[] = [];
  let cursor: string | undefined;
  do {
    const value = create(ReadTenantsSchema, { managed: true, cursor });
    const page = await pods.value(pod.work.call({ demand, case: "readTenants", value }));
    found.push(
      ...page.tenants.map((it) => `${it.name} ${it.settings?.weight ?? it.pause?.reason}`),
    );
    cursor = page.next;
  } while (cursor !== undefined);
  expect(found).toEqual(names.map((name, index) => `${name} ${index % 2 === 0 ? 2 : "unpaid"}`));
});
