/** Distinct keys of any kind cost bounded memory once their jobs have ended. */
import { expect, test } from "vitest";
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

function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

/** Keys that are strings of their own, as those from a socket are. */
const keyOf = (count: number): string => Buffer.from(String(count).padEnd(36, "-")).toString();

test("with default limits, distinct keys stay below 180 MiB, and all of it is counted", () => {
  const perTenant = { perSecond: 0.001, burst: 1 };
  const rig = new DemandRig({ retention: { maxJobs: 0 }, rateLimit: { perTenant } });
  const beforeBytes = heapBytes();
  for (let count = 0; count < jobs; count++) {
    const key = keyOf(count);
    rig.effects.length = 0;
    rig.cancel(rig.add({ tenant: key, uniqueKey: key, idempotencyKey: key }));
  }
  const usedBytes = heapBytes() - beforeBytes;
  const { open, ended } = rig.queue.bytes;
  expect(usedBytes).toBeLessThan(open + ended);
  expect(usedBytes).toBeGreaterThan((open + ended) / 2);
  // No more than 100,000 keys of each kind are kept.
  expect((open + ended) * Math.max(1, 100_000 / jobs)).toBeLessThan(180 * 1_048_576);
});

test("retained keys are counted in full if each has a kind of its own", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0 } });
  const beforeBytes = heapBytes();
  for (let count = 0; count < 10_000; count++) {
    rig.effects.length = 0;
    rig.cancel(rig.add({ kind: keyOf(count), idempotencyKey: keyOf(count) }));
  }
  expect(heapBytes() - beforeBytes).toBeLessThan(rig.queue.bytes.ended);
});

test("retained keys are counted in full if two tenants use each", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0 } });
  const beforeBytes = heapBytes();
  for (let count = 0; count < 10_000; count++) {
    rig.effects.length = 0;
    rig.cancel(rig.add({ tenant: keyOf(count % 2), idempotencyKey: keyOf(count >> 1) }));
  }
  expect(heapBytes() - beforeBytes).toBeLessThan(rig.queue.bytes.ended);
});

test("the oldest retained keys are evicted when memory is short", () => {
  const rig = new DemandRig({ retention: { maxJobs: 0 } });
  for (const idempotencyKey of "abcd") {
    rig.cancel(rig.add({ idempotencyKey }));
    rig.elapse(1);
  }
  const dropBytes = rig.queue.bytes.ended / 2;
  rig.queue.handle({ type: "memory", isShort: true, dropBytes }, rig.nowMs);
  const created = [..."abcd"].map((idempotencyKey) => rig.tryAdd({ idempotencyKey }));
  expect(created).toMatchObject([true, true, false, false].map((it) => ({ created: it })));
});
