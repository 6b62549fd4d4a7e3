/** Standbys and rollouts, from the objects of a cluster to the assignments of its pods. */
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { StoredTerm } from "../../../../../resources/index.ts";
import {
  type ControllerRig,
  controllerRig,
  shopCapability,
  shopDemand,
  shopPaths,
  shopPod,
} from "../../../../support/controller-rig.ts";

type Member = StoredTerm["primary"];

let rig: ControllerRig;
let [demandUid, capabilityUid] = ["", ""];

beforeEach(async () => {
  rig = await controllerRig();
  capabilityUid =
    rig.server.put(shopPaths.capabilities, shopCapability("mailer")).metadata.uid ?? "";
});

afterEach(async () => {
  await rig.stop();
});

/** A pod of the Deployment that its name begins with. */
function putPod(name: string, { isReady = true } = {}): Member {
  const [app = ""] = name.split("-");
  const { metadata, status } = shopPod(name, { app, "pod-template-hash": name.slice(-1) });
  const ownerReferences = [{ kind: "ReplicaSet", name, controller: true }];
  const conditions = [{ type: "Ready", status: isReady ? "True" : "False" }];
  const pod = { metadata: { ...metadata, ownerReferences }, status: { ...status, conditions } };
  return { pod: name, uid: rig.server.put(shopPaths.pods, pod).metadata.uid ?? "", incarnation: 1 };
}

function putDemand(members: Partial<StoredTerm>, queue: object = {}): void {
  const demand = shopDemand("mails", (it) => {
    it.spec.queue = queue;
    it.status = { term: { number: 7, queueId: 100, primarySince: 5, ...members } };
  });
  demandUid = rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
}

function reports({ pod, uid }: Member, { reachesPrimary = true, isReleased = false } = {}): void {
  const report = pod.startsWith("worker")
    ? { capabilities: [{ resource: { uid: capabilityUid } }] }
    : { demands: [{ resource: { uid: demandUid }, reachesPrimary }], isReleased };
  rig.sidecars.reports(uid, demandUid, create(ReportSchema, report), { incarnation: 1n });
}

/** How a pod has the Demand, if it has it. */
function roleOf({ pod }: Member): string | undefined {
  const { value } = rig.sidecars.assigned.get(pod)?.demands[0]?.part ?? {};
  if (value?.type !== "resource") return undefined;
  return value.resource.isStandby ? "standby" : "producer";
}

const isHeld = ({ pod }: Member) => rig.sidecars.assigned.get(pod)?.isHeld === true;
const isAssigned = ({ pod }: Member) => rig.until(() => rig.sidecars.assigned.has(pod), pod);
const written = (words: string) =>
  rig.server.requests.filter((it) => JSON.stringify(it.body ?? "").includes(words));

test("two of the running workers get the Demand as standbys, once that is stored", async () => {
  const web = putPod("web-1");
  const workers = ["worker-1", "worker-2", "worker-3"].map((it) => putPod(it));
  putDemand({ primary: web });
  await rig.lead();
  for (const it of [web, ...workers]) reports(it);
  await rig.until(() => workers.filter((it) => roleOf(it) === "standby").length === 2, "standbys");
  expect(roleOf(web)).toBe("producer");
  expect(written('"standbys":[{"pod":"worker-')).toHaveLength(1);
});

test("with `standbys: false`, no worker gets the Demand", async () => {
  const [web, worker] = [putPod("web-1"), putPod("worker-1")];
  putDemand({ primary: web }, { standbys: false });
  await rig.lead();
  for (const it of [web, worker]) reports(it);
  await isAssigned(worker);
  await rig.time.elapse(5_000);
  expect(roleOf(worker)).toBeUndefined();
});

test("a new leader leaves the queue with a standby, although nothing selects that", async () => {
  const worker = putPod("other-1");
  putDemand(
    { primary: worker, standbys: [{ pod: worker.pod, uid: worker.uid }] },
    { standbys: false },
  );
  await rig.lead();
  await isAssigned(worker);
  expect(roleOf(worker)).toBe("standby");
  await rig.time.elapse(60_000);
  expect(rig.sidecars.notices.at(-1)?.pods).toMatchObject([{ state: "running", isStandby: true }]);
  expect([roleOf(worker), written("QueueLost")]).toEqual(["standby", []]);
});

/** Two old pods have the queue, and a third has just started. */
async function rollOut({ areReady = true } = {}): Promise<Member> {
  const [primary, backup] = ["web-1", "web-2"].map((it) => putPod(it, { isReady: areReady }));
  if (primary === undefined || backup === undefined) throw new Error("two pods were put");
  putDemand({ primary, backup });
  await rig.lead();
  for (const it of [primary, backup]) reports(it, { isReleased: true });
  await rig.until(() => rig.sidecars.notices.length > 0, "a notice");
  const started = putPod("web-3", { isReady: false });
  await isAssigned(started);
  return started;
}

test("a new pod is held until it reaches the primary, and an event says why", async () => {
  const started = await rollOut();
  expect(isHeld(started), "before its first configuration").toBe(true);
  reports(started, { reachesPrimary: false });
  await rig.until(() => written("RolloutWaits").length > 0, "the event");
  expect(isHeld(started)).toBe(true);
  reports(started);
  await rig.until(() => !isHeld(started), "the release");
  expect(written("RolloutWaits")).toHaveLength(1);
});

test("a new pod is not held if no pod of its workload is ready", async () => {
  expect(isHeld(await rollOut({ areReady: false }))).toBe(false);
});

test("a new leader holds a pod until the members have had time to connect", async () => {
  const [primary, backup] = [putPod("web-1"), putPod("web-2")];
  const started = putPod("web-3", { isReady: false });
  putDemand({ primary, backup });
  reports(started, { reachesPrimary: false });
  await rig.lead();
  await isAssigned(started);
  for (let second = 0; second < 30; second++) {
    expect(isHeld(started)).toBe(true);
    await rig.time.elapse(1_000);
  }
  await rig.time.elapse(15_000);
  await rig.until(() => !isHeld(started), "the release");
});

test("a pod stays held for a minute after the primary has lost its stream", async () => {
  const [primary, started] = [putPod("web-1"), putPod("web-2", { isReady: false })];
  putDemand({ primary });
  await rig.lead();
  reports(primary, { isReleased: true });
  reports(started);
  await isAssigned(started);
  await rig.time.elapse(60_000);
  const report = create(ReportSchema, { isReleased: true });
  const lost = { incarnation: 1n, attached: false, sinceMs: rig.time.nowMs() };
  rig.sidecars.reports(primary.uid, demandUid, report, lost);
  await rig.time.elapse(50_000);
  expect(isHeld(started)).toBe(true);
  await rig.time.elapse(15_000);
  await rig.until(() => !isHeld(started), "the release");
});
