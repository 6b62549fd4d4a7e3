/** Distinct keys of any kind cost bounded memory once their jobs have ended. */
import { expect, test } from "vitest";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { chargeLimit } from "../../../../../sidecar/work/host/memory-ledger.ts";
import { bytesPerKey } from "../../../../../sidecar/work/jobs/keys/retained-keys.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { fuzzScale } from "../../../../support/test-seed.ts";

const jobs = 40_000 * fuzzScale;

test("keys of finished jobs are retained only within the retention limits", () => {
  const keys = { maxJobs: 1_000, maxAgeMs: 86_400_000 };
  const rig = new DemandRig({
    retention: { maxJobs: 0, keys },
    maxRunning: { perTenant: 1 },
    rateLimit: { perTenant: { perSecond: 1, burst: 1 } },
  });
  const worker = rig.worker("worker-0");
  const heapBytesAfter = (from: number, to: number): number => {
    for (let count = from; count < to; count++) {
      const key = String(count);
      rig.effects.length = 0;
      rig.elapse(1);
      worker.credit(1);
      const inLine = count % 2 === 0 ? { uniqueKey: key } : { orderingKey: key };
      rig.cancel(rig.add({ tenant: key, idempotencyKey: key, kind: key, ...inLine }));
    }
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const beforeBytes = heapBytesAfter(0, 10_000);
  // One forgotten entry of a Map for each key would take more than 40 bytes.
  expect((heapBytesAfter(10_000, jobs) - beforeBytes) / (jobs - 10_000)).toBeLessThan(25);
  expect(rig.queue.grantCount).toBeGreaterThan(jobs - 1_001);
});

function usedBytes(): number {
  // The second collection frees the buffers that the first has found.
  collectGarbage();
  collectGarbage();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Keys that are strings of their own, as those from a socket are. */
const keyOf = (count: number): string => Buffer.from(String(count).padEnd(36, "-")).toString();

test("the keys, kinds and tenants of finished jobs are charged in full", () => {
  const perTenant = { perSecond: 0.001, burst: 1 };
  const rig = new DemandRig({ retention: { maxJobs: 0 }, rateLimit: { perTenant } });
  const beforeBytes = usedBytes();
  for (let count = 0; count < jobs; count++) {
    const key = keyOf(count);
    rig.effects.length = 0;
    rig.cancel(rig.add({ tenant: key, kind: key, uniqueKey: key, idempotencyKey: key }));
  }
  const bytes = usedBytes() - beforeBytes;
  expect(bytes).toBeLessThan(rig.queue.charge.totalBytes);
  expect(bytes).toBeGreaterThan(rig.queue.charge.totalBytes / 2);
});

test("a default sidecar holds a million keys of one tenant, and forgets none", () => {
  const mib = 1_048_576;
  const limit = chargeLimit({ limitBytes: 563 * mib, heapLimitBytes: 336 * mib });
  const rig = new DemandRig({ retention: { maxJobs: 0 } });
  rig.queue.setMemories([{ nodeId: "web-0", limit, others: noCharge }]);
  const keyed = (count: number) => ({ tenant: "acme", idempotencyKey: `order-${count}` });
  const first = rig.job(rig.add(keyed(0))).id;
  const beforeBytes = usedBytes();
  for (let count = 1; count < 1_000_000; count += 1_000) {
    rig.effects.length = 0;
    rig.tick(() => {
      for (let index = 0; index < 1_000; index++)
        rig.tryAdd({ ...keyed(count + index), deadlineMs: 1 });
    });
    rig.elapse(1);
  }
  rig.effects.length = 0;
  expect(rig.queue.report(rig.nowMs).keyRoom?.count).toBe(1_000_001);
  expect((usedBytes() - beforeBytes) / 1_000_000).toBeLessThan(bytesPerKey);
  expect(rig.tryAdd(keyed(0))).toMatchObject({ id: first, created: false });
});
