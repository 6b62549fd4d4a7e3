/**
 * Work that stands still although no sidecar has a fault, as `spillway status` shows it. Each test
 * has its own namespace. The last one stops the operator.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { ClusterNamespace, runChecks } from "../../cli/cluster/index.ts";
import { mutatingWebhook, sidecarName } from "../../operator/injection/index.ts";
import { labels as ownLabels, ownObjects } from "../../operator/manifests/index.ts";
import { resourcePlurals } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { demandManifest } from "../support/manifests.ts";
import { PostgresServer } from "../support/postgres-server.ts";
import { socketCall } from "../support/socket-client.ts";
import { withFacts } from "../unit/cli/message-facts.ts";
import { type Cluster, createPod, installOperator, startCluster, type User } from "./index.ts";
import { operatorIdentity } from "./installed.ts";
import { leaderOf, longLease, type OperatorProcess, startOperator } from "./operator-process.ts";
import { startSidecar } from "./sidecar-process.ts";
import { collection, conditionOf } from "./workload.ts";

let cluster: Cluster;
let operator: OperatorProcess;
let postgres: PostgresServer;
const patient = { timeoutMs: 100_000, intervalMs: 250 };
const operatorNamespace = operatorIdentity.namespace;

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  postgres = await PostgresServer.start();
  await installOperator(cluster);
  const node = { apiVersion: "v1", kind: "Node", metadata: { name: "kube-node-1" } };
  await cluster.admin.api.create("/api/v1/nodes", node);
  await cluster.admin.api.merge("/api/v1/nodes/kube-node-1", { spec: { taints: null } });
  operator = await startOperator(cluster, "spillway-operator-0", { args: longLease });
  await leaderOf([operator]);
});

afterAll(async () => {
  await operator?.stop();
  await postgres?.remove();
  await cluster.stop();
});

/** No kubelet forwards ports here, so the status has only what the API server knows. */
async function statusOf(namespace: string, { kubeconfig }: User = cluster.admin) {
  const opened = await ClusterNamespace.open({ namespace, kubeconfig: { path: kubeconfig } });
  return opened.status(Date.now()).finally(() => opened.close());
}

async function problemsOf(namespace: string, code: string, user?: User): Promise<string[]> {
  const { problems, problemCodes } = await statusOf(namespace, user);
  return problems.filter((_, at) => problemCodes[at] === code);
}

function untilProblems(namespace: string, code: string, expected: readonly unknown[]) {
  return eventually(async () => {
    expect(await problemsOf(namespace, code)).toEqual(expected);
    return true;
  }, patient);
}

function untilEvent(namespace: string, reason: string) {
  const path = `/api/v1/namespaces/${namespace}/events?fieldSelector=reason%3D${reason}`;
  return eventually(async () => (await cluster.admin.api.list(path))[0], patient);
}

const demandPath = (namespace: string) => `${collection(namespace, "demands")}/mails`;

async function createDemand(namespace: string, store: string): Promise<void> {
  const manifest = demandManifest((it) => {
    it.metadata.name = "mails";
    it.spec = { ...it.spec, store, contract: { json: "mails" } };
  });
  await cluster.admin.api.create(collection(namespace, "demands"), manifest);
}

function untilReady(namespace: string, expected: string) {
  return eventually(async () => {
    const ready = conditionOf(await cluster.admin.api.get(demandPath(namespace)), "Ready");
    expect(`${ready?.status} ${ready?.reason}`).toBe(expected);
    return true;
  }, patient);
}

/** A namespace with the Demand `mails` in PostgreSQL, its only pod, and three waiting jobs. */
async function startQueue(namespace: string) {
  const { api } = cluster.admin;
  await cluster.addNamespace(namespace);
  const database = await postgres.createDatabase();
  const secret = join(cluster.folder, `${namespace}-secret`);
  mkdirSync(secret);
  writeFileSync(join(secret, "uri"), postgres.uriOf(database));
  await createDemand(namespace, "Postgres");
  const pod = await createPod(api, { namespace, name: "web-0", labels: { app: "web" } });
  const args = [`--postgres-folder=${secret}`];
  const sidecar = await startSidecar(cluster, pod, operator.controlAddress, args);
  onTestFinished(() => sidecar.process.kill());
  await untilReady(namespace, "False NoWorkers");
  await postgres.run(database, "select spillway.add('mails', '{}') from generate_series(1, 3)");
  const isCounted = async () => (await api.get(demandPath(namespace)))["status"].jobs?.ready === 3;
  await eventually(isCounted, patient);
  return sidecar;
}

test("a paused Demand is ready, and status and an event name the pause", async () => {
  const sidecar = await startQueue("paused");
  const call = async (action: string) => {
    const path = `/v1/demands/mails/${action}`;
    expect(await socketCall(sidecar.appSocket, { method: "POST", path })).toMatchObject({
      status: 200,
    });
  };
  const patch = (paused: boolean) =>
    cluster.admin.api.merge(demandPath("paused"), { spec: { paused } });
  const pauses = [
    { pause: () => patch(true), resume: () => patch(false), remedy: "spec.paused" },
    { pause: () => call("pause"), resume: () => call("resume"), remedy: "spillway resume" },
  ];
  for (const { pause, resume, remedy } of pauses) {
    await pause();
    await untilReady("paused", "True Paused");
    expect(await problemsOf("paused", "CONDITION")).toContainEqual(withFacts("is paused", remedy));
    await resume();
    await untilReady("paused", "False NoWorkers");
  }
  expect(await untilEvent("paused", "Paused")).toMatchObject({ type: "Normal" });
});

test("status reports the rows that wait behind a finished Job", async () => {
  const sidecar = await startQueue("finished");
  await sidecar.process.stop();
  const status = { phase: "Succeeded" };
  await cluster.admin.api.merge("/api/v1/namespaces/finished/pods/web-0/status", { status });
  await untilProblems("finished", "CONDITION", [
    withFacts("mails", "database", "select the workers"),
  ]);
});

test("status reports the rows that a change to Memory leaves behind, with their count", async () => {
  const sidecar = await startQueue("changed");
  await cluster.admin.api.delete(demandPath("changed"));
  // The primary has resigned when the new Demand arrives, and no longer counts its rows.
  await eventually(async () => {
    const text = await (await fetch(`${sidecar.opsUrl}/v1/demands`)).text();
    const [{ droppedInSeconds, counts }] = JSON.parse(text).demands;
    return droppedInSeconds !== undefined && counts.ready === 0;
  }, patient);
  await createDemand("changed", "Memory");
  const told = withFacts("3 unfinished", "store: Postgres", "spillway postgres drop mails");
  await untilProblems("changed", "DEMAND_UNSERVED", [told]);
  expect(await untilEvent("changed", "JobsStranded")).toMatchObject({ message: told });
  expect(await problemsOf("changed", "JOBS_LOST")).toEqual([]);
  expect(await operator.metrics()).not.toContain("spillway_operator_jobs_lost{");
});

test("status names the sidecar if its image is missing", async () => {
  const { api } = cluster.admin;
  await cluster.addNamespace("imageless");
  await createPod(api, { namespace: "imageless", name: "web-0", running: false });
  const waiting = (name: string, reason: string) => [
    { name, image: `localhost/${name}:2`, ready: false, state: { waiting: { reason } } },
  ];
  await api.merge("/api/v1/namespaces/imageless/pods/web-0/status", {
    status: {
      initContainerStatuses: waiting(sidecarName, "ImagePullBackOff"),
      containerStatuses: waiting("app", "PodInitializing"),
    },
  });
  expect(await problemsOf("imageless", "POD_NOT_RUNNING")).toEqual([
    withFacts(`container ${sidecarName}`, `localhost/${sidecarName}:2`, "ImagePullBackOff"),
  ]);
});

/** One workload of each kind, named after it. */
function workloads() {
  const workload = (apiVersion: string, kind: string, specOf: (labels: object) => object) => {
    const name = kind.toLowerCase();
    const labels = { app: name };
    const template = {
      metadata: { labels: { ...labels, [ownLabels.injected]: "true" } },
      spec: {
        containers: [{ name: "app", image: "localhost/app:1" }],
        restartPolicy: kind === "Job" ? "Never" : "Always",
      },
    };
    return { apiVersion, kind, metadata: { name }, spec: { template, ...specOf(labels) } };
  };
  const selecting = (matchLabels: object) => ({ selector: { matchLabels } });
  return [
    workload("apps/v1", "ReplicaSet", selecting),
    // Its second pod stays missing, because the first is never ready.
    workload("apps/v1", "StatefulSet", (labels) => ({ ...selecting(labels), replicas: 2 })),
    workload("v1", "ReplicationController", (selector) => ({ selector })),
    workload("apps/v1", "DaemonSet", selecting),
    workload("batch/v1", "Job", () => ({})),
  ];
}

test("status and check print a command that ends the backoff of each kind of workload", async () => {
  const namespace = "refused";
  const { admin } = cluster;
  await cluster.addNamespace(namespace, { [ownLabels.inject]: "true" });
  // Nothing serves it.
  await admin.kubectl(["apply", "-f", "-"], mutatingWebhook({ operatorNamespace }));
  const items = workloads();
  const tried = ["run", "-n", namespace, "tried", "--image=app", "--dry-run=server"];
  const isRefused = async () => (await admin.tryKubectl(tried)).stderr.includes("webhook");
  await eventually(isRefused);
  await admin.kubectl(["apply", "-n", namespace, "-f", "-"], {
    apiVersion: "v1",
    kind: "List",
    items,
  });
  const told = items.map(({ kind, metadata }) => withFacts(`${kind} ${metadata.name} lacks pods`));
  await untilProblems(namespace, "PODS_REFUSED", told);
  // Each change causes a failure, which doubles the backoff. It is at its maximum after 18.
  const objects = items.map(({ metadata }) => `${metadata.name}/${metadata.name}`);
  for (let change = 0; change < 20; change++) {
    await admin.kubectl(["annotate", "--overwrite", "-n", namespace, ...objects, `n=${change}`]);
  }

  const check = async () => {
    const options = { operatorNamespace, nowEpochMs: Date.now(), version: "0.0.0" };
    const kubeconfig = { path: admin.kubeconfig };
    const lines = await runChecks({ ...options, kubeconfig, namespace: undefined });
    return lines.filter(({ subject }) => subject === "workloads");
  };
  const command = /`kubectl (--kubeconfig \S+ --context context annotate [^`]+)`/;
  expect(await check()).toMatchObject([{ status: "bad", text: expect.stringMatching(command) }]);
  const problems = await problemsOf(namespace, "PODS_REFUSED");
  await admin.kubectl(["delete", "mutatingwebhookconfiguration", ownObjects.webhookConfiguration]);
  await eventually(async () => !(await isRefused()));
  for (const text of problems) {
    await admin.kubectl(command.exec(text)?.[1]?.split(" ") ?? []);
  }
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  await eventually(async () => (await admin.api.list(pods)).length === items.length);
  await untilProblems(namespace, "PODS_REFUSED", []);
  expect(await check()).toEqual([]);
});

/** A user who may list pods and resources, and has one more role in the operator's namespace. */
async function addReader(name: string, namespace: string, mayGetLease: boolean): Promise<User> {
  const grant = async (where: string, verb: string, resources: readonly string[]) => {
    const create = (...args: string[]) => cluster.admin.kubectl(["create", "-n", where, ...args]);
    await create("role", name, `--verb=${verb}`, `--resource=${resources.join()}`);
    await create("rolebinding", name, `--role=${name}`, `--user=${name}`);
  };
  await grant(namespace, "list", ["pods", "events", ...resourcePlurals]);
  if (mayGetLease) await grant(operatorNamespace, "get", ["leases"]);
  return cluster.addUser(name);
}

test("status says that no operator leads, or that the user may not find out", async () => {
  const namespace = "unled";
  await cluster.addNamespace(namespace);
  const ann = await addReader("ann", namespace, true);
  const bob = await addReader("bob", namespace, false);
  for (const user of [cluster.admin, ann]) {
    expect(await statusOf(namespace, user)).toMatchObject({ problems: [], notChecked: [] });
  }
  await operator.stop();
  for (const user of [cluster.admin, ann]) {
    expect(await problemsOf(namespace, "NO_OPERATOR", user)).toEqual([
      withFacts("No operator leads", operatorNamespace),
    ]);
  }
  expect(await statusOf(namespace, bob)).toMatchObject({
    problems: [],
    notChecked: [withFacts("bob", "leases")],
  });
});
