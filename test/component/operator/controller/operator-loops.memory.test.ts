/** A namespace tries to make the operator retain memory that its quota does not count. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ServedSets } from "../../../../operator/controller/quota/served-sets.ts";
import { ClusterCache } from "../../../../operator/controller/cache/cluster-cache.ts";
import {
  controllerRig,
  shopCapability,
  shopDemand,
  shopPaths,
  shopPod,
  shopTier,
} from "../controller-rig.ts";
import { eventually } from "../../../support/eventually.ts";
import { seriesOf } from "../runtime-rig.ts";

async function started() {
  const rig = await controllerRig();
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await rig.stop();
  });
  const cached = (name: string, count: number) =>
    eventually(async () => (await seriesOf(rig.metrics, "reflector_items", name)) === count);
  return { ...rig, cached };
}

test("a pod that gets too many labels is released, so the operator frees its old contracts", async () => {
  const { server, sidecars, lead, until } = await started();
  server.put(shopPaths.demands, shopDemand("thumbnails"));
  const { uid } = server.put(shopPaths.pods, shopPod("web-0")).metadata;
  await lead();
  await until(() => sidecars.assignedResources("web-0")?.length === 1, "the Demand");
  const release = vi.spyOn(sidecars, "release");
  const labels = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`l${at}`, ""]));
  server.put(shopPaths.pods, shopPod("web-0", labels));
  await until(() => release.mock.calls.length > 0, "the release");
  expect(release).toHaveBeenCalledWith(uid);
  expect(sidecars.assignedResources("web-0")).toEqual(["thumbnails"]);
});

test.each([
  ["demands", shopDemand],
  ["capabilities", shopCapability],
] as const)("%s that are deleted while their contract is read are forgotten", async (kind, of) => {
  const { server, client, lead, until, cached } = await started();
  await lead();
  const list = client.list.bind(client);
  vi.spyOn(client, "list").mockImplementationOnce(async (...query) => {
    const page = await list(...query);
    server.remove(`${shopPaths[kind]}/brief`);
    await cached(kind, 0);
    return page;
  });
  const remove = vi.spyOn(ServedSets.prototype, "remove");
  server.put(shopPaths[kind], of("brief"));
  await until(() => remove.mock.calls.length > 0, "the contract's removal");
  expect(remove).toHaveBeenCalledOnce();
});

test.each([
  ["pod", shopPaths.pods, shopPod],
  ["sessiontier", shopPaths.tiers, shopTier],
] as const)(
  "an operator that is not the leader queues no work for a deleted %s",
  async (kind, path, of) => {
    const { server, loops, metrics, cached } = await started();
    server.put(path, of("brief"));
    loops.watch();
    await cached(`${kind}s`, 1);
    server.remove(`${path}/brief`);
    await cached(`${kind}s`, 0);
    expect(await seriesOf(metrics, "workqueue_depth", kind)).toBe(0);
  },
);

test.each([
  ["Pending", false],
  ["Failed", false],
  ["Running", true],
])("a removed pod that was %s and never reported is remembered: %s", async (phase, isKept) => {
  const { server, lead, cached } = await started();
  const pod = { ...shopPod("brief"), status: { phase } };
  const { uid = "" } = server.put(shopPaths.pods, pod).metadata;
  await lead();
  const remember = vi.spyOn(ClusterCache.prototype, "rememberRemoved");
  server.remove(`${shopPaths.pods}/brief`);
  await cached("pods", 0);
  const [world] = remember.mock.contexts as [ClusterCache];
  expect(world.removedPod(uid) !== undefined).toBe(isKept);
});

test("a pod that was replaced while the watch was down is released", async () => {
  const { server, sidecars, lead, until } = await started();
  const { uid } = server.put(shopPaths.pods, shopPod("web-0")).metadata;
  await lead();
  await until(() => sidecars.assigned.has("web-0"), "the first pod");
  const release = vi.spyOn(sidecars, "release");
  server.endWatches("reset");
  server.remove(`${shopPaths.pods}/web-0`);
  const next = server.put(shopPaths.pods, shopPod("web-0")).metadata;
  server.compact();
  await until(() => sidecars.assigned.get("web-0")?.pod.uid === next.uid, "the second pod");
  expect(release).toHaveBeenCalledWith(uid);
});
