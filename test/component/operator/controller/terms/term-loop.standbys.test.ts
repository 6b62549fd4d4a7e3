/** Standbys, from the objects of a cluster to the assignments of its pods. */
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
} from "../../controller-rig.ts";

type Member = StoredTerm["primary"];

let rig: ControllerRig;
let demandUid = "";
let capabilityUid = "";

beforeEach(async () => {
  rig = await controllerRig();
  capabilityUid =
    rig.server.put(shopPaths.capabilities, shopCapability("mailer")).metadata.uid ?? "";
});

afterEach(async () => {
  await rig.stop();
});

/** A pod of the application that its name begins with. */
function putPod(name: string): Member {
  const [app = ""] = name.split("-");
  const pod = shopPod(name, { app });
  return { pod: name, uid: rig.server.put(shopPaths.pods, pod).metadata.uid ?? "", incarnation: 1 };
}

function putDemand(members: Partial<StoredTerm>, queue: object = {}): void {
  const demand = shopDemand("mails", (it) => {
    it.spec.queue = queue;
    it.status = { term: { number: 7, queueId: 100, primarySince: 5, ...members } };
  });
  demandUid = rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
}

function reports({ pod, uid }: Member): void {
  const report = pod.startsWith("worker")
    ? { capabilities: [{ resource: { uid: capabilityUid } }] }
    : { demands: [{ resource: { uid: demandUid } }] };
  rig.sidecars.reports(uid, demandUid, create(ReportSchema, report), { incarnation: 1n });
}

/** How a pod has the Demand, if it has it. */
function roleOf({ pod }: Member): string | undefined {
  const { value } = rig.sidecars.assigned.get(pod)?.demands[0]?.part ?? {};
  if (value?.type !== "resource") return undefined;
  return value.resource.isStandby ? "standby" : "producer";
}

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
  // A write is repeated if it conflicts with one of the conditions.
  const writes = written('"standbys":[{"pod":"worker-');
  const terms = writes.map(({ body }) => JSON.stringify((body as { status: unknown }).status));
  expect(new Set(terms).size).toBe(1);
});

test("with `standbys: false`, no worker gets the Demand", async () => {
  const web = putPod("web-1");
  const worker = putPod("worker-1");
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
