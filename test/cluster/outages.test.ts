/**
 * Outages of the operator and of its Lease, as the webhook's users see them, on a real API server
 * with its controllers. The tests are one story.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { type Json, mutatingWebhook } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { demandManifest } from "../support/manifests.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { type AuditEvent, writeVerbs } from "./audit-log.ts";
import {
  type ApiObject,
  type Cluster,
  createPod,
  installOperator,
  operatorIdentity,
  startCluster,
} from "./index.ts";
import { deploymentOf, isInjected } from "./injecting-cluster.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { refusingPolicies } from "./policy-refusals.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, conditionOf } from "./workload.ts";

const namespace = "shop";
const { namespace: operatorNamespace } = operatorIdentity;
const pods = `/api/v1/namespaces/${namespace}/pods`;
const replicaSets = `/apis/apps/v1/namespaces/${namespace}/replicasets`;
/** Kubernetes waits 5 ms after the first failure, and its maximum of 1,000 s after so many. */
const failuresUntilLongestBackoff = 19;

let cluster: Cluster;
let operator: OperatorProcess;
let sidecar: SidecarProcess | undefined;

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  await installOperator(cluster, { injection: "webhook" });
  await cluster.addNamespace(namespace, { "spillway.dev/inject": "true" });
  await cluster.addNamespace("plain");
  const { trustBundle: _, operatorVersion: __, ...data } = injectionSettings;
  const metadata = { name: "spillway-injection", namespace: operatorNamespace };
  const settings = { apiVersion: "v1", kind: "ConfigMap", metadata, data };
  const items = [settings, mutatingWebhook({ operatorNamespace })];
  const list = { apiVersion: "v1", kind: "List", items };
  await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], list);
  await eventually(async () => {
    await expect(tryPod()).rejects.toThrow("failed calling webhook");
    return true;
  });
});

afterEach(({ task }) => {
  if (task.result?.state === "fail") process.stderr.write(operator?.process.log.slice(-5_000));
});

afterAll(async () => {
  await sidecar?.process.stop();
  await operator?.stop();
  await cluster.stop();
});

function tryPod(): Promise<ApiObject> {
  return cluster.admin.api.create(`${pods}?dryRun=All`, plainPod() as object);
}

/** Creates a ReplicaSet, and changes it until each failure delays the next attempt by 1,000 s. */
async function createBackedOff(name: string, pod: Json): Promise<void> {
  const { api } = cluster.admin;
  await api.create(replicaSets, { ...deploymentOf(name, pod), kind: "ReplicaSet" });
  for (let count = 1; count <= failuresUntilLongestBackoff; count++) {
    // The controller reports a generation after it has tried to create its pods.
    const spec = { minReadySeconds: count };
    const { metadata } = await api.merge(`${replicaSets}/${name}`, { spec });
    await eventually(async () => {
      const { status } = await api.get(`${replicaSets}/${name}`);
      return status.observedGeneration === metadata.generation;
    });
  }
}

async function failureOf(name: string): Promise<string> {
  const set = await cluster.admin.api.get(`${replicaSets}/${name}`);
  return conditionOf(set, "ReplicaFailure")?.message ?? "";
}

function patchesOf(name: string): AuditEvent[] {
  return operator.requests(
    ({ verb, objectRef, responseStatus }) =>
      verb === "patch" && objectRef?.name === name && responseStatus?.code === 200,
  );
}

test("a ReplicaSet that has backed off gets its pods when the webhook is reachable again", {
  timeout: 300_000,
}, async () => {
  await createBackedOff("web", plainPod());
  await createBackedOff("denied", plainPod({ hostNetwork: true }));
  operator = await startOperator(cluster, "spillway-operator-0", { hasWebhook: true });
  // The operator leads before its Service routes to it, so the pod is refused again. One early
  // retry may still be scheduled, but only the patches explain that the condition returns twice.
  await eventually(() => patchesOf("web").length >= 3, { what: "a third patch" });
  cluster.webhookService.forwardTo([operator.webhookAddress]);
  const pod = await eventually(async () => (await cluster.admin.api.list(pods))[0]);
  expect([pod.metadata.labels?.["app"], isInjected(pod)]).toEqual(["web", true]);
  await eventually(async () => (await failureOf("denied")).includes("denied the request"));
  expect(await failureOf("web")).toBe("");
  expect(operator.requests(({ responseStatus }) => responseStatus?.code === 403)).toEqual([]);
});

test("the policy for ReplicaSets has no type error, which `spillway check` would report", async () => {
  const policies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
  const path = `${policies}/${refusingPolicies.replicaSets}`;
  const checked = await eventually(
    async () => (await cluster.admin.api.get(path))["status"].typeChecking,
  );
  expect(checked).toEqual({});
});

test("a leader that loses its Lease goes on injecting, writes nothing, and can lead again", {
  timeout: 300_000,
}, async () => {
  const { api } = cluster.admin;
  const web = await createPod(api, { namespace: "plain", name: "web-0", labels: { app: "web" } });
  sidecar = await startSidecar(cluster, web, operator.controlAddress);
  const streams = async () =>
    /^spillway_operator_control_streams (\d+)$/m.exec(await operator.metrics())?.[1];
  await eventually(async () => (await streams()) === "1");
  const lostBefore = await operator.leasesLost();

  // Without this binding, it can neither renew the Lease nor read its CA and the settings again.
  const bindings = `/apis/rbac.authorization.k8s.io/v1/namespaces/${operatorNamespace}/rolebindings`;
  const { subjects } = await api.get(`${bindings}/spillway-operator`);
  await api.merge(`${bindings}/spillway-operator`, { subjects: [] });
  const interruptions: string[] = [];
  const whileInjecting = (isOver: () => boolean | Promise<boolean>) =>
    eventually(async () => {
      await tryPod().catch((error: Error) => interruptions.push(error.message));
      if (!(await operator.isReady().catch(() => false))) interruptions.push("not ready");
      return await isOver();
    });
  await whileInjecting(async () => (await operator.leasesLost()) > lostBefore);
  const lostAt = new Date().toISOString();
  const since = (matches: (event: AuditEvent) => boolean) =>
    operator.requests((it) => it.requestReceivedTimestamp > lostAt && matches(it));
  const demands = collection("plain", "demands");
  const { metadata } = await api.create(demands, demandManifest());
  await whileInjecting(() => since(({ objectRef }) => objectRef?.resource === "leases").length > 2);
  expect(since(({ verb }) => writeVerbs.has(verb))).toEqual([]);
  expect(await streams()).not.toBe("1");

  await api.merge(`${bindings}/spillway-operator`, { subjects });
  await whileInjecting(async () => "status" in (await api.get(`${demands}/${metadata.name}`)));
  await whileInjecting(async () => (await streams()) === "1");
  expect(interruptions).toEqual([]);
  expect(await leaderOf([operator])).toBe(operator);
  expect(await operator.leasesLost()).toBe(lostBefore + 1);
  expect(await operator.stop()).toBe("0");
});
