/**
 * Checks which jobs survive with `Memory` and `Disk` when a sidecar, a pod, a node or the network
 * is lost. replicated-queue.test.ts covers `Replicated`.
 */
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { cutOff, deleteByForce, signalSidecar } from "../pod-faults.ts";
import { readPod } from "../pod-object.ts";
import { Producers, worker, workerLines } from "../producers.ts";
import { apply, applyPrograms, podTemplate } from "../program-pods.ts";
import { applyRoute, demandOf, ends } from "../route.ts";

vi.setConfig({ testTimeout: 600_000 });

const jobs = 200;
const waiting = { timeoutMs: 240_000, intervalMs: 2_000 };

/** One pod on each node, with a claim. */
function statefulSet(): object {
  const { metadata, spec } = podTemplate({
    run: ["facts.ts", "stay"],
    labels: ends.asks,
    securityContext: { fsGroup: 65_532 },
    annotations: { "spillway.dev/state-volume": "queue" },
  });
  const selector = { matchLabels: ends.asks };
  const apart = [{ labelSelector: selector, topologyKey: "kubernetes.io/hostname" }];
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: apart } };
  const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "256Mi" } } };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "asks" },
    spec: {
      replicas: 2,
      selector,
      template: { metadata, spec: { ...spec, affinity } },
      volumeClaimTemplates: [{ metadata: { name: "queue" }, spec: claim }],
    },
  };
}

/** Each durability has a namespace, and all suffer each loss together. */
const queues = (["Memory", "Disk"] as const).map((durability) => {
  const namespace = `losses-${durability.toLowerCase()}`;
  return { durability, namespace, producers: new Producers(namespace), kept: [] as string[] };
});

/** A node without the API server. */
function farNode(): string {
  const nodes = kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(" ");
  return nodes.find((it) => it !== openedRig().controlNode) ?? "";
}

/** Adds jobs to the pods of that node. */
async function filled() {
  return Promise.all(
    queues.map(async (queue) => {
      const { namespace, producers, durability } = queue;
      const pods = ["asks-0", "asks-1"].map((name) => ({ namespace, name }));
      await eventually(() => producers.pods().length === 2 && pods.every(demandOf), waiting);
      const victim = pods.find((it) => readPod(it).spec.nodeName === farNode());
      if (victim === undefined) expect.fail(`no pod is on ${farNode()}`);
      const other = victim.name === "asks-0" ? "asks-1" : "asks-0";
      const ids = await producers.add(victim.name, jobs);
      expect(ids).toHaveLength(jobs);
      if (durability !== "Memory") queue.kept.push(...ids);
      return { ...queue, victim, other, ids };
    }),
  );
}

type Filled = Awaited<ReturnType<typeof filled>>;

/** Waits until the other pod of each Demand says this of all jobs. */
async function expectStates(all: Filled, states: Readonly<Record<string, string>>): Promise<void> {
  const seen = new Set<string>();
  await eventually(() => {
    const told = all.map(({ durability, producers, other, ids }) => {
      const found = producers.look(other, ids);
      if (states[durability] !== lost) for (const it of Object.keys(found)) seen.add(it);
      return found;
    });
    expect(told).toEqual(all.map(({ durability }) => ({ [states[durability] ?? ""]: jobs })));
    return true;
  }, waiting);
  expect(seen, "what was said meanwhile of jobs that are kept").not.toContain(lost);
}

const lost = "410 QUEUE_LOST";
const afterLoss = { Memory: lost, Disk: "ready" };

beforeAll(() => {
  installChart();
  openedRig().addDisks(2 * queues.length);
  for (const { namespace, durability } of queues) {
    optedInNamespace(namespace);
    applyPrograms(namespace);
    applyRoute(namespace, { queue: { durability } });
    apply(namespace, [statefulSet()]);
  }
});

afterAll(() => {
  kubectl(["delete", "namespace", ...queues.map((it) => it.namespace), "--wait=false"]);
});

describe("Disk keeps its jobs, and Memory loses them", () => {
  test("when a sidecar is killed", async () => {
    const all = await filled();
    for (const { victim } of all) signalSidecar(victim, "SIGKILL");
    await expectStates(all, afterLoss);
  });

  test("when a pod is deleted by force", async () => {
    const all = await filled();
    for (const { victim } of all) {
      // The kubelet would leave it 2 s for a planned stop.
      signalSidecar(victim, "SIGSTOP");
      deleteByForce(victim);
    }
    // The next pod has another id, and only a disk tells it whose ids it has.
    await expectStates(all, { ...afterLoss, Memory: "503 QUEUE_AWAY" });
    const reasonsIn = (namespace: string) =>
      kubectl(["-n", namespace, "get", "events", "-o", "jsonpath={.items[*].reason}"]);
    await eventually(() => reasonsIn("losses-memory").includes("JobsLost"), waiting);
    expect(reasonsIn("losses-disk")).not.toContain("JobsLost");
  });

  test("when a node is rebooted", async () => {
    const all = await filled();
    await openedRig().rebootNode(farNode());
    await expectStates(all, afterLoss);
  });
});

test("jobs of a partitioned pod are unavailable, not lost, and return with it", async () => {
  const all = await filled();
  const join = cutOff(all.map(({ victim }) => victim));
  for (const { producers, other, ids, durability } of all) {
    expect(producers.look(other, ids.slice(0, 1)), durability).toEqual({ "503 QUEUE_AWAY": 1 });
  }
  join();
  await expectStates(all, { ...afterLoss, Memory: "ready" });
});

test("jobs are unavailable while their node is down, and return with it", async () => {
  const all = await filled();
  openedRig().cutNode(farNode());
  try {
    await expectStates(all, { Memory: "503 QUEUE_AWAY", Disk: "503 QUEUE_AWAY" });
  } finally {
    openedRig().joinNode(farNode());
  }
  await expectStates(all, { ...afterLoss, Memory: "ready" });
});

test("after all these faults, each surviving job is done once", async () => {
  for (const { namespace, producers, kept } of queues.slice(1)) {
    apply(namespace, [worker("does", 1)]);
    await eventually(() => {
      expect(producers.look(producers.pod(), kept), namespace).toEqual({ done: kept.length });
      return true;
    }, waiting);
    const taken = workerLines(namespace, "does").filter(({ what }) => what === "taken");
    expect(taken.length, namespace).toBe(kept.length);
  }
});
