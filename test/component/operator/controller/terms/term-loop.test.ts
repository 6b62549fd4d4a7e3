import { inspect } from "node:util";
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ClusterCache } from "../../../../../operator/controller/cache/cluster-cache.ts";
import { TermLoop } from "../../../../../operator/controller/terms/term-loop.ts";
import { termFromStored } from "../../../../../operator/controller/terms/term-store.ts";
import { keyOf } from "../../../../../operator/kubernetes/index.ts";
import { workOfRoute } from "../../../../../operator/reconcile/index.ts";
import { ReportSchema } from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { StoredTerm } from "../../../../../resources/index.ts";
import type { PodReport, TermRequest } from "../../../../../sidecar/terms/queue-term.ts";
import { collectGarbage } from "../../../../support/collect-garbage.ts";
import {
  type ControllerRig,
  controllerRig,
  shopDemand,
  shopPaths,
  shopPod,
  shopTier,
} from "../../controller-rig.ts";
import { eventually } from "../../../../support/eventually.ts";

let rig: ControllerRig;
let demandUid = "";

beforeEach(async () => {
  rig = await controllerRig();
});

afterEach(async () => {
  await rig.stop();
});

function putPod(name: string, metadata: object = {}): StoredTerm["primary"] {
  const pod = shopPod(name);
  const stored = rig.server.put(shopPaths.pods, {
    ...pod,
    metadata: { ...pod.metadata, ...metadata },
  });
  return { pod: name, uid: stored.metadata.uid ?? "", incarnation: 1 };
}

function putDemand(term?: StoredTerm, spec: object = {}): void {
  const demand = shopDemand("mails", (it) => {
    Object.assign(it.spec, spec);
    if (term !== undefined) it.status = { term };
  });
  demandUid = rig.server.put(shopPaths.demands, demand).metadata.uid ?? "";
}

/** A Demand with a stored term, and a third pod. */
function threePods() {
  const a = putPod("a");
  const b = putPod("b");
  const c = putPod("c");
  const stored = { number: 7, queueId: 100, primarySince: 5, primary: a, backup: b };
  putDemand(stored);
  return { a, b, c, term: termFromStored(stored) };
}

function says(
  { uid }: { readonly uid: string },
  said: { request?: TermRequest; primaryTerm?: bigint; jobs?: number } & Partial<PodReport>,
): void {
  const { request, primaryTerm = 0n, jobs = 9, ...report } = said;
  const counts = { counts: { ready: 9 }, blockedJobs: 5, unsavedJobs: jobs };
  const demands = [{ resource: { uid: demandUid }, primaryTerm, ...counts }];
  const status = {
    report: { term: undefined, replica: undefined, isCurrent: false, ...report },
    request,
  };
  const more = { incarnation: 1n, queues: new Map([[demandUid, status]]) };
  rig.sidecars.reports(uid, demandUid, create(ReportSchema, { demands }), more);
}

async function syncedCluster(): Promise<ClusterCache> {
  const { client, dependencies, metrics, sidecars } = rig;
  const scope = { watchNamespaces: [], namespaceQuotaBytes: 2 ** 26, bundlePem: () => "" };
  const cluster = new ClusterCache({ client, dependencies, metrics, sidecars, ...scope });
  for (const cache of cluster.caches) cache.start();
  await rig.until(() => cluster.caches.every((it) => it.unsynced.length === 0), "the caches");
  return cluster;
}

const lastNotice = () => rig.sidecars.notices.at(-1);
const noticed = (number: number) =>
  rig.until(() => lastNotice()?.term.number === number, `term ${number}`);
const written = (words: string) =>
  rig.server.requests.filter((it) => JSON.stringify(it.body ?? "").includes(words));
const termWrites = /PATCH .*fieldManager=spillway-demand-term/;

test("the pod of a Kubernetes Job gets the queue if it is the only one, and hears of a starting pod", async () => {
  const job = putPod("job", { ownerReferences: [{ kind: "Job", name: "job" }] });
  putDemand();
  await rig.lead();
  says(job, {});
  await noticed(1);
  expect(lastNotice()?.pods).toMatchObject([{ nodeId: job.uid, isOfKubernetesJob: true }]);
  expect(lastNotice()?.isPodStarting).toBeUndefined();
  const pending = { ...shopPod("web"), status: { phase: "Pending" } };
  rig.server.put(shopPaths.pods, pending);
  await rig.until(() => lastNotice()?.isPodStarting === true, "the notice");
});

/** The only pod of a Demand reports this, and is then removed. */
async function endAlone(said: Parameters<typeof says>[1] | undefined): Promise<void> {
  const stored = { number: 7, queueId: 100, primarySince: 5, primary: putPod("a") };
  putDemand(stored);
  await rig.lead();
  await noticed(7);
  if (said !== undefined) says(stored.primary, { term: termFromStored(stored), ...said });
  rig.server.remove(`${shopPaths.pods}/a`);
  await rig.until(() => written('"closed":true').length > 0, "the closed term");
}

test("a primary that leaves an empty queue causes no warning, nor does the next queue", async () => {
  await endAlone({ hasLeft: true, deadJobs: 0 });
  says(putPod("b"), { term: lastNotice()?.term, isFinal: true });
  await noticed(8);
  await rig.time.elapse(10_000);
  expect(written('"closed":null').length).toBeGreaterThan(0);
  expect([...written("QueueLost"), ...written("Failover"), ...written("PairEnded")]).toEqual([]);
});

test.each([
  ["dead jobs", { hasLeft: true, deadJobs: 3 }, '"PairEnded","jobs":0,"deadJobs":3'],
  ["a crash", { primaryTerm: 7n }, '"PairEnded","jobs":9,"time"'],
  ["a crash with an empty queue", { primaryTerm: 7n, jobs: 0 }, '"PairEnded","jobs":0,"time"'],
  ["no report", undefined, '"PairEnded","time"'],
])("the end of the last pod is a loss with what is known: %s", async (_name, said, record) => {
  await endAlone(said);
  await rig.until(() => written(record).length > 0, "the record");
  await rig.until(() => written("QueueLost").length > 0, "the event");
  expect(await rig.ownMetrics.expose(), "the alert").toMatch(/jobs_lost\{.*"mails"\} [1-9]/);
});

test("a term is sent to pods only after it is stored, and a takeover emits an event", async () => {
  const { b, term } = threePods();
  await rig.lead();
  await noticed(7);
  const request = { after: term, primary: { nodeId: b.uid, incarnation: 1 }, backup: undefined };
  const heal = rig.server.fail({ response: 500, matching: termWrites, times: Infinity });
  says(b, { term, request });
  await rig.until(() => written('"number":8').length > 0, "a failed write");
  await rig.time.elapse(1_000);
  expect(lastNotice()?.term.number).toBe(7);
  heal();
  await rig.until(() => {
    says(b, { term, request });
    return lastNotice()?.term.number === 8;
  }, "term 8");
  await rig.until(() => written("Failover").length > 0, "the event");
  const ordinary = rig.server.requests.filter(({ url }) => url.includes("spillway-demand-status"));
  expect(ordinary.length).toBeGreaterThan(0);
  expect(JSON.stringify(ordinary.map(({ body }) => body))).not.toContain('"term"');
});

test("a member counts as ended when it is deleted, not when it has yet to attach to a new leader", async () => {
  const { a, b, c, term } = threePods();
  await rig.lead();
  says(c, { term });
  await rig.time.elapse(120_000);
  await noticed(7);
  const stateOf = (uid: string) => lastNotice()?.pods.find((it) => it.nodeId === uid)?.state;
  expect([stateOf(a.uid), stateOf(b.uid)]).toEqual(["running", "running"]);
  putPod("b", { deletionTimestamp: "2026-01-01T00:00:00Z" });
  rig.server.remove(`${shopPaths.pods}/a`);
  await rig.until(() => stateOf(a.uid) === "ended" && stateOf(b.uid) === "stopping", "the states");
});

test("a member that is only missing from the cache does not count as ended", async () => {
  const { a } = threePods();
  await rig.lead();
  await noticed(7);
  // The watch of pods falls behind, and another leader's term names a pod that it has not shown.
  const heal = rig.server.fail({
    response: "silence",
    matching: /pods\?.*watch=true/,
    times: Infinity,
  });
  rig.server.endWatches("end");
  const next = { number: 8, queueId: 100, primarySince: 5, primary: a, backup: putPod("d") };
  putDemand(next);
  const isAsked = () =>
    rig.server.requests.some(({ url }) => /pods\?.*metadata.name(=|%3D)d/.test(url));
  await rig.until(isAsked, "a question to the API server");
  expect(lastNotice()?.term.number).toBe(7);
  heal();
  await eventually(async () => {
    // The silent watch has to time out.
    await rig.time.elapse(10_000);
    return lastNotice()?.term.number === 8;
  });
  const states = rig.sidecars.notices.flatMap(({ pods }) => pods.map(({ state }) => state));
  expect(states).not.toContain("ended");
});

test("when primary and backup are gone, the loss is counted and a new queue begins", async () => {
  const { a, c, term } = threePods();
  await rig.lead();
  says(a, { term, primaryTerm: 7n });
  says(c, { term });
  await noticed(7);
  for (const name of ["a", "b"]) rig.server.remove(`${shopPaths.pods}/${name}`);
  await rig.until(() => written("QueueLost").length > 0, "the event");
  await rig.until(() => written('"cause":"PairEnded","jobs":9').length > 0, "the record");
  const first = rig.sidecars.notices.find((it) => it.term.number === 8)?.term;
  expect(first?.primary.nodeId).toBe(c.uid);
  expect(first?.queueId).toBeGreaterThan(100);
});

function relabel(app: string): void {
  for (const name of ["a", "b", "c"])
    putPod(name, { labels: shopPod(name, { app }).metadata.labels });
}

test("members that are no longer selected keep the Demand until they have handed it over", async () => {
  const { a, b, c, term } = threePods();
  await rig.lead();
  says(a, { term, primaryTerm: 7n });
  for (const pod of [b, c]) says(pod, { term });
  await noticed(7);
  relabel("other");
  const hasDemand = (name: string) => rig.sidecars.assignedResources(name)?.includes("mails");
  await rig.until(() => hasDemand("c") === false, "the new assignment");
  const d = putPod("d");
  says(d, { term });
  const listed = ({ uid }: typeof d) => lastNotice()?.pods.find(({ nodeId }) => nodeId === uid);
  await rig.until(() => listed(d)?.isEligible === true, "the new pod");
  expect([listed(a), listed(b)]).toMatchObject([a, b].map(() => ({ isStandby: true })));
  expect([hasDemand("a"), hasDemand("b")]).toEqual([true, true]);
  const primary = term.primary;
  says(a, { term, request: { after: term, primary, backup: { nodeId: d.uid, incarnation: 1 } } });
  await noticed(8);
  await rig.time.elapse(60_000);
  await rig.until(() => hasDemand("b") === false, "the end of the former backup's part");
  expect(written("QueueLost")).toEqual([]);
});

test("a backup that is no longer selected stays until a second pod can replace it", async () => {
  const primary = putPod("a");
  const backup = putPod("b", { labels: shopPod("b", { app: "other" }).metadata.labels });
  const stored = { number: 7, queueId: 100, primarySince: 5, primary, backup };
  const term = termFromStored(stored);
  putDemand(stored);
  await rig.lead();
  says(primary, { term, primaryTerm: 7n });
  says(backup, { term });
  const listed = ({ uid }: typeof backup) => lastNotice()?.pods.find((it) => it.nodeId === uid);
  await rig.until(
    () => [primary, backup].every((it) => listed(it)?.incarnation === 1),
    "both pods",
  );
  expect(listed(backup)).toMatchObject({ state: "running", isStandby: true });
  says(putPod("c"), { term });
  await rig.until(() => listed(backup)?.state === "stopping", "the backup to retire");
});

test("the loss is recorded when members that are no longer selected terminate", async () => {
  const { a, term } = threePods();
  await rig.lead();
  says(a, { term, primaryTerm: 7n });
  await noticed(7);
  await rig.time.elapse(60_000);
  relabel("other");
  await rig.until(() => lastNotice()?.pods.every((it) => it.isStandby) === true, "the standbys");
  for (const name of ["a", "b"]) rig.server.remove(`${shopPaths.pods}/${name}`);
  await rig.until(() => written('"cause":"PairEnded","jobs":9').length > 0, "the record");
});

test("a new leader serves a Demand without its invalid schedules, and reports them", async () => {
  putPod("a");
  const crons = { typo: "61 2 * * *", nightly: "@daily", nonsense: "often" };
  const schedules = Object.entries(crons).map(([name, cron]) => ({ name, cron }));
  putDemand(undefined, { schedules });
  await rig.lead();
  await rig.until(() => written("spec.schedules[0].cron").length > 0, "the condition");
  await rig.until(() => rig.sidecars.assignedResources("a") !== undefined, "the assignment");
  expect(rig.sidecars.assignedResources("a")).toEqual(["mails"]);
  const sent = inspect(rig.sidecars.assigned.get("a")?.demands[0]?.part, { depth: null });
  expect(Object.keys(crons).filter((name) => sent.includes(name))).toEqual(["nightly"]);
});

test("a backup takes over while the namespace is full", async () => {
  await rig.stop();
  rig = await controllerRig([], 2 ** 20);
  const { b, term } = threePods();
  await rig.lead();
  await noticed(7);
  for (let index = 0; index < 200; index += 1)
    rig.server.put(shopPaths.tiers, shopTier(`t${index}`));
  await rig.until(() => written("NamespaceFull").length > 0, "the event");
  const primary = { nodeId: b.uid, incarnation: 1 };
  says(b, { term, request: { after: term, primary, backup: undefined } });
  await noticed(8);
  expect(lastNotice()?.term.primary).toEqual(primary);
});

test("the statuses of a queue's pods count against the namespace's quota", async () => {
  await rig.stop();
  rig = await controllerRig([], 8 * 490_000);
  const pods = Array.from({ length: 100 }, (_, index) => putPod(`p${index}`));
  putDemand();
  await rig.lead();
  await rig.until(() => rig.sidecars.assigned.size === pods.length, "the assignments");
  expect(written("NamespaceFull")).toEqual([]);
  for (const pod of pods) says(pod, {});
  await rig.until(() => written("NamespaceFull").length > 0, "the event");
});

test("the term loop retains nothing for a pod that a Demand merely selects", async () => {
  for (let index = 0; index < 400; index += 1) putPod(`p${index}`);
  for (let index = 0; index < 200; index += 1) {
    const demand = shopDemand(`d${index}`);
    rig.server.put(shopPaths.demands, demand);
  }
  const cluster = await syncedCluster();
  const ignore = () => undefined;
  const more = { recorder: { record: ignore }, leaderSinceMs: () => 0, onChange: ignore };
  const loop = new TermLoop({ ...rig, ...more, onInterimChange: ignore, cluster });
  const heapBytes = () => (collectGarbage(), process.memoryUsage().heapUsed);
  const beforeBytes = heapBytes();
  const { signal } = new AbortController();
  for (const it of cluster.demands.list()) await loop.reconcile(keyOf(it), { signal });
  expect((heapBytes() - beforeBytes) / (400 * 200)).toBeLessThan(30);
  expect(cluster.demands.list().map((it) => loop.observedOf(it)?.eligiblePods)).toContain(400);
  await Promise.all(cluster.caches.map((cache) => cache.stop()));
});

test("scaling counts only the primary's runnable jobs", async () => {
  const { a, b } = threePods();
  const cluster = await syncedCluster();
  const route = cluster.demands.list()[0]?.cachedSpec?.summary?.route ?? "";
  const work = () => workOfRoute([...cluster.queuesIn(route)].flat(), cluster.nowMs());
  says(b, { primaryTerm: 4n });
  says(a, {});
  expect(work()).toMatchObject({ queues: [], unreported: ["a"] });
  says(a, { primaryTerm: 7n });
  expect(work()).toMatchObject({ queues: [{ jobs: 9, unblockedJobs: 4 }], unreported: [] });
  await Promise.all(cluster.caches.map((cache) => cache.stop()));
});
