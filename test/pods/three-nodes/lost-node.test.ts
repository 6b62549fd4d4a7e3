/**
 * Five relief pods on three nodes, of which one is lost. The fronts run beside the API server. The
 * tests are one story, in order. Delays here are the product's own times.
 */
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { ownObjects } from "../../../operator/manifests/index.ts";
import { settleMs } from "../../../operator/reconcile/survey.ts";
import { controlLimits } from "../../../sidecar/control/protocol/index.ts";
import { eventually } from "../../support/eventually.ts";
import { skipAfterFailure } from "../skip-after-failure.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { installOnControlNode, nodeNames } from "../ordinary-day/workloads.ts";
import { kubectl, kubectlAside, openedRig, readAside, systemNamespace } from "../pod-cluster.ts";
import { cutNode, moveDnsTo } from "../pod-faults.ts";
import type { PodObject } from "../pod-object.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { frontPod, SharedTier, sumUp } from "../shared-tier.ts";

vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });

const namespace = "lost-node";
const tier = new SharedTier(namespace, "sessions");
const fronts = ["web-0", "web-1"];
const lastTwo = ["sessions-relief-3", "sessions-relief-4"];
const patient = { timeoutMs: 300_000, intervalMs: 2_000 };
const { controlNode } = openedRig();

async function podsOf(where: string, selector: string): Promise<readonly PodObject[]> {
  const args = ["pods", "-n", where, "--selector", selector];
  const { items } = await readAside<{ items: readonly PodObject[] }>(args);
  return items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
}

/** Waits until five relief pods are ready, with these numbers on the nodes that have any. */
async function spreadAs(...counts: number[]): Promise<Map<string, PodObject[]>> {
  const probe = async () => {
    const pods = await podsOf(namespace, `spillway.dev/relief=${tier.name}`);
    const scheduled = pods.filter(({ spec }) => spec.nodeName);
    const byNode = Map.groupBy(scheduled, ({ spec }) => spec.nodeName);
    expect([...byNode.values()].map(({ length }) => length).sort()).toEqual(counts);
    return byNode;
  };
  const byNode = await eventually(probe, { ...patient, what: `relief pods as ${counts.join()}` });
  await tier.ready(lastTwo);
  return byNode;
}

async function expectAllRead(count: number): Promise<void> {
  expect(await tier.statuses("web-1", { verb: "read", to: count })).toEqual({ 200: count });
}

/** A write that was tried again may find itself. */
async function write(from: number, to: number): Promise<void> {
  const statuses = await tier.statuses("web-0", { verb: "write", from, to });
  expect((statuses[201] ?? 0) + (statuses[204] ?? 0), JSON.stringify(statuses)).toBe(to - from);
}

function eventsOf(reason: string): string {
  return kubectl(["-n", namespace, "get", "events", "--field-selector", `reason=${reason}`]);
}

/** A Lease's holder is the address of its operator. */
function leaseHolder(): Promise<string> {
  const lease = ["-n", systemNamespace, "get", "lease", ownObjects.lease];
  return kubectlAside([...lease, "-o", "jsonpath={.spec.holderIdentity}"]);
}

/** Moves the two operators to the other two nodes. @returns the node of the leader. */
async function moveOperatorsAway(): Promise<string> {
  kubectl(["cordon", controlNode]);
  onTestFinished(() => void kubectl(["uncordon", controlNode]));
  installChart();
  const probe = async () => {
    const pods = await podsOf(systemNamespace, "app.kubernetes.io/component=operator");
    const others = nodeNames().filter((it) => it !== controlNode);
    expect(pods.map(({ spec }) => spec.nodeName).sort()).toEqual(others);
    const holder = await leaseHolder();
    return pods.find(({ status }) => holder.startsWith(`${status.podIP}:`))?.spec.nodeName;
  };
  return eventually(probe, { ...patient, what: "a leader on another node" });
}

skipUnless(nodeNames().length === 3, "needs three nodes: set NODES=3")("a lost node", () => {
  skipAfterFailure();

  beforeAll(async () => {
    installOnControlNode();
    moveDnsTo(controlNode);
    optedInNamespace(namespace);
    applyPrograms(namespace);
    // The pods are deleted as soon as their node counts as dead, not 300 s later.
    const unreachable = { key: "node.kubernetes.io/unreachable", operator: "Exists" };
    const tolerations = [{ ...unreachable, effect: "NoExecute", tolerationSeconds: 0 }];
    tier.apply({ expansion: { minReplicas: 5, maxReplicas: 5 }, pods: { tolerations } });
    const nodeSelector = { "kubernetes.io/hostname": controlNode };
    const pods = fronts.map((name) => frontPod(name));
    apply(
      namespace,
      pods.map((it) => ({ ...it, spec: { ...it.spec, nodeSelector } })),
    );
    await tier.ready([...fronts, ...lastTwo]);
  });

  afterAll(() => {
    moveDnsTo(controlNode);
    kubectl(["delete", "namespace", namespace, "--wait=false"]);
  });

  test("five relief pods on three nodes serve every session without the fullest node", async () => {
    const byNode = await spreadAs(1, 2, 2);
    await tier.has("Redundant=True AsExpected");
    await write(0, 1_000);
    const [node] =
      [...byNode].find(([it, { length }]) => it !== controlNode && length === 2) ??
      expect.fail("no other node has two");
    // Its pods run on, which is the harder case.
    onTestFinished(cutNode(node), 120_000);
    await Promise.all([expectAllRead(1_000), tier.has("Degraded=True CopiesMissing")]);
    await write(1_000, 1_500);
    await tier.has("Ready=True Serving");

    // Nobody has to act for the third replicas either.
    await spreadAs(2, 3);
    await tier.has("Redundant=False TooFewMachines");
    await expectAllRead(1_500);
  });

  test("pods move to the node that is back, their sessions follow, and no call fails", async () => {
    const writer = await tier.begin("web-0", { verb: "write", to: 100, perSecond: 10 });
    onTestFinished(async () => void (await writer.end()));
    await spreadAs(1, 2, 2);
    await tier.has("Redundant=True AsExpected");
    expect(Object.keys(sumUp("written, a pod moves", [await writer.end()]))).toEqual(["204"]);
    await expectAllRead(1_500);
  });

  test("fronts reach the next operator in time, although the leader's node had the DNS", async () => {
    const node = await moveOperatorsAway();
    // The fronts have connected to this leader by then, and their streams are steady.
    await delay(settleMs + controlLimits.steadyAfterMs);
    moveDnsTo(node);
    kubectl(["-n", namespace, "delete", "events", "--all"]);
    const holder = await leaseHolder();
    onTestFinished(cutNode(node), 120_000);
    await eventually(async () => (await leaseHolder()) !== holder, patient);
    await delay(2 * settleMs);
    expect(eventsOf("ReportsStale")).not.toContain(tier.name);
    await tier.has("Ready=True Serving");
  });
});
