/**
 * The operator's roles are minimal. The test triggers each of its actions once, and compares the
 * granted permissions with those used in the audit log. Streaming lists are disabled, so that the
 * operator's fallback is covered too. It runs for a cluster-wide operator, and for a
 * single-namespace operator with a webhook.
 */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { evictionWebhook, mutatingWebhook } from "../../operator/injection/index.ts";
import type { AccessOptions } from "../../operator/manifests/index.ts";
import { expiringCaSecret } from "./expiring-ca.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings, plainPod } from "../unit/operator/injection/injection-settings.ts";
import { capabilityManifest, demandManifest, tierManifest } from "../support/manifests.ts";
import { socketCall } from "../support/socket-client.ts";
import type { ApiObject } from "./api-client.ts";
import type { AuditEvent } from "./audit-log.ts";
import {
  type Cluster,
  createPod,
  installOperator,
  operatorIdentity,
  operatorUser,
  runPod,
  startCluster,
} from "./index.ts";
import { deploymentOf } from "./injecting-cluster.ts";
import { leaderOf, longLease, type OperatorProcess, startOperator } from "./operator-process.ts";
import { clusterWideSecrets, grantedTo, unused, wildcards } from "./permissions.ts";
import { terminatePod } from "./pods.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, conditionOf, contractConfigMap } from "./workload.ts";

const namespace = "audit";
/** Where nothing is looked at by an operator of one namespace. */
const ignored = "ignored";

let cluster: Cluster;
let operator: OperatorProcess;
let web: SidecarProcess;
const sidecars = new Map<string, SidecarProcess>();

/** The two routes of this test: which kind of target each scales, and what it answers with. */
const routes = [
  { name: "deployed", kind: "Deployment", response: "images.v1.Thumbnail" },
  { name: "stateful", kind: "StatefulSet", response: "images.v1.Unused" },
] as const;

/** What an operator is told, and what its roles are made from. */
interface Mode {
  readonly name: string;
  readonly duties: AccessOptions;
  readonly args: readonly string[];
}

const modes: readonly Mode[] = [
  { name: "of every namespace", duties: {}, args: [] },
  {
    name: "of one namespace, with a webhook",
    duties: { injection: "webhook", watchNamespaces: [namespace] },
    args: [`--watch-namespaces=${namespace}`],
  },
];

/** A cluster with an operator. The API server cannot reach its webhook. */
async function start({ duties }: Mode): Promise<void> {
  cluster = await startCluster({
    controllers: true,
    apiServerFlags: { "feature-gates": "WatchList=false" },
  });
  await cluster.addNamespace(namespace);
  await cluster.addNamespace(ignored);
  // It asks before there is anybody to inject it.
  const labels = { "spillway.dev/inject": "true" };
  await createPod(cluster.admin.api, { namespace, name: "asking", labels, injected: false });
  await installOperator(cluster, duties);
  for (const of of duties.injection === "webhook" ? [mutatingWebhook, evictionWebhook] : []) {
    const webhook = of({ operatorNamespace: operatorIdentity.namespace });
    await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], webhook);
  }
}

/** A replica as the mode has it. */
async function startReplica(name: string, { args, duties }: Mode): Promise<OperatorProcess> {
  const hasWebhook = duties.injection === "webhook";
  return await startOperator(cluster, name, { args: [...args, ...longLease], hasWebhook });
}

async function stop(): Promise<void> {
  for (const it of [web, ...sidecars.values()]) await it?.process.stop();
  sidecars.clear();
  await operator?.stop();
  await cluster.stop();
}

/** Demand, Capability with scale, and the target, of each route. */
async function applyRoutes(): Promise<void> {
  const contract = contractConfigMap() as ApiObject;
  const unlabelled = { ...contract, metadata: { name: "unlabelled" } };
  const path = `/api/v1/namespaces/${namespace}/configmaps`;
  await cluster.admin.api.create(path, contract);
  await cluster.admin.api.create(path, unlabelled);
  for (const { name, kind, response } of routes) {
    // One contract is watched by its label, the other one is read by its name.
    const map = kind === "Deployment" ? "images" : "unlabelled";
    const demand = demandManifest((it) => {
      it.metadata.name = name;
      it.spec.contract.response = response;
      it.spec.contract.schema.configMapRef.name = map;
    });
    const capability = capabilityManifest((it) => {
      it.metadata.name = name;
      it.spec.contract = demand.spec.contract;
      it.spec.selector = { matchLabels: { app: name } };
      it.spec.scale = {
        targetRef: { kind, name },
        minReplicas: 1,
        maxReplicas: 3,
        jobsPerReplica: 1,
        idleAfter: "1s",
        stabilization: "1s",
      };
    });
    const labels = { app: name, "spillway.dev/injected": "true" };
    const target = {
      apiVersion: "apps/v1",
      kind,
      metadata: { name },
      spec: {
        replicas: 1,
        selector: { matchLabels: { app: name } },
        ...(kind === "StatefulSet" ? { serviceName: name, podManagementPolicy: "Parallel" } : {}),
        template: {
          metadata: { labels },
          spec: { containers: [{ name: "app", image: "localhost/app:1" }] },
        },
      },
    };
    const list = { apiVersion: "v1", kind: "List", items: [demand, capability, target] };
    await cluster.admin.kubectl(["apply", "-n", namespace, "-f", "-"], list);
  }
}

/** Plays the kubelet: a sidecar for each pod of the targets, none for those that are gone. */
async function tendPods(): Promise<void> {
  const pods = await cluster.admin.api.list(`/api/v1/namespaces/${namespace}/pods`);
  const living = new Set(pods.map(({ metadata }) => metadata.uid));
  for (const [uid, sidecar] of sidecars) {
    if (living.has(uid)) continue;
    sidecars.delete(uid);
    await sidecar.process.stop();
  }
  for (const { metadata } of pods) {
    const { name, uid = "", labels = {} } = metadata;
    const isOfTier = "spillway.dev/relief" in labels || "spillway.dev/relay" in labels;
    if (sidecars.has(uid) || uid === web.pod.uid || isOfTier) continue;
    const pod = { namespace, name, uid, serviceAccount: "default" };
    await runPod(cluster.admin.api, pod);
    sidecars.set(uid, await startSidecar(cluster, pod, operator.controlAddress));
  }
}

/** Waits until both targets have so many replicas, with a sidecar for each. */
async function scaledTo(replicas: number): Promise<void> {
  await eventually(
    async () => {
      await tendPods();
      for (const { name, kind } of routes) {
        const plural = kind === "Deployment" ? "deployments" : "statefulsets";
        const path = `/apis/apps/v1/namespaces/${namespace}/${plural}/${name}`;
        const { spec, status } = await cluster.admin.api.get(path);
        const seen = { wanted: spec.replicas, there: status.replicas ?? 0 };
        if (seen.wanted === replicas && seen.there === replicas) continue;
        const capability = await cluster.admin.api.get(
          `${collection(namespace, "capabilities")}/${name}`,
        );
        const says = JSON.stringify(conditionOf(capability, "Progressing"));
        throw new Error(`${name} has ${JSON.stringify(seen)}: ${says}`);
      }
      return true;
    },
    { timeoutMs: 90_000, intervalMs: 250, what: `${replicas} replicas of each target` },
  );
}

/** Adds jobs to both queues. @returns their ids. */
async function addJobs(count: number): Promise<string[]> {
  const ids: string[] = [];
  for (const { name } of routes) {
    for (let index = 0; index < count; index++) {
      const headers = { "content-type": "application/json" };
      const call = { method: "POST", path: `/v1/demands/${name}/jobs`, headers, body: "{}" };
      const { status, text } = await socketCall(web.appSocket, call);
      expect([status, text]).toEqual([202, text]);
      ids.push((JSON.parse(text) as { id: string }).id);
    }
  }
  return ids;
}

async function cancelJobs(ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    await socketCall(web.appSocket, { method: "DELETE", path: `/v1/jobs/${id}` });
  }
}

/** A ReplicaSet whose pods are refused, so that the next leader makes it try again. */
async function applyRefused(): Promise<void> {
  const pod = plainPod({}, { labels: { "spillway.dev/inject": "true" } });
  const kubectl = (args: string[], input?: object) =>
    cluster.admin.kubectl(["-n", namespace, ...args], input);
  await kubectl(["apply", "-f", "-"], deploymentOf("refused", pod));
  await kubectl(["wait", "deployment/refused", "--for=condition=ReplicaFailure", "--timeout=60s"]);
}

/** Ends the first operator and starts another one, whose authority is due for replacement. */
async function replaceOperator(mode: Mode): Promise<void> {
  await operator.stop();
  const secrets = `/api/v1/namespaces/${operatorIdentity.namespace}/secrets`;
  const data = await expiringCaSecret("cluster");
  await cluster.admin.api.merge(`${secrets}/spillway-authority`, { data });
  operator = await startReplica("spillway-operator-1", mode);
  await leaderOf([operator]);
  await eventually(
    async () => {
      const secret = await cluster.admin.api.get(`${secrets}/spillway-authority`);
      return secret["data"]["next.crt"] !== undefined;
    },
    { what: "the next authority" },
  );
}

/** What the missing sidecar of a pod is told by. */
async function sidecarMissing(pod: string): Promise<string | undefined> {
  const path = `/apis/events.k8s.io/v1/namespaces/${namespace}/events`;
  const events = await cluster.admin.api.list(path);
  const found = events.find(
    ({ reason, regarding }) => reason === "SidecarMissing" && regarding.name === pod,
  );
  return found?.["note"];
}

async function demandStatus(where: string): Promise<unknown> {
  const demand = await cluster.admin.api.get(`${collection(where, "demands")}/elsewhere`);
  return demand["status"];
}

/** A SessionTier whose pods share their sessions, and the settings of those that keep them. */
async function applyTier(): Promise<void> {
  const { trustBundle: _, operatorVersion: __, ...data } = injectionSettings;
  const settings = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps/spillway-injection`;
  await eventually(() => cluster.admin.api.merge(settings, { data }));
  const tier = tierManifest((it) => (it.spec.perPod = false));
  const apply = ["apply", "-n", namespace, "-f", "-"];
  // Relays are added and removed again.
  await cluster.admin.kubectl(apply, { ...tier, spec: { ...tier.spec, relay: {} } });
  const policies = `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
  await eventually(async () => (await cluster.admin.api.list(policies)).length === 1);
  await cluster.admin.kubectl(apply, tier);
  await eventually(async () => (await cluster.admin.api.list(policies)).length === 0);
  const sets = `/apis/apps/v1/namespaces/${namespace}/statefulsets`;
  await eventually(() => cluster.admin.api.get(`${sets}/${String(tier.metadata.name)}-relief`));
}

/**
 * Starts the relief pods, two on one node. The operator evicts one if it may. That one is deleted,
 * and stays as on a dead node.
 * @returns its uid.
 */
async function loseReliefPod({ duties }: Mode): Promise<string> {
  const { api } = cluster.admin;
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const [tier] = await api.list(collection(namespace, "sessiontiers"));
  const reliefs: SidecarProcess[] = [];
  for (const index of [0, 1, 2]) {
    const name = `${tier?.metadata.name}-relief-${index}`;
    const { uid = "" } = (await eventually(() => api.get(`${path}/${name}`))).metadata;
    const target = { kind: "Node", name: `node-${Math.min(index, 1)}` };
    await api.create(`${path}/${name}/binding`, { kind: "Binding", metadata: { name }, target });
    const pod = { namespace, name, uid, serviceAccount: "default" };
    await runPod(api, pod);
    const sidecar = await startSidecar(cluster, pod, operator.controlAddress);
    sidecars.set(uid, sidecar);
    reliefs.push(sidecar);
  }
  if (duties.watchNamespaces === undefined) {
    for (const name of ["node-1", "node-2"]) {
      const status = { conditions: [{ type: "Ready", status: "True" }] };
      await api.create("/api/v1/nodes", { kind: "Node", metadata: { name }, status });
      await api.merge(`/api/v1/nodes/${name}`, { spec: { taints: null } });
    }
    const evictions = () =>
      cluster.audit.read(({ requestURI }) => requestURI.endsWith("/eviction"));
    await eventually(() => evictions().length > 0, { timeoutMs: 120_000, intervalMs: 500 });
  }
  const { pod } = reliefs[2] ?? expect.fail("no relief pod");
  await terminatePod(api, pod);
  return pod.uid;
}

/** A Demand that nobody serves, where it is and where it is not looked at. */
async function applyElsewhere(): Promise<void> {
  const demand = demandManifest((it) => {
    it.metadata.name = "elsewhere";
  });
  for (const where of [namespace, ignored]) {
    await cluster.admin.kubectl(["apply", "-n", where, "-f", "-"], demand);
  }
}

function isReplicaSetPatch({ verb, objectRef }: AuditEvent): boolean {
  return verb === "patch" && objectRef?.resource === "replicasets";
}

/** Everything that an operator does, once. */
async function provokeAll(mode: Mode): Promise<void> {
  await leaderOf([operator]);
  await applyRoutes();
  await applyElsewhere();
  await applyTier();
  const stuck = await loseReliefPod(mode);
  const pod = await createPod(cluster.admin.api, {
    namespace,
    name: "web-0",
    labels: { app: "web" },
  });
  web = await startSidecar(cluster, pod, operator.controlAddress);
  await scaledTo(1);
  // Twice, since the same event said again is a patch.
  for (let round = 0; round < 2; round++) {
    const ids = await addJobs(3);
    await scaledTo(3);
    await cancelJobs(ids);
    await scaledTo(1);
  }
  await eventually(
    async () => {
      await tendPods();
      return !sidecars.has(stuck);
    },
    { timeoutMs: 90_000, intervalMs: 500, what: "the deletion of a relief pod" },
  );
  const hasWebhook = mode.duties.injection === "webhook";
  if (hasWebhook) await applyRefused();
  await replaceOperator(mode);
  if (hasWebhook) await eventually(() => operator.requests(isReplicaSetPatch).length > 0);
  const note = await eventually(() => sidecarMissing("asking"), {
    timeoutMs: 70_000,
    intervalMs: 500,
    what: "a word about the pod without a sidecar",
  });
  expect(note).toMatch(/should have a sidecar but has none/);
}

describe.each(modes)("an operator $name", (mode) => {
  beforeAll(async () => {
    await start(mode);
    operator = await startReplica("spillway-operator-0", mode);
  });

  afterEach(({ task }) => {
    if (task.result?.state === "fail") process.stderr.write(operator.process.log.slice(-5_000));
  });

  afterAll(stop);

  test("is granted what it uses, and nothing else", { timeout: 400_000 }, async () => {
    await provokeAll(mode);
    const account = { ...operatorIdentity, name: operatorIdentity.serviceAccount };
    const granted = await grantedTo(cluster.admin.api, account);
    const events = cluster.audit.read(({ user }) => user.username === operatorUser);
    const refused = events.filter(({ responseStatus }) => responseStatus?.code === 403);
    process.stdout.write(
      `audit: ${granted.length} permissions granted, ${events.length} requests, ` +
        `${refused.length} refused\n${granted.map((it) => `audit:   ${it}`).join("\n")}\n`,
    );
    expect(unused(granted, events)).toEqual([]);
    expect(wildcards(granted)).toEqual([]);
    expect(clusterWideSecrets(granted)).toEqual([]);
    expect(refused.map(({ verb, requestURI }) => `${verb} ${requestURI}`)).toEqual([]);
  });

  test("serves the namespaces that it watches, and reads no other one", async () => {
    const { watchNamespaces = [] } = mode.duties;
    expect(await demandStatus(namespace)).toBeDefined();
    expect((await demandStatus(ignored)) === undefined).toBe(watchNamespaces.length > 0);
    if (watchNamespaces.length === 0) return;
    const own: readonly (string | undefined)[] = [namespace, operatorIdentity.namespace];
    const elsewhere = cluster.audit
      .read(({ user }) => user.username === operatorUser)
      .filter(({ objectRef }) => !own.includes(objectRef?.namespace))
      .map(({ verb, objectRef }) => `${verb} ${objectRef?.resource} ${objectRef?.name ?? ""}`);
    expect(new Set(elsewhere)).toEqual(
      new Set([
        "create tokenreviews ",
        "get mutatingwebhookconfigurations inject.spillway.dev",
        "patch mutatingwebhookconfigurations inject.spillway.dev",
        "get validatingwebhookconfigurations evictions.spillway.dev",
        "patch validatingwebhookconfigurations evictions.spillway.dev",
      ]),
    );
  });
});
