/** A user who can create pods must not be able to exhaust the operator's memory with them. */
import { expect, test } from "vitest";
import { slimPod } from "../../../../../operator/controller/cache/cluster-objects.ts";
import { controllerRig, shopDemand, shopPaths, shopPod } from "../../controller-rig.ts";

const manyLabels = Object.fromEntries(
  Array.from({ length: 100_000 }, (_, at) => [`l${at.toString(36)}`, ""]),
);

test("a megabyte of labels is not cached, and ordinary labels are", () => {
  const labels = { app: "web", tier: "x".repeat(63) };
  expect(slimPod(shopPod("a", labels))).toMatchObject({ metadata: { labels } });
  const kept = slimPod(shopPod("a", { app: "web", ...manyLabels }));
  expect(JSON.stringify(kept).length).toBeLessThan(1_000);
  expect(kept.hasTooManyLabels).toBe(true);
});

test("a pod with too many labels keeps its assignment, and nothing selects it", async () => {
  const rig = await controllerRig();
  try {
    const { demands, pods } = shopPaths;
    rig.server.put(demands, shopDemand("thumbnails"));
    rig.server.put(pods, shopPod("web-0"));
    await rig.lead();
    await rig.until(() => rig.sidecars.assignedResources("web-0")?.length === 1, "a told pod");
    const told = rig.sidecars.assignedResources("web-0");
    rig.server.put(pods, shopPod("web-0", { app: "web", ...manyLabels }));
    rig.server.put(pods, shopPod("web-1", { ...manyLabels }));
    const isSaid = () => rig.lines.some((it) => it.includes("more than 16 KiB of labels"));
    await rig.until(isSaid, "a line in the log");
    await rig.time.elapse(5_000);
    expect(rig.sidecars.assignedResources("web-0")).toEqual(told);
    expect(rig.sidecars.assignedResources("web-1")).toBeUndefined();
    const status = () => JSON.stringify(rig.server.get(`${demands}/thumbnails`));
    await rig.until(() => status().includes('"selectedPods":0'), "a Demand without pods");
  } finally {
    await rig.stop();
  }
});
