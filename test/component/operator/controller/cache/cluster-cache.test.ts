import { setImmediate as turnOver } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ClusterCache } from "../../../../../operator/controller/cache/cluster-cache.ts";
import { Controller } from "../../../../../operator/kubernetes/index.ts";
import {
  type ControllerRig,
  controllerRig,
  putQueue,
  shopCapability,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../controller-rig.ts";

let rig: ControllerRig;
beforeEach(async () => {
  rig = await controllerRig();
});
afterEach(async () => {
  await rig.stop();
});

const { demands, capabilities, pods } = shopPaths;

function scaling(name: string) {
  return shopCapability(name, (it) => {
    it.spec.scale = { targetRef: { kind: "Deployment", name }, minReplicas: 0, maxReplicas: 5 };
  });
}

test("the work for a pod change does not grow with Demands × Capabilities × pods", async () => {
  const each = 30;
  for (let index = 0; index < each; index += 1) {
    rig.server.put(demands, shopDemand(`demand-${index}`));
    const everything = { matchLabels: { app: "web" } };
    const capability = shopCapability(`capability-${index}`, (it) => {
      it.spec.selector = everything;
    });
    rig.server.put(capabilities, capability);
    rig.server.put(pods, shopPod(`pod-${index}`));
  }
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === each, "told pods");
  await rig.time.elapse(5_000);
  const looks = vi.spyOn(rig.sidecars, "stateOf");
  rig.server.put(pods, shopPod("pod-0", { app: "web", more: "yes" }));
  await rig.until(() => looks.mock.calls.length > 0, "a look at the pods");
  await rig.time.elapse(5_000);
  await turnOver();
  // Each Demand, its term and each Capability look at each pod. A route's supply is found once.
  expect(looks.mock.calls.length).toBeLessThan(5 * each ** 2);
});

test("the work for a route does not grow with Demands × pods", async () => {
  const each = 30;
  for (let index = 0; index < each; index += 1) {
    rig.server.put(demands, shopDemand(`demand-${index}`));
    rig.server.put(pods, shopPod(`pod-${index}`));
  }
  rig.server.put(capabilities, scaling("thumbnailer"));
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === each, "told pods");
  await rig.time.elapse(5_000);
  const looks = vi.spyOn(rig.sidecars, "stateOf");
  const changed = shopDemand("demand-0", (it) => (it.metadata.generation = 2));
  rig.server.put(demands, changed);
  await rig.until(() => looks.mock.calls.length >= 2 * each, "a look by the Capability too");
  expect(looks.mock.calls.length).toBeLessThan(10 * each);
});

test("the work for a new pod does not grow with Demands × scaling Capabilities", async () => {
  const each = 30;
  for (let index = 0; index < each; index += 1) {
    rig.server.put(demands, shopDemand(`demand-${index}`));
    rig.server.put(capabilities, scaling(`capability-${index}`));
  }
  await rig.lead();
  const enqueued = vi.spyOn(Controller.prototype, "enqueueAfter");
  onTestFinished(() => {
    enqueued.mockRestore();
  });
  rig.server.put(pods, shopPod("pod-0"));
  await rig.until(() => enqueued.mock.calls.length >= each, "keys that the pod touches");
  expect(enqueued.mock.calls.length).toBeLessThan(10 * each);
});

test("objects that arrive before the operator leads enqueue no related objects", async () => {
  const each = 30;
  for (let index = 0; index < each; index += 1) {
    rig.server.put(demands, shopDemand(`demand-${index}`));
    rig.server.put(pods, shopPod(`pod-${index}`));
  }
  const enqueued = vi.spyOn(Controller.prototype, "enqueueAfter");
  onTestFinished(() => {
    enqueued.mockRestore();
  });
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === each, "told pods");
  expect(rig.sidecars.assignedResources("pod-0")).toHaveLength(each);
  // Each Demand is enqueued for its term, and again when that is known. A requeue may follow.
  expect(enqueued.mock.calls.length).toBeLessThan(4 * each);
});

test("the supply of a route is recomputed when a sidecar's report changes", async () => {
  const { web, report } = putQueue(rig);
  const { uid = "" } = rig.server.put(capabilities, shopCapability("thumbnailer")).metadata;
  const worker = rig.server.put(pods, shopPod("worker-0", { app: "worker" })).metadata.uid ?? "";
  const queue = { connectedWorkers: [worker] };
  const say = (notDelivering: string): void => {
    const pool = { resource: { uid }, joinedNodes: [web], notDelivering };
    rig.sidecars.reports(worker, uid, create(ReportSchema, { capabilities: [pool] }));
  };
  const status = () => JSON.stringify(rig.server.get(`${demands}/thumbnails`));
  await rig.lead();
  report(queue);
  for (const why of ["not listening", "too slow"]) {
    say(why);
    report(queue);
    await rig.until(() => status().includes(`takes no jobs: ${why}`), why);
  }
});

test("a Capability that scales reads the oldest one of its route, not all", async () => {
  const looks = vi.spyOn(ClusterCache.prototype, "oldestRivals");
  onTestFinished(() => {
    looks.mockRestore();
  });
  const names = Array.from({ length: 20 }, (_, index) => `capability-${index}`);
  for (const name of names) {
    const capability = shopCapability(name, (it) => {
      const targetRef = { kind: "Deployment", name };
      it.spec.scale = { targetRef, minReplicas: 0, maxReplicas: 5 };
      if (name === "capability-7") it.metadata.creationTimestamp = "2025-12-30T00:00:00Z";
    });
    rig.server.put(capabilities, capability);
  }
  await rig.lead();
  const asked = () => new Set(looks.mock.calls.map(([{ metadata }]) => metadata.name));
  await rig.until(() => asked().size === names.length, "a look by each");
  for (const [index, { value }] of looks.mock.results.entries()) {
    const own = looks.mock.calls[index]?.[0].metadata.name;
    const read = (value as ReturnType<ClusterCache["oldestRivals"]>).map(
      ({ metadata }) => metadata.name,
    );
    expect(read).toEqual(["capability-7", own]);
  }
});
