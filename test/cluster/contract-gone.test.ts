/**
 * A contract's ConfigMap is deleted while no operator runs. The next operator cannot send out the
 * resources that need it. Sidecars keep their configuration, the status reports the problem, and
 * everything recovers once the ConfigMap is back. The tests share state, and must run in order.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { capabilityManifest, demandManifest } from "../support/manifests.ts";
import { type Cluster, createPod, installOperator, startCluster } from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { ServiceAddress } from "./service-address.ts";
import { type SidecarProcess, startSidecar } from "./sidecar-process.ts";
import { collection, type Condition, conditionOf, contractConfigMap } from "./workload.ts";

const namespace = "shop";
const configMaps = `/api/v1/namespaces/${namespace}/configmaps`;
const demand = `${collection(namespace, "demands")}/thumbnails`;
const capability = `${collection(namespace, "capabilities")}/thumbnailer`;

let cluster: Cluster;
let operator: OperatorProcess;
let control: ServiceAddress;
let web: SidecarProcess;
let worker: SidecarProcess;
/** Started while the contract is gone. */
let late: SidecarProcess | undefined;
let id = "";

async function ask(sidecar: SidecarProcess, path: string, body?: object) {
  const answer = await fetch(`${sidecar.opsUrl}${path}`, {
    ...(body === undefined ? {} : { method: "POST", body: JSON.stringify(body) }),
    headers: { "content-type": "application/json", "spillway-ops": "1" },
  });
  return { status: answer.status, body: (await answer.json()) as Record<string, unknown> };
}

async function capabilitiesOf(sidecar: SidecarProcess): Promise<string[] | undefined> {
  const { body } = await ask(sidecar, "/v1/capabilities");
  return (body["capabilities"] as { name: string }[] | undefined)?.map(({ name }) => name);
}

/** What the two sidecars have of the Demand and the Capability. */
async function held() {
  const { body: queues } = await ask(web, "/v1/demands");
  const { body: job } = await ask(web, `/v1/jobs/${id}/explain`);
  return {
    demands: (queues["demands"] as { name: string; workers: { id: string }[] }[]).map(
      ({ name, workers }) => ({ name, workers: workers.map(({ id }) => id).toSorted() }),
    ),
    capabilities: await capabilitiesOf(worker),
    job: job["state"],
  };
}

/** What they should have, whoever else provides. */
function whole(...others: readonly SidecarProcess[]) {
  const workers = [worker, ...others].map(({ pod }) => pod.uid).toSorted();
  return {
    demands: [{ name: "thumbnails", workers }],
    capabilities: ["thumbnailer"],
    job: "ready",
  };
}

/** Looks all the time while something goes on: nothing may be missing for a moment. */
async function wholeDuring(story: () => Promise<void>): Promise<void> {
  const seen = new Set<string>();
  let isOver = false;
  const watch = async (): Promise<void> => {
    while (!isOver) {
      seen.add(JSON.stringify(await held()));
      await delay(50);
    }
  };
  const watching = watch();
  try {
    await story();
  } finally {
    isOver = true;
    await watching;
  }
  expect([...seen]).toEqual([JSON.stringify(whole())]);
}

/** Waits until a condition is as wanted. */
async function condition(path: string, type: string, wanted: Partial<Condition>): Promise<void> {
  await eventually(
    async () => expect(conditionOf(await cluster.admin.api.get(path), type)).toMatchObject(wanted),
    { intervalMs: 100, what: `${type} of ${path}` },
  );
}

async function startPod(name: string, app: string): Promise<SidecarProcess> {
  const pod = await createPod(cluster.admin.api, { namespace, name, labels: { app } });
  return await startSidecar(cluster, pod, control.address);
}

beforeAll(async () => {
  cluster = await startCluster();
  await installOperator(cluster);
  await cluster.addNamespace(namespace);
  await cluster.admin.api.create(configMaps, contractConfigMap());
  await cluster.admin.api.create(collection(namespace, "demands"), demandManifest());
  await cluster.admin.api.create(collection(namespace, "capabilities"), capabilityManifest());
  operator = await startOperator(cluster, "spillway-operator-0");
  control = await ServiceAddress.open([operator.controlAddress]);
  web = await startPod("web-0", "web");
  worker = await startPod("worker-0", "worker");
});

afterAll(async () => {
  for (const it of [web, worker, late]) await it?.process.stop();
  await operator?.stop();
  await control?.close();
  await cluster.stop();
});

/** Worker pods have a sidecar and no program. */
const waiting = { status: "False", reason: "ApplicationNotAccepting" } as const;

test("a Demand is not Ready while its job waits for the application", async () => {
  await condition(demand, "Ready", waiting);
  await condition(capability, "Ready", waiting);
  const added = await ask(web, "/v1/demands/thumbnails/jobs", { width: 1 });
  expect(added).toMatchObject({ status: 202 });
  id = String(added.body["id"]);
  await eventually(async () => expect(await held()).toEqual(whole()));
});

test("a new operator reports a deleted contract, and withdraws nothing from sidecars", async () => {
  await wholeDuring(async () => {
    await operator.stop();
    await cluster.admin.api.delete(`${configMaps}/images`);
    operator = await startOperator(cluster, "spillway-operator-1");
    control.forwardTo([operator.controlAddress]);
    await leaderOf([operator]);
    for (const path of [demand, capability]) {
      const gone = { status: "False", reason: "ContractUnresolved" } as const;
      const message = expect.stringContaining("There is no ConfigMap images");
      await condition(path, "Accepted", { ...gone, message });
      await condition(path, "Ready", gone);
    }
    await eventually(
      async () =>
        expect(await operator.metrics()).toMatch(/^spillway_operator_control_streams 2$/m),
      { what: "both sidecars at the new operator" },
    );
  });
});

test("jobs are still accepted and counted while the contract is missing", async () => {
  await wholeDuring(async () => {
    const added = await ask(web, "/v1/demands/thumbnails/jobs", { width: 2 });
    expect(added).toMatchObject({ status: 202 });
    // The status counts it once the sidecar has reported to this operator.
    await eventually(
      async () => expect((await cluster.admin.api.get(demand))["status"]?.jobs?.ready).toBe(2),
      { intervalMs: 200, what: "both jobs in the status" },
    );
  });
});

test("a sidecar that restarts while the contract is missing loads it from its disk", async () => {
  await worker.process.kill();
  await worker.start();
  await eventually(async () => expect(await held()).toEqual(whole()));
});

test("a new pod gets no Capability while the contract is missing; other pods keep theirs", async () => {
  late = await startPod("worker-1", "worker");
  const sidecar = late;
  await wholeDuring(async () => {
    await eventually(async () => expect(await capabilitiesOf(sidecar)).toEqual([]));
  });
});

test("restoring the ConfigMap makes the Demand valid, and the new pod gets its Capability", async () => {
  await cluster.admin.api.create(configMaps, contractConfigMap());
  await condition(demand, "Accepted", { status: "True", reason: "Valid" });
  await condition(demand, "Ready", waiting);
  await condition(capability, "Ready", waiting);
  const others = late === undefined ? [] : [late];
  await eventually(async () => expect(await held()).toEqual(whole(...others)));
});
