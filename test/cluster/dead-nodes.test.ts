/**
 * Relief pods whose node has died, with a real API server and real sidecars. No kubelet runs here,
 * so a deleted pod stays `Terminating`, as it does on a dead node.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ClusterNamespace } from "../../cli/cluster/index.ts";
import { ownObjects } from "../../operator/manifests/index.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings } from "../unit/operator/injection/injection-settings.ts";
import { tierManifest } from "../support/manifests.ts";
import { withFacts } from "../unit/cli/message-facts.ts";
import { deletionRefusals, deniedBy, refusingPolicies } from "./policy-refusals.ts";
import { socketCall } from "../support/socket-client.ts";
import {
  type Cluster,
  createOperatorPod,
  createPod,
  installOperator,
  startCluster,
} from "./index.ts";
import { operatorIdentity } from "./installed.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { type Pod, terminatePod } from "./pods.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection } from "./workload.ts";

let cluster: Cluster;
let operator: OperatorProcess;
const sidecars: SidecarProcess[] = [];
const options = { concurrent: true, timeout: 300_000 };
const patient = { timeoutMs: 120_000, intervalMs: 250 };
const labels = { "spillway.dev/relief": "carts" };

/** The operator's clock is ahead by most of the minute that it waits. */
const aheadMs = 55_000;

beforeAll(async () => {
  cluster = await startCluster();
  await installOperator(cluster);
  const metadata = { name: ownObjects.injection, namespace: operatorIdentity.namespace };
  const settings = { apiVersion: "v1", kind: "ConfigMap", metadata, data: injectionSettings };
  await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], settings);
  const program = join(cluster.folder, "operator-ahead.mjs");
  const main = JSON.stringify(join(import.meta.dirname, "../../dist/operator/main.js"));
  writeFileSync(
    program,
    `const { now } = Date; Date.now = () => now() + ${aheadMs}; await import(${main});`,
  );
  operator = await startOperator(cluster, "spillway-operator-0", { program });
  await leaderOf([operator]);
});

afterAll(async () => {
  await Promise.all(sidecars.map((it) => it.process.kill()));
  await operator?.stop();
  await cluster.stop();
});

const pathOf = ({ namespace, name }: Pod): string => `/api/v1/namespaces/${namespace}/pods/${name}`;

/** A tier `carts` in its own namespace. @returns its relief pods, each on a node of its own. */
async function createTier(namespace: string, relief: object): Promise<Pod[]> {
  await cluster.addNamespace(namespace);
  const manifest = tierManifest((it) => {
    it.metadata.name = "carts";
    it.spec.relief = relief;
  });
  await cluster.admin.api.create(collection(namespace, "sessiontiers"), manifest);
  return Promise.all(
    [0, 1, 2].map((at) => {
      const name = `carts-relief-${at}`;
      return createPod(cluster.admin.api, { namespace, name, labels, nodeName: `node-${at}` });
    }),
  );
}

async function start(pod: Pod): Promise<SidecarProcess> {
  const sidecar = await startSidecar(cluster, pod, operator.controlAddress);
  sidecars.push(sidecar);
  return sidecar;
}

async function inSync(sidecar: SidecarProcess): Promise<void> {
  const line = 'spillway_relief_whole{tier="carts"} 1';
  await eventually(async () => (await sidecar.metrics()).includes(line), patient);
}

test(
  "a relief pod on a dead node is replaced, and its successor gets the sessions",
  options,
  async () => {
    const namespace = "one-dead";
    const { api } = cluster.admin;
    const pods = await createTier(namespace, {});
    const front = await createPod(api, { namespace, name: "web", labels: { app: "web" } });
    const [web, ...reliefs] = await Promise.all([start(front), ...pods.map(start)]);
    const dead = reliefs[0] ?? expect.fail("no relief pod");
    await Promise.all(reliefs.map(inSync));
    const call = { method: "PUT", path: "/v1/tiers/carts/sessions/ann", body: "a cart" };
    await eventually(async () => (await socketCall(web.appSocket, call)).status < 300, patient);
    await dead.process.kill();
    await terminatePod(api, dead.pod);
    await eventually(async () => (await api.find(pathOf(dead.pod))) === undefined, patient);
    const event = await eventually(async () => {
      const events = await api.list(`/api/v1/namespaces/${namespace}/events`);
      return events.find(({ reason }) => reason === "ReliefPodReplaced");
    }, patient);
    expect(event["message"]).toEqual(withFacts("carts-relief-0", "node-0"));
    const successor = await start(await createPod(api, { namespace, name: dead.pod.name, labels }));
    await inSync(successor);
    expect(await successor.metrics()).toContain('spillway_relief_sessions{tier="carts"} 1');
  },
);

test.for([
  { namespace: "two-dead", relief: {}, count: 2 },
  { namespace: "claims", relief: { aging: { storage: "64Mi" } }, count: 1 },
])(
  "spillway status prints the command that removes stuck relief pods: $namespace",
  options,
  async (tier) => {
    const { namespace, relief, count } = tier;
    const { api, kubeconfig } = cluster.admin;
    const pods = await createTier(namespace, relief);
    for (const pod of pods.slice(0, count)) await terminatePod(api, pod);
    const opened = await ClusterNamespace.open({ namespace, kubeconfig: { path: kubeconfig } });
    const problem = await eventually(async () => {
      const { problems } = await opened.status(Date.now());
      return problems.find((it) => it.includes(`carts-relief-${count - 1} --grace-period`));
    }, patient).finally(() => opened.close());
    expect(problem).toMatch(/ReliefPodsStuck.*switched off: node-0/);
    const left = async () => (await api.list(`/api/v1/namespaces/${namespace}/pods`)).length;
    expect(await left()).toBe(3);
    await cluster.admin.kubectl(/kubectl (.*--force)/.exec(problem)?.[1]?.split(" ") ?? []);
    expect(await left()).toBe(3 - count);
  },
);

test.for(deletionRefusals)("the operator may not delete $name", options, async (refusal) => {
  const { differs, says } = refusal;
  const { api } = cluster.admin;
  const namespace = `refused-${differs}`;
  await cluster.addNamespace(namespace);
  const pod = await createPod(api, {
    namespace,
    name: "other",
    ...(differs !== "label" && { labels }),
    ...(differs === "claim" && { claimName: "sessions" }),
  });
  if (differs !== "running") await terminatePod(api, pod);
  const { user } = await createOperatorPod(cluster, `spillway-operator-${differs}`);
  const command = ["delete", "pod", "-n", namespace, "other", "--force", "--dry-run=server"];
  // A policy takes a moment until it is in force.
  await eventually(async () => {
    const { stderr } = await user.tryKubectl(command);
    expect(stderr).toContain(`${deniedBy(refusingPolicies.deletions)}${says}`);
    return true;
  });
});
