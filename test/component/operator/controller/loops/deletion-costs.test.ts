import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { CachedPod } from "../../../../../operator/controller/cache/cluster-objects.ts";
import { podDeletionCost } from "../../../../../operator/manifests/index.ts";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type ControllerRig,
  controllerRig,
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

function putPod(name: string, cost?: string) {
  const pod = shopPod(name);
  const metadata = { ...pod.metadata, annotations: { [podDeletionCost]: cost } };
  const stored = rig.server.put(shopPaths.pods, { ...pod, metadata });
  return { pod: name, uid: stored.metadata.uid ?? "", incarnation: 1 };
}

type Member = ReturnType<typeof putPod>;

/** @returns the uid of the Demand. */
function putQueue(name: string, primary: Member, number = 7): string {
  const demand = shopDemand(name, (it) => {
    it.status = { term: { number, queueId: 100, primarySince: number, primary } };
  });
  return rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
}

function reports(pod: Member, demandUids: readonly string[], unsavedJobs: number): void {
  const demands = demandUids.map((uid) => ({ resource: { uid }, primaryTerm: 8n, unsavedJobs }));
  rig.sidecars.reports(pod.uid, "", create(ReportSchema, { demands }), { incarnation: 1n });
}

function metadataOf({ pod }: Member) {
  return ({ ...rig.server.get(`${shopPaths.pods}/${pod}`) } as CachedPod).metadata;
}

async function hasCost(member: Member, cost: string | null): Promise<void> {
  const isSet = () => metadataOf(member).annotations?.[podDeletionCost] === cost;
  await rig.until(isSet, `the cost ${cost} of ${member.pod}`);
}

function writesTo({ pod }: Member) {
  return rig.server.requests.filter(
    (it) => it.method === "PATCH" && it.url.includes(`/pods/${pod}`),
  );
}

test("a primary's cost follows the sum of its queues, and ends with its role or its Demand", async () => {
  const a = putPod("a");
  const b = putPod("b");
  const mails = putQueue("mails", a);
  const bills = putQueue("bills", a);
  await rig.lead();
  reports(a, [mails, bills], 3_000);
  await hasCost(a, "1001");
  reports(a, [mails, bills], 0);
  await hasCost(a, null);
  reports(a, [mails], 94_000);
  await hasCost(a, "1003");
  // The old primary never reports again, as on a lost node.
  putQueue("mails", b, 8);
  putQueue("bills", b, 8);
  reports(b, [mails, bills], 10_000);
  await hasCost(a, null);
  await hasCost(b, "1002");
  for (const name of ["mails", "bills"]) rig.server.remove(`${shopPaths.demands}/${name}`);
  await hasCost(b, null);
});

test("a new leader removes the cost of a former primary, and leaves that of a silent one", async () => {
  const silent = putPod("a", "1003");
  const former = putPod("b", "1003");
  putQueue("mails", silent);
  await rig.lead();
  await hasCost(former, null);
  expect(writesTo(silent)).toEqual([]);
});

test.each(["5", "-1000"])(
  "a primary keeps the cost %s, and gets its own after that",
  async (cost) => {
    const a = putPod("a", cost);
    const b = putPod("b");
    for (const it of [a, b]) reports(it, [putQueue(`of-${it.pod}`, it)], 94_000);
    await rig.lead();
    await hasCost(b, "1003");
    expect(writesTo(a)).toEqual([]);
    putPod("a");
    await hasCost(a, "1003");
  },
);

test("a primary's cost is written only to the version that was read, and again after a conflict", async () => {
  const a = putPod("a");
  const { resourceVersion } = metadataOf(a);
  reports(a, [putQueue("mails", a)], 94_000);
  rig.server.fail({ response: 409, matching: /^PATCH .*pods\/a/, times: 1 });
  await rig.lead();
  await hasCost(a, "1003");
  expect(writesTo(a)[0]?.body).toMatchObject({ metadata: { resourceVersion } });
});
