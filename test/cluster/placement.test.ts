/**
 * Where relief pods run: the operator, the StatefulSet controller and the real scheduler, on three
 * nodes that exist only in the API.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { settingFormats } from "../../operator/injection/index.ts";
import { resourcePlurals } from "../../resources/index.ts";
import { blocksUnder } from "../chart/helm/page-commands.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings } from "../unit/operator/injection/injection-settings.ts";
import { demandManifest, type Json, tierManifest } from "../support/manifests.ts";
import { repository } from "../support/running-folder.ts";
import { situations } from "../support/situations/index.ts";
import {
  type Cluster,
  createPod,
  installOperator,
  operatorIdentity,
  startCluster,
  type User,
} from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { collection } from "./workload.ts";

const nodes = ["node-1", "node-2", "node-3"] as const;
const zoneLabel = "topology.kubernetes.io/zone";

let cluster: Cluster;
let operator: OperatorProcess;

/** Changes nodes. Each object is a merge patch for the node at its index. */
async function patchNodes(...patches: readonly object[]): Promise<void> {
  for (const [index, patch] of patches.entries()) {
    await cluster.admin.api.merge(`/api/v1/nodes/${nodes[index] ?? ""}`, patch);
  }
}

const inZones = (...zones: readonly (string | null)[]): Promise<void> =>
  patchNodes(...zones.map((zone) => ({ metadata: { labels: { [zoneLabel]: zone } } })));

async function addNode(name: string, allocatable: object): Promise<void> {
  const { api } = cluster.admin;
  const metadata = { name, labels: { "kubernetes.io/hostname": name } };
  const status = { allocatable, conditions: [{ type: "Ready", status: "True" }] };
  await api.create("/api/v1/nodes", { apiVersion: "v1", kind: "Node", metadata, status });
  // No controller removes the taint that every new node gets.
  await api.merge(`/api/v1/nodes/${name}`, { spec: { taints: null } });
}

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  await cluster.startScheduler();
  await installOperator(cluster);
  const data = Object.entries(injectionSettings).filter(([key]) => key in settingFormats);
  await cluster.admin.api.create(`/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`, {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "spillway-injection" },
    data: {
      ...Object.fromEntries(data),
      allowedPodKeys: "sidecar.istio.io/inject,linkerd.io/inject",
    },
  });
  // The first node is so much emptier that the scheduler would give it every pod.
  await addNode("node-1", { cpu: "64", memory: "256Gi", pods: "110" });
  for (const name of nodes.slice(1)) await addNode(name, { cpu: "4", memory: "4Gi", pods: "110" });
  operator = await startOperator(cluster, "spillway-operator-0");
  await leaderOf([operator]);
});

afterAll(async () => {
  await operator?.stop();
  await cluster.stop();
});

/** Creates a namespace with a tier. @returns its relief pods, once all are scheduled. */
async function scheduledTier(namespace: string, relief: object = {}): Promise<Json[]> {
  await cluster.addNamespace(namespace);
  const tier = tierManifest((it) => (it.spec.relief = relief));
  await cluster.admin.api.create(collection(namespace, "sessiontiers"), tier);
  return await scheduledPods(namespace);
}

async function scheduledPods(namespace: string): Promise<Json[]> {
  const path = `/api/v1/namespaces/${namespace}/pods?labelSelector=spillway.dev/relief`;
  return await eventually(
    async () => {
      const { items }: Json = await cluster.admin.api.get(path);
      expect(nodesOf(items)).toEqual(nodes.map(() => expect.any(String)));
      return items as Json[];
    },
    { intervalMs: 200, what: `three scheduled relief pods in ${namespace}` },
  );
}

function nodesOf(pods: readonly Json[]): string[] {
  return pods.map((pod): string => pod.spec.nodeName).toSorted();
}

/** What the command prints; its exit code is not 0 anyway, since no pod runs. */
function spillway({ kubeconfig }: User, ...args: readonly string[]): Promise<string> {
  const command = [join(repository, "dist/cli/main.js"), ...args, "--kubeconfig", kubeconfig];
  return new Promise((resolve) => {
    execFile(process.execPath, command, (_, stdout, stderr) => resolve(stdout + stderr));
  });
}

/** @returns the messages of `spillway status` about shared nodes. */
async function sharedNodes(user: User, namespace: string): Promise<string[]> {
  const { problems, problemCodes } = JSON.parse(
    await spillway(user, "status", "-n", namespace, "--json"),
  );
  return problems.filter((_: string, at: number) => problemCodes[at] === "RELIEF_PODS_SHARE_NODE");
}

test.each([
  { name: "no-zones", zones: [null, null, null] },
  { name: "one-zone", zones: ["a", "a", "a"] },
  { name: "two-zones", zones: ["a", "b", "b"] },
  { name: "some-without-zone", zones: ["a", "a", null] },
])("relief pods spread over three nodes: $name", async ({ name, zones }) => {
  await inZones(...zones);
  expect(nodesOf(await scheduledTier(name))).toEqual(nodes);
});

test("the install page's workloads spread, and check prints a budget if theirs is missing", async () => {
  const { admin } = cluster;
  const apply = (items: readonly unknown[]) =>
    admin.kubectl(["apply", "-n", "own", "-f", "-"], { apiVersion: "v1", kind: "List", items });
  await cluster.addNamespace("own");
  const [text = ""] = blocksUnder("docs/operations/install.md", "Your own programs", "yaml");
  const demand = demandManifest((it) => (it.spec.selector = { matchLabels: { app: "producer" } }));
  await apply([
    ...parseAllDocuments(text.replaceAll("REGISTRY", "a.test")).map((it) => it.toJS()),
    demand,
  ]);
  await eventually(async () => {
    const { items }: Json = await admin.api.get(
      "/api/v1/namespaces/own/pods?labelSelector=app=producer",
    );
    return nodesOf(items).every(Boolean) && new Set(nodesOf(items)).size === 2;
  });
  const printed = async () =>
    /kubectl (create podd.*)/.exec(await spillway(admin, "check", "-n", "own"))?.[1];
  expect(await printed()).toBeUndefined();
  await admin.kubectl(["delete", "poddisruptionbudget", "producer", "-n", "own"]);
  await admin.kubectl((await printed())?.replaceAll("'", "").split(" ") ?? []);
  expect(await printed()).toBeUndefined();
  await admin.kubectl(["delete", "deployments,demands", "--all", "-n", "own"]);
});

test("a tier's pods get the labels and annotations that the chart allows, and others are reported", async () => {
  const { pods } = parse(
    blocksUnder("docs/operations/install.md", "Service meshes", "yaml")[1] ?? "",
  ).spec.relief;
  expect((await scheduledTier("meshed", { pods }))[0].metadata).toMatchObject(pods);
  const change = { spec: { relief: { pods: { labels: { app: "web" } } } } };
  const { name } = tierManifest().metadata;
  await cluster.admin.api.merge(`${collection("meshed", "sessiontiers")}/${name}`, change);
  const refusals = "/api/v1/namespaces/meshed/events?fieldSelector=reason=WorkloadRefused";
  await eventually(async () =>
    JSON.stringify(await cluster.admin.api.get(refusals)).includes("allowedPodKeys"),
  );
});

test("a tier sets its pods' placement, resource requests and image pull options", async () => {
  await cluster.admin.kubectl(["create", "priorityclass", "sessions", "--value=1000"]);
  const taints = [{ key: "pool", value: "sessions", effect: "NoSchedule" }];
  const pooled = { metadata: { labels: { pool: "sessions" } }, spec: { taints } };
  await patchNodes({}, pooled, pooled);
  const resources = {
    requests: { cpu: "300m", memory: "200Mi" },
    limits: { cpu: "2", memory: "1Gi" },
  };
  const same = { priorityClassName: "sessions", nodeSelector: { pool: "sessions" } };
  const imagePullSecrets = [{ name: "registry" }, { name: "registry" }];
  const pods = await scheduledTier("pooled", {
    pods: { ...same, resources, tolerations: taints, imagePullSecrets },
  });
  expect(new Set(nodesOf(pods))).toEqual(new Set(["node-2", "node-3"]));
  expect(pods[0].spec).toMatchObject({
    ...same,
    imagePullSecrets: [{ name: "registry" }],
    containers: [{ resources }],
  });
  // Two share a node, but the free one is not in the pool.
  expect(await sharedNodes(cluster.admin, "pooled")).toEqual([]);
});

test("status and check report relief pods that share a node while another is free", async () => {
  const { admin } = cluster;
  const tainted = { spec: { taints: [{ key: "gpu", effect: "NoSchedule" }] } };
  await patchNodes({}, { spec: { taints: null, unschedulable: true } }, tainted);
  expect(nodesOf(await scheduledTier("crowded"))).toEqual(["node-1", "node-1", "node-1"]);
  expect(await sharedNodes(admin, "crowded")).toEqual([]);

  await patchNodes({}, { spec: { unschedulable: false } });
  const said = /3 of the 3 relief pods .* share the node node-1, although node-2 has none/;
  expect(await sharedNodes(admin, "crowded")).toEqual([expect.stringMatching(said)]);
  const lines = (await spillway(admin, "check", "-n", "crowded")).split("\n");
  expect(lines.find((line) => said.test(line)) ?? lines.join("\n")).toMatch(
    /^bad .*share the node/,
  );
  const status = await spillway(admin, "status", "-n", "crowded", "--json");
  for (const { says } of situations.filter(({ reproducedBy }) => reproducedBy === "three nodes")) {
    for (const words of says.status ?? []) expect(status).toContain(words);
    expect(lines.join()).toContain(says.check);
  }

  // The remedy of the message helps. No kubelet would confirm the pod's end.
  const remedy =
    /kubectl (?:--\S+ \S+ )*(delete pod -n crowded [\w-]+)/.exec(lines.join())?.[1] ?? "";
  await admin.kubectl([...remedy.split(" "), "--force", "--wait=false"]);
  expect(nodesOf(await scheduledPods("crowded"))).toEqual(["node-1", "node-1", "node-2"]);
  expect(await sharedNodes(admin, "crowded")).toEqual([]);
});

test("a user who may not list nodes learns of a free node from the pods that run on it", async () => {
  const { admin } = cluster;
  const readable = ["pods", ...resourcePlurals].join(",");
  const place = ["-n", "crowded"];
  await admin.kubectl(["create", "role", "ann", "--verb=list", `--resource=${readable}`, ...place]);
  await admin.kubectl(["create", "rolebinding", "ann", "--role=ann", "--user=ann", ...place]);
  const ann = await cluster.addUser("ann");
  await patchNodes({}, {}, { spec: { taints: null } });
  expect(await sharedNodes(ann, "crowded")).toEqual([]);
  await createPod(admin.api, { namespace: "crowded", name: "web", nodeName: "node-3" });
  expect(await sharedNodes(ann, "crowded")).toEqual([expect.stringContaining("node-3 has none")]);
});
