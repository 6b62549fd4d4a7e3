/**
 * Lost jobs and sessions, from real sidecars to the event, the metric and `spillway status`. Each
 * test has its own namespace, so they run at the same time.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { ClusterNamespace } from "../../cli/cluster/index.ts";
import { ownObjects } from "../../operator/manifests/index.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings } from "../unit/operator/injection/injection-settings.ts";
import { demandManifest, tierManifest } from "../support/manifests.ts";
import { withFacts } from "../unit/cli/message-facts.ts";
import { socketCall } from "../support/socket-client.ts";
import { type Cluster, createPod, installOperator, startCluster } from "./index.ts";
import { operatorIdentity } from "./installed.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { deletePod } from "./pods.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, contractConfigMap } from "./workload.ts";

let cluster: Cluster;
let operator: OperatorProcess;
const sidecars: SidecarProcess[] = [];
const patient = { timeoutMs: 120_000, intervalMs: 250 };
const options = { concurrent: true, timeout: 300_000 };

beforeAll(async () => {
  cluster = await startCluster();
  await installOperator(cluster);
  // Without them the operator makes no StatefulSet of relief pods.
  const metadata = { name: ownObjects.injection, namespace: operatorIdentity.namespace };
  const settings = { apiVersion: "v1", kind: "ConfigMap", metadata, data: injectionSettings };
  await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], settings);
  operator = await startOperator(cluster, "spillway-operator-0");
  await leaderOf([operator]);
});

afterAll(async () => {
  await Promise.all(sidecars.map((it) => it.process.kill()));
  await operator?.stop();
  await cluster.stop();
});

async function startPod(namespace: string, name: string, labels: Record<string, string>) {
  const pod = await createPod(cluster.admin.api, { namespace, name, labels });
  const sidecar = await startSidecar(cluster, pod, operator.controlAddress);
  sidecars.push(sidecar);
  return sidecar;
}

async function statusOf(namespace: string, plural: "demands" | "sessiontiers") {
  const [resource] = await cluster.admin.api.list(collection(namespace, plural));
  return resource?.["status"] ?? {};
}

/** A namespace with the Demand `jobs`, and its pods. */
async function startProducers(namespace: string, names: readonly string[], spec = {}) {
  await cluster.addNamespace(namespace);
  await cluster.admin.api.create(`/api/v1/namespaces/${namespace}/configmaps`, contractConfigMap());
  const manifest = demandManifest((it) => (it.metadata.name = "jobs"));
  Object.assign(manifest.spec, spec);
  await cluster.admin.api.create(collection(namespace, "demands"), manifest);
  const started = await Promise.all(names.map((it) => startPod(namespace, it, { app: "web" })));
  await eventually(async () => (await statusOf(namespace, "demands")).term !== undefined, patient);
  return started;
}

/** @returns the last job id. */
async function add(sidecar: SidecarProcess, count: number): Promise<string> {
  const headers = { "content-type": "application/x-protobuf" };
  const call = { method: "POST", path: "/v1/demands/jobs/jobs", headers, body: "" } as const;
  let id = "";
  for (let job = 0; job < count; job++) {
    id = await eventually(async () => {
      const { text } = await socketCall(sidecar.appSocket, call);
      return (JSON.parse(text) as { id?: string }).id;
    });
  }
  return id;
}

/** Adds one job, and waits until the operator has heard of it. */
async function addReported(sidecar: SidecarProcess): Promise<string> {
  const id = await add(sidecar, 1);
  const { namespace } = sidecar.pod;
  await eventually(async () => (await statusOf(namespace, "demands")).jobs?.ready > 0, patient);
  return id;
}

/** Notes of the events with a reason, once there is one. */
function warningsOf(namespace: string, reason: string): Promise<string[]> {
  return eventually(async () => {
    const events = await cluster.admin.api.list(`/api/v1/namespaces/${namespace}/events`);
    const found = events.filter((it) => it["reason"] === reason && it["type"] === "Warning");
    return found.length === 0 ? undefined : found.map((it) => String(it["message"]));
  }, patient);
}

/** Waits until the operator exports a sample. It caches its metrics for a second. */
async function exported(sample: string): Promise<void> {
  const isExported = async () => (await operator.metrics()).includes(sample);
  await eventually(isExported, { ...patient, what: sample });
}

/** The problems of `spillway status` with a code, once there is one. */
async function problemsOf(namespace: string, code: string): Promise<string[]> {
  const kubeconfig = { path: cluster.admin.kubeconfig };
  const opened = await ClusterNamespace.open({ namespace, kubeconfig });
  return eventually(async () => {
    const { problems, problemCodes } = await opened.status(Date.now());
    const found = problems.filter((_, at) => problemCodes[at] === code);
    return found.length === 0 ? undefined : found;
  }, patient).finally(() => opened.close());
}

test(
  "the jobs of a queue in memory are reported with their count after a crash",
  options,
  async () => {
    const [web] = await startProducers("crash", ["web-1"]);
    if (web === undefined) expect.fail("no pod");
    await add(web, 30);
    const isReported = async () => (await statusOf("crash", "demands")).jobs?.ready === 30;
    await eventually(isReported, patient);
    await web.process.kill();
    await web.start();
    const told = [withFacts("jobs", "about 30", "web-1")];
    expect(await warningsOf("crash", "QueueLost")).toEqual(told);
    expect(await problemsOf("crash", "JOBS_LOST")).toEqual(told);
    await exported('jobs_lost{namespace="crash",demand="jobs"} 30');
  },
);

test(
  "QueueLost is reported for a Kubernetes Job that leaves jobs, and not for one that has finished",
  options,
  async () => {
    const succeed = async ({ process, pod }: SidecarProcess): Promise<void> => {
      // With unfinished jobs it waits 25 s for them.
      await process.stop(60_000);
      const ended = { status: { phase: "Succeeded" } };
      await cluster.admin.api.merge(`/api/v1/namespaces/job/pods/${pod.name}/status`, ended);
    };
    // An outcome that stays would need interim pods, and this cluster has no node.
    const [finished] = await startProducers("job", ["job-0"], { retention: { maxAge: "1s" } });
    if (finished === undefined) expect.fail("no pod");
    const id = await addReported(finished);
    // Only the report that the sidecar sends as it ends can say that nothing is left.
    await socketCall(finished.appSocket, { method: "DELETE", path: `/v1/jobs/${id}` });
    await succeed(finished);
    await eventually(async () => (await statusOf("job", "demands")).selectedPods === 0, patient);
    const job = await startPod("job", "job-1", { app: "web" });
    await addReported(job);
    await add(job, 4);
    await succeed(job);
    expect(await warningsOf("job", "QueueLost")).toEqual([withFacts("about 5", "job-1")]);
  },
);

test(
  "QueueLost is reported for a Demand that is deleted, and created again with the other store",
  options,
  async () => {
    const namespace = "recreated";
    const [web] = await startProducers(namespace, ["web-1"]);
    if (web === undefined) expect.fail("no pod");
    await add(web, 3);
    await cluster.admin.kubectl(["delete", "demand", "jobs", "-n", namespace]);
    const manifest = demandManifest((it) => {
      it.metadata.name = "jobs";
      it.spec.store = "Postgres";
    });
    await cluster.admin.api.create(collection(namespace, "demands"), manifest);
    const told = [withFacts("jobs", "about 3", "another store", "web-1")];
    expect(await warningsOf(namespace, "QueueLost")).toEqual(told);
    expect(await problemsOf(namespace, "JOBS_LOST")).toEqual(told);
    await exported('jobs_lost{namespace="recreated",demand="jobs"} 3');
  },
);

test("SessionsLost is reported when all relief pods are lost at once", options, async () => {
  const namespace = "sessions";
  await cluster.addNamespace(namespace);
  const manifest = tierManifest((it) => {
    it.metadata.name = "carts";
    it.spec.relief = {};
  });
  await cluster.admin.api.create(collection(namespace, "sessiontiers"), manifest);
  const startReliefs = () =>
    Promise.all(
      [0, 1, 2].map((at) =>
        startPod(namespace, `carts-relief-${at}`, { "spillway.dev/relief": "carts" }),
      ),
    );
  const web = await startPod(namespace, "web-0", { app: "web" });
  const reliefs = await startReliefs();
  for (const user of ["ann", "bob", "eve"]) {
    const call = { method: "PUT", path: `/v1/tiers/carts/sessions/${user}`, body: "a" } as const;
    await eventually(async () => (await socketCall(web.appSocket, call)).status < 300, patient);
  }
  const isCounted = async () => (await statusOf(namespace, "sessiontiers")).entries === 3;
  await eventually(isCounted, patient);
  await Promise.all(reliefs.map((it) => it.process.kill()));
  for (const { pod } of reliefs) await deletePod(cluster.admin.api, pod);
  await startReliefs();
  const told = [withFacts("carts", "lost its sessions", "about 3")];
  expect(await warningsOf(namespace, "SessionsLost")).toEqual(told);
  expect(await problemsOf(namespace, "SESSIONS_LOST")).toEqual(told);
  await exported('sessions_lost{namespace="sessions",tier="carts"} 3');
});
