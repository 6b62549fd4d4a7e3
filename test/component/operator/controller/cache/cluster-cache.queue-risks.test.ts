/** The conditions of a Demand that need its pods' nodes, grace periods and connections. */
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Condition } from "../../../../../resources/index.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../controller-rig.ts";
import { withFacts } from "../../../../unit/cli/message-facts.ts";

let rig: ControllerRig;
let demandUid = "";
const uids = new Map<string, string>();

beforeEach(async () => {
  rig = await controllerRig();
});

afterEach(async () => {
  await rig.stop();
});

const lostConditions = [
  { type: "Ready", status: "False" },
  { type: "ContainersReady", status: "True" },
];

/** The Demand selects the pods `a` and `b`. */
function putPod(
  name: string,
  nodeName: string,
  { graceSeconds = 30, isLost = false, cpu = "250m" } = {},
) {
  const pod = shopPod(name, { app: name.length === 1 ? "web" : "other" });
  const placed = {
    ...pod,
    spec: {
      nodeName,
      terminationGracePeriodSeconds: graceSeconds,
      initContainers: [{ restartPolicy: "Always", resources: { requests: { cpu: "50m" } } }],
      containers: [{ resources: { requests: { cpu } } }],
    },
    status: { ...pod.status, conditions: isLost ? lostConditions : [] },
  };
  const { metadata } = rig.server.put(shopPaths.pods, placed);
  uids.set(name, metadata.uid ?? "");
  return { pod: name, uid: metadata.uid ?? "", incarnation: 1 };
}

function reports(name: string, report: object, state: object = {}): void {
  const message = create(ReportSchema, { peerAddress: { port: 17_077 }, ...report });
  rig.sidecars.reports(uids.get(name) ?? "", demandUid, message, { incarnation: 1n, ...state });
}

function primaryReports(queue: object = {}, state: object = {}): void {
  const role = { resource: { uid: demandUid }, primaryTerm: 7n, isRedundant: true };
  reports("a", { demands: [{ ...role, unsavedJobs: 600, ...queue }] }, state);
}

async function startPair(backupNode: string): Promise<void> {
  const primary = putPod("a", "n1");
  const backup = putPod("b", backupNode);
  const demand = shopDemand("mails", (it) => {
    it.status = { term: { number: 7, queueId: 100, primarySince: 5, primary, backup } };
  });
  demandUid = rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
  await rig.lead();
  primaryReports();
  reports("b", {});
}

/** Waits for a condition, given as `Redundant=True AsExpected`. @returns its message. */
async function said(expected: string): Promise<string | undefined> {
  const find = () => {
    const stored = rig.server.get(`${shopPaths.demands}/mails`) as {
      status?: { conditions?: Condition[] };
    };
    const all = stored.status?.conditions ?? [];
    return all.find((it) => `${it.type}=${it.status} ${it.reason}` === expected);
  };
  await rig.until(() => find() !== undefined, expected);
  return find()?.message;
}

test("a pair on one node is not redundant once the cluster is known to have another", async () => {
  await startPair("n1");
  await said("Redundant=True AsExpected");
  putPod("unrelated", "n2");
  primaryReports();
  expect(await said("Redundant=False BackupOnSameNode")).toEqual(withFacts("n1"));
  putPod("unrelated", "n2", { isLost: true });
  await rig.time.elapse(1_000);
  primaryReports();
  await said("Redundant=True AsExpected");
});

test("a backlog that takes longer to copy than the grace period is named with the remedy", async () => {
  await startPair("n2");
  primaryReports({ unsavedJobs: 9_400, pendingBytes: 9_400n * 26_000n });
  const message = await said("Redundant=False BacklogTooLarge");
  expect(message).toEqual(withFacts("30 s", "terminationGracePeriodSeconds", "a, b", "120"));
  putPod("a", "n1", { graceSeconds: 120 });
  putPod("b", "n2", { graceSeconds: 120 });
  await rig.time.elapse(1_000);
  primaryReports({ unsavedJobs: 9_400, pendingBytes: 9_400n * 26_000n });
  await said("Redundant=True AsExpected");
});

test("small jobs of several Demands are too many for a pod that requests little CPU", async () => {
  await startPair("n2");
  const queue = {
    primaryTerm: 7n,
    isRedundant: true,
    unsavedJobs: 20_000,
    pendingBytes: 6_000_000n,
  };
  reports("a", { demands: [demandUid, "other"].map((uid) => ({ ...queue, resource: { uid } })) });
  await said("Redundant=True AsExpected");
  putPod("a", "n1", { cpu: "0" });
  expect(await said("Redundant=False BacklogTooLarge")).toEqual(withFacts("50m"));
  expect(await rig.ownMetrics.expose()).toMatch(/backlog_too_large\{.*"mails"\} 1/);
  primaryReports(queue);
  await said("Redundant=True AsExpected");
  expect(await rig.ownMetrics.expose()).not.toContain("backlog_too_large{");
});

test("a queue on a lost node names the command that ends the wait, and has a metric", async () => {
  await startPair("n1");
  primaryReports({}, { attached: false });
  reports("b", {}, { attached: false });
  putPod("a", "n1", { isLost: true });
  await rig.time.elapse(20_000);
  // The backup may only have lost the operator.
  await said("Redundant=False NoPrimary");
  expect(await rig.ownMetrics.expose()).not.toContain("queue_node_lost{");
  putPod("b", "n1", { isLost: true });
  const command = "kubectl delete pod -n shop a b --grace-period=0 --force";
  expect(await said("Ready=False NodeLost")).toEqual(withFacts("n1", "600", command));
  expect(await rig.ownMetrics.expose()).toMatch(/queue_node_lost\{.*"mails"\} 1/);
  primaryReports();
  await said("Redundant=True AsExpected");
  expect(await rig.ownMetrics.expose()).not.toContain("queue_node_lost{");
});

test("a port is called blocked only while the operator hears the pod that has it", async () => {
  putPod("worker", "n2");
  await startPair("n2");
  const failing = { unreachableNodes: [uids.get("a")] };
  reports("worker", failing, { reportedAtMs: 16_000 });
  primaryReports();
  await said("Ready=False NoWorkers");
  primaryReports({}, { reportedAtMs: 10_000 });
  expect(await said("Degraded=True PeerPortBlocked")).toEqual(withFacts("worker", "17077"));
  await said("Ready=False PeerPortBlocked");
  reports("worker", {}, { reportedAtMs: 17_000 });
  primaryReports({}, { reportedAtMs: 20_000 });
  await said("Ready=False NoWorkers");
});
