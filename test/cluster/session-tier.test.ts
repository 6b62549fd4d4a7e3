/**
 * A SessionTier from its manifest to the sidecar's table and back to its status, on a real API
 * server. The tests share state, and must run in order.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  interimDeployment,
  relayDeployment,
  relayPolicies,
} from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { injectionSettings } from "../unit/operator/injection/injection-settings.ts";
import { type Json, tierManifest } from "../support/manifests.ts";
import {
  deniedBy,
  ofAnyBinding,
  deploymentDeletionRefusal,
  interimRefusals,
  networkRefusals,
  refusingPolicies,
  relayRefusals,
} from "./policy-refusals.ts";
import { type SocketResponse, type SocketCall, socketCall } from "../support/socket-client.ts";
import {
  type Cluster,
  createOperatorPod,
  createPod,
  installOperator,
  operatorIdentity,
  runPod,
  startCluster,
  type User,
} from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, conditionOf } from "./workload.ts";

const namespace = "shop";
const tiers = collection(namespace, "sessiontiers");
/** 64 GiB and more: no machine of tests has it. */
const huge = { entryCount: 67_108_864, entrySizeBytes: 1_048_576 };

let cluster: Cluster;
let operator: OperatorProcess;
let sidecar: SidecarProcess;

beforeAll(async () => {
  cluster = await startCluster({ controllers: true });
  await installOperator(cluster);
  await cluster.addNamespace(namespace);
  operator = await startOperator(cluster, "spillway-operator-0");
  await leaderOf([operator]);
});

afterAll(async () => {
  await sidecar?.process.stop();
  await operator?.stop();
  await cluster.stop();
});

async function apply(name: string, change: (it: Json) => void = () => {}): Promise<void> {
  const manifest = tierManifest((it) => {
    it.metadata.name = name;
    change(it);
  });
  await cluster.admin.kubectl(["apply", "-n", namespace, "-f", "-"], manifest);
}

/** Waits until a condition has a reason. @returns its message. */
async function reason(name: string, type: string, wanted: string): Promise<string> {
  return await eventually(
    async () => {
      const seen = conditionOf(await cluster.admin.api.get(`${tiers}/${name}`), type);
      if (seen?.reason === wanted) return seen.message;
      throw new Error(`it is ${JSON.stringify(seen)}`);
    },
    { what: `${type}: ${wanted} of ${name}` },
  );
}

function call(rest: Omit<SocketCall, "path"> = {}, tier = "carts"): Promise<SocketResponse> {
  return socketCall(sidecar.appSocket, { ...rest, path: `/v1/tiers/${tier}/sessions/ann` });
}

test("a new SessionTier is accepted and waits for pods", async () => {
  await apply("carts");
  expect(await reason("carts", "Accepted", "Valid")).toBe("The spec is valid.");
  await reason("carts", "Ready", "NoPods");
});

test("a selected pod gets the table, and the status counts its sessions", async () => {
  const pod = await createPod(cluster.admin.api, {
    namespace,
    name: "web-0",
    labels: { app: "web" },
  });
  sidecar = await startSidecar(cluster, pod, operator.controlAddress);
  await reason("carts", "Ready", "Serving");
  expect((await call({ method: "PUT", body: "a cart" })).status).toBe(201);
  const status = await eventually(
    async () => {
      const { status: seen } = await cluster.admin.api.get(`${tiers}/carts`);
      return seen?.entries === 1 ? seen : undefined;
    },
    { what: "a session in the status" },
  );
  expect(status).toMatchObject({ selectedPods: 1, fronts: 1, evictions: 0 });
  expect(status.capacity).toBeGreaterThanOrEqual(10_000);
  process.stdout.write(await cluster.admin.kubectl(["get", "tier", "-n", namespace]));
});

test("a table too large for its pod is reported with both sizes and the annotation", async () => {
  await apply("large", (it) => (it.spec.table = huge));
  const message = await reason("large", "Degraded", "VolumeTooSmall");
  expect(message).toMatch(/ in pod web-0: the table needs [\d.]+ MiB .* [\d.]+ MiB are free/);
  expect(message).toContain("spillway.dev/shm-size");
  await reason("large", "Ready", "VolumeTooSmall");
});

test("a tier resized beyond its pods' volume keeps its old table and reports Degraded", async () => {
  await apply("carts", (it) => (it.spec.table = huge));
  expect(await reason("carts", "Degraded", "VolumeTooSmall")).toContain("pod web-0");
  expect((await call()).text).toBe("a cart");
  await apply("carts");
  await reason("carts", "Degraded", "AsExpected");
  expect((await call()).text).toBe("a cart");
});

test("a deleted tier is removed from its pods, and other tiers remain", async () => {
  await cluster.admin.api.delete(`${tiers}/large`);
  await eventually(async () => (await call({}, "large")).text.includes("UNKNOWN_TIER"), {
    what: "the end of the tier",
  });
  expect((await call()).status).toBe(200);
});

describe("a tier with relay", () => {
  const deployments = `/apis/apps/v1/namespaces/${namespace}/deployments`;
  const policies = `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`;
  const selector = "spillway.dev/relay=shared";
  const kubectl = (...args: readonly string[]) => cluster.admin.kubectl(["-n", namespace, ...args]);
  const applyWith = (relay: object | undefined) =>
    apply("shared", (it) => Object.assign(it.spec, { relief: {}, relay }));
  const objects = async () =>
    (await kubectl("get", "deploy,pdb,netpol", "-l", selector, "-o", "name")).match(/\S+/g) ?? [];
  let asOperator: User;

  beforeAll(async () => {
    const { trustBundle: _, operatorVersion: __, ...data } = injectionSettings;
    const maps = `/api/v1/namespaces/${operatorIdentity.namespace}/configmaps`;
    await eventually(() => cluster.admin.api.merge(`${maps}/spillway-injection`, { data }));
    ({ user: asOperator } = await createOperatorPod(cluster, "spillway-operator-1"));
  });

  async function hasStatus(expected: object): Promise<void> {
    await eventually(async () => {
      expect((await cluster.admin.api.get(`${tiers}/shared`)).status).toMatchObject(expected);
      return true;
    });
  }

  test("gets a Deployment, a budget and a network policy, and counts its ready relays", async () => {
    await applyWith({});
    await eventually(async () => (await objects()).length === 3, { what: "three objects" });
    await hasStatus({ relays: 2, readyRelays: 0 });
    const pods = `/api/v1/namespaces/${namespace}/pods?labelSelector=${selector}`;
    const { name = "", uid = "" } = (await cluster.admin.api.list(pods))[0]?.metadata ?? {};
    await runPod(cluster.admin.api, { namespace, name, uid, serviceAccount: "default" });
    await hasStatus({ relays: 2, readyRelays: 1 });
  });

  test("is scaled by kubectl scale, and exposes its pod selector to autoscalers", async () => {
    await kubectl("scale", "tier/shared", "--replicas=3");
    await hasStatus({ relays: 3 });
    expect(await cluster.admin.api.get(`${tiers}/shared/scale`)).toMatchObject({
      spec: { replicas: 3 },
      status: { replicas: 3, selector },
    });
    await expect(kubectl("scale", "tier/shared", "--replicas=0")).rejects.toThrow();
    await expect(kubectl("scale", "tier/carts", "--replicas=2")).rejects.toThrow();
  });

  const other = { namespace, name: "other", uid: "a", replicas: 1 };

  test.each([
    ...relayRefusals.map((it) => ({ ...it, kind: "relays" as const })),
    ...interimRefusals.map((it) => ({ ...it, kind: "interim" as const })),
    ...networkRefusals.map((it) => ({ ...it, kind: "network" as const })),
  ])("does not let the operator write $kind with $name", async ({ kind, change, says }) => {
    const interim = { namespace, demands: [other], scheduling: {}, requestBytes: 1, limitBytes: 1 };
    const path = kind === "network" ? policies : deployments;
    const made = {
      relays: relayDeployment(other, injectionSettings),
      interim: interimDeployment(interim, injectionSettings),
      network: relayPolicies(other, "b", injectionSettings)[1],
    }[kind];
    const object = structuredClone(made) as Json;
    await asOperator.api.create(`${path}?dryRun=All`, object);
    change(object);
    const refusal = await asOperator.api.create(`${path}?dryRun=All`, object).catch(ofAnyBinding);
    expect(refusal).toContain(`${deniedBy(refusingPolicies[kind])}${says}`);
  });

  test("does not let the operator take over or delete a user's Deployment", async () => {
    await kubectl("create", "deployment", "other-relay", "--image=app", "--replicas=0");
    const path = `${deployments}/other-relay`;
    const { metadata } = relayDeployment(other, injectionSettings);
    await expect(asOperator.api.merge(path, { metadata })).rejects.toThrow(refusingPolicies.relays);
    await expect(asOperator.api.delete(path)).rejects.toThrow(deploymentDeletionRefusal.says);
  });

  test("loses all three objects when relay is removed, and can get them again", async () => {
    await applyWith(undefined);
    await eventually(async () => (await objects()).length === 0, { what: "no objects" });
    await applyWith({ replicas: 1 });
    await eventually(async () => (await objects()).length === 3, { what: "three objects" });
    await hasStatus({ relays: 1 });
  });
});
