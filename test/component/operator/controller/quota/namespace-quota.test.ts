/** A namespace that writes more objects than the operator has room for. */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { expect, onTestFinished, test } from "vitest";
import { reloadMs } from "../../../../../operator/controller/quota/namespace-quota.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
  shopTier,
} from "../../controller-rig.ts";
import { eventually } from "../../../../support/eventually.ts";
import { seriesOf } from "../../runtime-rig.ts";

test("only the full namespace is paused, gets the reason, and resumes when its objects fit", async () => {
  const rig = await controllerRig([], 2 ** 20);
  onTestFinished(() => rig.stop());
  const { server, sidecars, metrics } = rig;
  server.put(shopPaths.demands, shopDemand("thumbnails"));
  server.put(shopPaths.pods, shopPod("web-0"));
  await rig.lead();
  await rig.until(() => sidecars.assignedResources("web-0")?.length === 1, "the first Demand");

  const many = Array.from({ length: 200 }, (_, index) => `t${index}`);
  for (const name of many) server.put(shopPaths.tiers, shopTier(name));
  const full = () => seriesOf(metrics, "reflector_namespace_full", '"shop"');
  await eventually(async () => (await full()) === 1);
  server.put(shopPaths.demands, shopDemand("late"));
  server.put(shopPaths.pods, shopPod("web-0", { app: "old" }));
  server.put(shopPaths.demands.replace("shop", "bank"), shopDemand("loans"));
  server.put(shopPaths.pods.replace("shop", "bank"), shopPod("bank-0"));
  await rig.until(() => sidecars.assignedResources("bank-0")?.length === 1, "the other namespace");
  await rig.until(() => JSON.stringify(server.requests).includes("NamespaceFull"), "the event");
  expect(await seriesOf(metrics, "reflector_items", "sessiontiers")).toBeLessThan(50);
  expect(sidecars.assignedResources("web-0")).toContain("thumbnails");

  server.put(shopPaths.pods, shopPod("web-0"));
  await eventually(async () => {
    // Again each time: in this server, a late write of a status brings its object back.
    for (const name of many) server.remove(`${shopPaths.tiers}/${name}`);
    await rig.time.elapse(reloadMs / 30);
    return sidecars.assignedResources("web-0")?.join() === "late,thumbnails";
  });
  expect(await full()).toBeUndefined();
});

test("a full namespace gets an event although none of its cached objects changes", async () => {
  const rig = await controllerRig([], 2 ** 19);
  onTestFinished(() => rig.stop());
  const { server, sidecars, metrics } = rig;
  server.put(shopPaths.demands, shopDemand("thumbnails"));
  await rig.lead();
  const isFull = async () => (await seriesOf(metrics, "reflector_namespace_full", '"shop"')) === 1;
  for (let index = 0; !(await isFull()); index += 1) {
    server.put(shopPaths.pods, shopPod(`idle-${index}`, { app: "idle" }));
    await eventually(
      async () => sidecars.assignedResources(`idle-${index}`) !== undefined || (await isFull()),
    );
  }
  await eventually(() => JSON.stringify(server.requests).includes("NamespaceFull"));
});

/** Waits until the namespace is full, and until it fits again without these objects. */
async function expectFullUntilRemoved(rig: ControllerRig, paths: readonly string[]): Promise<void> {
  const isFull = async () =>
    (await seriesOf(rig.metrics, "reflector_namespace_full", '"shop"')) === 1;
  await rig.lead();
  await rig.until(() => JSON.stringify(rig.server.requests).includes("NamespaceFull"), "the event");
  expect(await isFull()).toBe(true);
  await eventually(async () => {
    for (const path of paths) rig.server.remove(path);
    await rig.time.elapse(reloadMs / 30);
    return !(await isFull());
  });
}

test("served contracts count against the quota of their namespace", async () => {
  const rig = await controllerRig([], 2 ** 22);
  onTestFinished(() => rig.stop());
  const paths = [1, 2, 3].map((index) => {
    const demand = shopDemand(`d${index}`, ({ spec: { contract } }) => {
      const padding = new BinaryWriter()
        .tag(99, WireType.LengthDelimited)
        .bytes(new Uint8Array(200_000).fill(index));
      const set = Buffer.from(contract.schema.descriptorSet, "base64");
      contract.schema.descriptorSet = Buffer.concat([set, padding.finish()]).toString("base64");
    });
    rig.server.put(shopPaths.demands, demand);
    return `${shopPaths.demands}/d${index}`;
  });
  await expectFullUntilRemoved(rig, paths);
});

test("the lists of fronts that relief pods get count against the quota", async () => {
  // Without the lists, the namespace takes less than 3 of its 4 MiB.
  const rig = await controllerRig([], 32 * 2 ** 20);
  onTestFinished(() => rig.stop());
  rig.server.put(
    shopPaths.tiers,
    shopTier("t", (it) => (it.spec.relief = {})),
  );
  const pods = Array.from({ length: 500 }, (_, index) =>
    index < 100
      ? shopPod(`t-relief-${index}`, { "spillway.dev/relief": "t" })
      : shopPod(`web-${index}`),
  );
  for (const pod of pods) rig.server.put(shopPaths.pods, pod);
  await expectFullUntilRemoved(
    rig,
    pods.map(({ metadata }) => `${shopPaths.pods}/${metadata.name}`),
  );
});

test("the reports that sidecars will send of their Demands count against the quota", async () => {
  // The objects alone take less than half of its 1 MiB.
  const rig = await controllerRig([], 8 * 2 ** 20);
  onTestFinished(() => rig.stop());
  const names = Array.from({ length: 40 }, (_, index) => `n${index}`);
  for (const name of names) {
    rig.server.put(shopPaths.demands, shopDemand(name));
    rig.server.put(shopPaths.pods, shopPod(name));
  }
  await expectFullUntilRemoved(
    rig,
    names.map((name) => `${shopPaths.pods}/${name}`),
  );
});

test("a full namespace resumes when the resources assigned to its pods are deleted", async () => {
  const rig = await controllerRig([], 8 * 2 ** 20);
  onTestFinished(() => rig.stop());
  const { server, sidecars, metrics } = rig;
  const names = ["a", "b", "c", "d", "e"];
  const putPods = (first: number, end: number): void => {
    for (let index = first; index < end; index++)
      server.put(shopPaths.pods, shopPod(`web-${index}`));
  };
  for (const name of names) server.put(shopPaths.demands, shopDemand(name));
  putPods(0, 100);
  await rig.lead();
  await rig.until(() => sidecars.assigned.size === 100, "the first pods");
  // These fit only without the Demands, and without what the first pods were told of them.
  putPods(100, 240);
  await eventually(
    async () => (await seriesOf(metrics, "reflector_namespace_full", '"shop"')) === 1,
  );
  await eventually(async () => {
    for (const name of names) server.remove(`${shopPaths.demands}/${name}`);
    await rig.time.elapse(reloadMs / 10);
    return sidecars.assigned.size === 240;
  });
});
