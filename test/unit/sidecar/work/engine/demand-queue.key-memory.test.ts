/** Distinct keys of any kind cost bounded memory once their items have ended. */
import { expect, test } from "vitest";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";

const items = process.env.CI_FULL === "1" ? 1_000_000 : 40_000;

test("keys that have come and gone leave only those that retention allows", () => {
  const keys = { maxItems: 1_000, maxAgeMs: 86_400_000 };
  const rig = new DemandRig({
    retention: { maxItems: 0, keys },
    maxRunning: { perKey: 1 },
    rateLimit: { perKey: { perSecond: 1, burst: 1 } },
  });
  const worker = rig.provider("worker-0");
  const heapBytesAfter = (from: number, to: number): number => {
    for (let count = from; count < to; count++) {
      const key = String(count);
      rig.effects.length = 0;
      rig.pass(1);
      worker.credit(1);
      rig.cancel(
        rig.add({ fairnessKey: key, uniqueKey: key, idempotencyKey: key, orderingKey: key }),
      );
    }
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const beforeBytes = heapBytesAfter(0, 10_000);
  // One forgotten entry of a Map for each key would take more than 40 bytes.
  expect((heapBytesAfter(10_000, items) - beforeBytes) / (items - 10_000)).toBeLessThan(25);
  expect(rig.queue.grantCount).toBeGreaterThan(items - 1_001);
});
