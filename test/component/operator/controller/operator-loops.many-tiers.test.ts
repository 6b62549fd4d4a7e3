import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ScopedCache } from "../../../../operator/kubernetes/index.ts";
import {
  type ControllerRig,
  controllerRig,
  shopPaths,
  shopPod,
  shopTier,
} from "../controller-rig.ts";

let rig: ControllerRig;
beforeEach(async () => {
  rig = await controllerRig();
});
afterEach(async () => {
  await rig.stop();
});

const sets = "/apis/apps/v1/namespaces/shop/statefulsets";

test("the fronts of many tiers do not cause a scan of all relief pods for each tier", async () => {
  const each = 20;
  const putRing = (tier: string, ring: string) => {
    const marks = {
      labels: { "spillway.dev/relief": tier },
      annotations: { "spillway.dev/ring": ring },
    };
    rig.server.put(sets, { metadata: { name: `${tier}-relief`, ...marks } });
  };
  for (let index = 0; index < each; index += 1) {
    const name = `tier-${String(index)}`;
    rig.server.put(
      shopPaths.tiers,
      shopTier(name, (it) => (it.spec.relief = {})),
    );
    putRing(name, "7 15 15 15");
    rig.server.put(shopPaths.pods, shopPod(`web-${String(index)}`));
  }
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === each, "told pods");
  await rig.time.elapse(5_000);
  const looks = vi.spyOn(ScopedCache.prototype, "get");
  onTestFinished(() => {
    looks.mockRestore();
  });
  const assign = vi.spyOn(rig.sidecars, "assign");
  putRing("tier-0", "8 15 15 15");
  await rig.until(() => assign.mock.calls.length >= each, "all told again");
  expect(looks.mock.calls.length).toBeLessThan(5 * each ** 2);
});

test("the relief pods of many tiers cause only a few scans of all pods for each tier", async () => {
  const tiers = 10;
  const each = 15;
  for (let index = 0; index < tiers; index += 1) {
    const name = `tier-${String(index)}`;
    rig.server.put(
      shopPaths.tiers,
      shopTier(name, (it) => (it.spec.relief = {})),
    );
    const labels = { "spillway.dev/relief": name };
    const marks = { labels, annotations: { "spillway.dev/ring": "7 15 15 15" } };
    rig.server.put(sets, { metadata: { name: `${name}-relief`, ...marks } });
    for (let pod = 0; pod < each; pod += 1) {
      rig.server.put(shopPaths.pods, shopPod(`${name}-relief-${String(pod)}`, labels));
    }
  }
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === tiers * each, "told pods");
  await rig.time.elapse(5_000);
  const looks = vi.spyOn(ScopedCache.prototype, "byIndex");
  onTestFinished(() => {
    looks.mockRestore();
  });
  const assign = vi.spyOn(rig.sidecars, "assign");
  rig.server.put(shopPaths.pods, shopPod("web-0"));
  await rig.until(() => assign.mock.calls.length > tiers * each, "all told of it");
  const atAllPods = looks.mock.results.filter(({ value }) => {
    return Array.isArray(value) && value.length > tiers * each;
  });
  expect(atAllPods.length).toBeLessThan(5 * tiers);
});
