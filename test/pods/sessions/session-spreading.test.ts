/** Two tiers whose relief pods all began on one node, as after a drain. One has its disks there. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { evictionRefusal } from "../../cluster/policy-refusals.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, openedRig } from "../pod-cluster.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { frontPod, SharedTier } from "../shared-tier.ts";

const namespace = "session-spreading";
const movable = new SharedTier(namespace, "free");
const pinned = new SharedTier(namespace, "pinned");
const waiting = { timeoutMs: 240_000, intervalMs: 2_000 };
const get = (...args: string[]) => kubectlAside(["-n", namespace, "get", ...args]);
let drained: string[] = [];

async function nodeCountOf({ reliefs }: SharedTier): Promise<number> {
  const names = await get("pods", ...reliefs, "-o", "jsonpath={.items[*].spec.nodeName}");
  return new Set(names.split(" ")).size;
}

beforeAll(async () => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  openedRig().addDisks(6);
  // The operator's node may have a taint for other pods, so the last node stays.
  drained = (await get("nodes", "-o", "name")).trim().split("\n").slice(0, -1);
  kubectl(["cordon", ...drained]);
  movable.apply({});
  pinned.apply({ aging: { storage: "256Mi" } });
  apply(namespace, [frontPod("web-0", { onlyOf: movable.name })]);
  await movable.ready(["web-0", ...pinned.reliefs]);
});

afterAll(() => {
  kubectl(["uncordon", ...drained]);
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

test("the operator moves a relief pod to a node that has become free, and no session is lost", async () => {
  expect(await nodeCountOf(movable)).toBe(1);
  await movable.load("web-0", { verb: "write", to: 200 });
  kubectl(["uncordon", ...drained]);
  await eventually(async () => (await nodeCountOf(movable)) > 1, { ...waiting, what: "a move" });
  await movable.ready();
  expect(await movable.statuses("web-0", { verb: "read", to: 200 })).toEqual({ 200: 200 });
});

test("the operator stops and says why when the pod returns to its node", async () => {
  const ofTier = ["--field-selector", `involvedObject.name=${pinned.name}`];
  const reasons = () => get("events", ...ofTier, "-o", "jsonpath={.items[*].reason}");
  await eventually(async () => (await reasons()).includes("ReliefPodNotMoved"), waiting);
  expect((await reasons()).match(/ReliefPodEvicted/g)).toHaveLength(1);
  expect(await nodeCountOf(pinned)).toBe(1);
  const message = 'jsonpath={.status.conditions[?(@.type=="Redundant")].message}';
  const names = async () => (await get("tier", pinned.name, "-o", message)).includes("relief-2");
  await eventually(names, waiting);
});

test.for([
  { name: "the pod of an application", pod: "web-0", deleteOptions: {} },
  { name: "a relief pod at once", pod: "free-relief-0", deleteOptions: { gracePeriodSeconds: 0 } },
])("the operator may not evict $name", ({ pod: name, deleteOptions }) => {
  const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name }, deleteOptions };
  const path = `/api/v1/namespaces/${namespace}/pods/${name}/eviction?dryRun=All`;
  const user = "--as=system:serviceaccount:spillway-system:spillway-operator";
  const input = JSON.stringify(eviction);
  expect(() => kubectl(["create", user, "--raw", path, "-f", "-"], { input })).toThrow(
    evictionRefusal.says,
  );
});
