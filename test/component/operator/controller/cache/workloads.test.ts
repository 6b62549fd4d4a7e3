import { expect, test } from "vitest";
import { Workloads } from "../../../../../operator/controller/cache/workloads.ts";
import { transformTier } from "../../../../../operator/controller/cache/cached-resource.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import { shopTier } from "../../controller-rig.ts";
import { injectionSettings } from "../../../../unit/operator/injection/injection-settings.ts";
import type { Json } from "../../../../support/manifests.ts";

test("less than 1 kB is retained for each StatefulSet that was written", async () => {
  let writes = 0;
  const apply = async () => ({ metadata: { generation: (writes += 1) } });
  const cluster = {
    reliefPodsOf: () => [],
    nowMs: () => 0,
    reliefSets: new Map(),
    relayDeployments: new Map(),
  };
  const sets = new Workloads({
    client: { apply },
    cluster,
    settings: () => injectionSettings,
  } as Json);
  const stored: Json = shopTier("carts", (it) => {
    it.metadata = { ...it.metadata, uid: "uid", resourceVersion: "1" };
    it.spec.relief = {};
  });
  const tier = transformTier(stored);
  const count = 3_000;
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  for (let index = 0; index < count; index += 1) {
    await sets.reconcileTier({ ...tier, metadata: { ...tier.metadata, uid: `uid-${index}` } });
  }
  collectGarbage();
  expect((process.memoryUsage().heapUsed - before) / count).toBeLessThan(1_000);
  expect(writes).toBe(2 * count);
  sets.forget(tier.metadata);
});
