/**
 * Tests how a rollout holds new pods, from cluster objects and reports to the pods' assignments.
 */
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type ControllerRig,
  controllerRig,
  shopCapability,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../controller-rig.ts";

let rig: ControllerRig;
let demandUid = "";
const uids = new Map<string, string>();
const uidOf = (pod: string): string => uids.get(pod) ?? "";

beforeEach(async () => {
  rig = await controllerRig();
  rig.server.put(shopPaths.capabilities, shopCapability("mailer"));
});

afterEach(async () => {
  await rig.stop();
});

/** @param name `WORKLOAD-REVISION-NUMBER`. By default, only the revision `old` is ready. */
function putPod(
  name: string,
  {
    isReady = name.includes("old"),
    ...more
  }: { isReady?: boolean; annotations?: object; deletionTimestamp?: string } = {},
): void {
  const [app = "", hash = ""] = name.split("-");
  const { metadata, status } = shopPod(name, { app, "pod-template-hash": hash });
  const ownerReferences = [{ kind: "ReplicaSet", name: `${app}-${hash}`, controller: true }];
  const conditions = [{ type: "Ready", status: isReady ? "True" : "False" }];
  const pod = {
    metadata: { ...metadata, ...more, ownerReferences },
    status: { ...status, conditions },
  };
  uids.set(name, rig.server.put(shopPaths.pods, pod).metadata.uid ?? "");
}

function putDemand(spec: object, members: readonly string[]): void {
  const [primary, backup] = members.map((pod) => ({ pod, uid: uidOf(pod), incarnation: 1 }));
  const term = { number: 7, queueId: 100, primarySince: 5, primary, backup };
  const demand = shopDemand("mails", (it) => {
    Object.assign(it.spec, spec);
    if (it.spec.store === "Memory") it.status = { term };
  });
  demandUid = rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
}

function reports(pod: string, queue: object = {}, more: object = {}, state: object = {}): void {
  const demands = pod.startsWith("web") ? [{ resource: { uid: demandUid }, ...queue }] : [];
  const report = create(ReportSchema, { demands, peerAddress: { port: 17_077 }, ...more });
  rig.sidecars.reports(uidOf(pod), demandUid, report, { incarnation: 1n, ...state });
}

const reaching = { reachesPrimary: true, databaseQueueId: 9n };
const serving = () => ({
  ...reaching,
  primaryTerm: 7n,
  connectedWorkers: [uidOf("worker-old-1")],
});

/** Two producers and a worker serve the queue, under a leader that is no longer new. */
async function serve(queue: object = {}): Promise<void> {
  for (const it of ["web-old-1", "web-old-2", "worker-old-1"]) putPod(it);
  putDemand(queue, ["web-old-1", "web-old-2"]);
  await rig.lead();
  reports("web-old-1", serving());
  reports("web-old-2", reaching);
  await rig.until(() => rig.sidecars.assigned.size === 3, "the assignments");
  await rig.time.elapse(40_000);
}

async function start(pod: string, queue: object = {}): Promise<void> {
  putPod(pod, { isReady: false });
  await rig.until(() => rig.sidecars.assigned.has(pod), pod);
  reports(pod, queue);
  await rig.time.elapse(1_000);
}

const holdOf = (pod: string) => rig.sidecars.assigned.get(pod)?.hold;

async function stateAfter(ms: number, pod: string): Promise<string> {
  const before = holdOf(pod)?.renewal;
  await rig.time.elapse(ms);
  const renewal = holdOf(pod)?.renewal;
  if (renewal === undefined) return "released";
  return renewal === 0 || renewal === before ? "held" : "renewed";
}

async function eventOfType(type: string): Promise<string> {
  const find = () =>
    rig.server.requests
      .map(({ body }) => body as Record<string, string> | undefined)
      .find((it) => it?.["reason"] === "RolloutWaits" && it["type"] === type)?.["note"];
  await rig.until(() => find() !== undefined, "the event");
  return find() ?? "";
}

const postgres = { store: "Postgres" };

test.each([{}, postgres])(
  "the hold of a new producer is renewed until it reaches the primary: %j",
  async (queue) => {
    await serve(queue);
    await start("web-new-1", { ...reaching, reachesPrimary: false });
    expect(await stateAfter(61_000, "web-new-1")).toBe("renewed");
    reports("web-new-1", reaching);
    expect(await stateAfter(1_000, "web-new-1")).toBe("released");
  },
);

test.each([{}, { queue: { standbys: false } }, postgres])(
  "a new worker is held until it has a connection to the queue, and needs no admission: %j",
  async (queue) => {
    await serve(queue);
    await start("worker-new-1");
    expect(await stateAfter(61_000, "worker-new-1")).toBe("renewed");
    const connectedNodes = holdOf("worker-new-1")?.testedNodes;
    expect(connectedNodes).toEqual([uidOf("web-old-1")]);
    reports("worker-new-1", {}, { connectedNodes });
    expect(await stateAfter(1_000, "worker-new-1")).toBe("released");
  },
);

test("the hold of a scale-up is not renewed, even while another revision serves too", async () => {
  await serve();
  putPod("web-new-1", { isReady: true });
  await start("web-old-3");
  reports("web-new-1", reaching);
  expect(await stateAfter(61_000, "web-old-3")).toBe("held");
});

test("a ready pod that does not reach the queue makes its revision no serving one", async () => {
  await serve();
  putPod("web-new-1", { isReady: true });
  await start("web-new-2");
  reports("web-new-1");
  expect(await stateAfter(61_000, "web-new-2")).toBe("renewed");
});

const unfitSiblings = [{ isReady: false }, { deletionTimestamp: "2027-01-01T00:00:00Z" }];

test.each(unfitSiblings)("no pod waits without a ready sibling that stays: %j", async (sibling) => {
  await serve();
  await start("worker-new-1");
  putPod("worker-old-1", sibling);
  await start("worker-new-2");
  expect([holdOf("worker-new-1"), holdOf("worker-new-2")]).toEqual([undefined, undefined]);
});

test("a hold outlasts a failover, but ends if no sibling reaches the queue after it", async () => {
  await serve();
  await start("worker-new-1");
  await rig.time.elapse(40_000);
  reports("web-old-1", { ...serving(), connectedWorkers: [] });
  await start("worker-new-2");
  expect(await stateAfter(20_000, "worker-new-1")).toBe("held");
  expect(holdOf("worker-new-2"), "it has started meanwhile").toBeDefined();
  expect(await stateAfter(15_000, "worker-new-1")).toBe("released");
  expect(holdOf("worker-new-2")).toBeUndefined();
});

describe("on PostgreSQL", () => {
  const wrongSecret = { databaseProblem: "No Secret. ".repeat(90) };

  test.each([
    ["a wrong Secret", wrongSecret],
    ["another database", { ...reaching, databaseQueueId: 10n }],
  ])("a pod with %s is held, and the warning has the whole command", async (_name, report) => {
    await serve(postgres);
    await start("web-new-1", report);
    // A jump of the clock would time out the request that writes the event.
    expect(await eventOfType("Warning")).toMatch(/Secret.*kubectl.*=proceed$/);
    expect(await stateAfter(61_000, "web-new-1")).toBe("renewed");
  });

  test("no pod waits for a database that nobody reaches", async () => {
    await serve(postgres);
    for (const it of ["web-old-1", "web-old-2"]) reports(it, { ...reaching, ...wrongSecret });
    await start("web-new-1", wrongSecret);
    expect(holdOf("web-new-1")).toBeUndefined();
  });
});

test("the event blames the network only when dials have failed", async () => {
  await serve();
  await start("web-new-1");
  await rig.time.elapse(30_000);
  expect(await eventOfType("Normal")).not.toContain("NetworkPolicies");
  reports("web-new-1", {}, { unreachableNodes: [uidOf("web-old-1")] });
  expect(await eventOfType("Warning")).toMatch(/17077.*web-old-1.*NetworkPolicies.* lost/);
});

test("the annotation in the event releases all pods of its revision, and no others", async () => {
  await serve();
  const pods = ["web-new-1", "web-new-2", "web-next-1", "worker-new-1"];
  await start("web-new-1");
  await rig.time.elapse(30_000);
  const command = /kubectl annotate pod (\S+) -n shop (\S+)=(\S+)$/;
  const [, pod = "", key = "", value] = command.exec(await eventOfType("Normal")) ?? [];
  putPod(pod, { annotations: { [key]: value } });
  for (const it of pods.slice(1)) await start(it);
  expect(pods.filter(holdOf)).toEqual(["web-next-1", "worker-new-1"]);
});

test.each([{}, postgres])(
  "a new leader holds pods until the old ones have had time to connect: %j",
  async (queue) => {
    const started = ["web-new-1", "worker-new-1"];
    for (const it of ["web-old-1", "web-old-2", "worker-old-1", ...started]) putPod(it);
    putDemand(queue, ["web-old-1", "web-old-2"]);
    reports("web-new-1");
    reports("worker-new-1");
    await rig.lead();
    await rig.until(() => rig.sidecars.assigned.size === 5, "the assignments");
    for (let second = 0; second < 30; second++) {
      expect(started.filter(holdOf)).toEqual(started);
      await rig.time.elapse(1_000);
    }
    await rig.time.elapse(15_000);
    expect(started.filter(holdOf)).toEqual([]);
  },
);

test("a wait for a copy is not renewed, and outlasts the primary's stream by a minute", async () => {
  putPod("web-old-1");
  putDemand({}, ["web-old-1"]);
  await rig.lead();
  reports("web-old-1", reaching);
  await start("web-new-1", reaching);
  expect(await stateAfter(61_000, "web-new-1")).toBe("held");
  reports("web-old-1", reaching, {}, { attached: false, sinceMs: rig.time.nowMs() });
  expect(await stateAfter(50_000, "web-new-1")).toBe("held");
  expect(await stateAfter(15_000, "web-new-1")).toBe("released");
});

test("a pod is held before its sidecar has attached, because the first configuration decides", async () => {
  await serve();
  putPod("worker-new-1");
  await rig.until(() => rig.sidecars.assigned.has("worker-new-1"), "the assignment");
  expect(holdOf("worker-new-1")).toBeDefined();
});
