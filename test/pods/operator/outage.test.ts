/** The pods of a Deployment end while no operator runs, so that the new ones are refused. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AuditLog } from "../../cluster/audit-log.ts";
import { operatorUser } from "../../cluster/installed.ts";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace, removeResources, rolledOut } from "../installed.ts";
import { kubectl, openedRig, read, systemNamespace } from "../pod-cluster.ts";
import { apply, applyPrograms, podTemplate } from "../program-pods.ts";

const namespace = "outage";
const labels = { app: "web" };
const inShop = (...args: string[]) => kubectl(["-n", namespace, ...args]);
const inSystem = (...args: string[]) => kubectl(["-n", systemNamespace, ...args]);
/** Kubernetes waits 5 ms after the first failure, and its maximum of 1,000 s after so many. */
const failuresUntilLongestBackoff = 19;

beforeAll(() => {
  removeResources();
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  const template = podTemplate({ run: ["facts.ts", "stay"], labels, graceSeconds: 1 });
  const spec = { replicas: 2, selector: { matchLabels: labels }, template };
  apply(namespace, [
    { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "web" }, spec },
  ]);
  rolledOut(namespace, ["web"]);
}, 300_000);

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--ignore-not-found", "--wait=false"]);
  inSystem("scale", "deployment/spillway-operator", "--replicas=2");
  rolledOut(systemNamespace, ["spillway-operator"]);
});

/** Each change is a failed attempt, as the changes of pods that stop slowly would be. */
async function exhaustBackoff(): Promise<void> {
  const set = inShop("get", "replicasets", "-o", "name").trim();
  for (let count = 0; count < failuresUntilLongestBackoff; count++) {
    // The Deployment passes this field on to its ReplicaSet.
    const spec = { minReadySeconds: (count + 1) % 2 };
    inShop("patch", "deployment/web", "-p", JSON.stringify({ spec }));
    await eventually(() => {
      const seen = read<{
        metadata: { generation: number };
        spec: { minReadySeconds?: number };
        status: { observedGeneration: number };
      }>(["-n", namespace, set]);
      const hasArrived = (seen.spec.minReadySeconds ?? 0) === spec.minReadySeconds;
      return hasArrived && seen.status.observedGeneration === seen.metadata.generation;
    });
  }
}

test("a Deployment gets its pods back with the operator, however long Kubernetes would wait", {
  timeout: 400_000,
}, async () => {
  inSystem("scale", "deployment/spillway-operator", "--replicas=0");
  const operators = ["pod", "-l", "app.kubernetes.io/component=operator"];
  inSystem("wait", ...operators, "--for=delete", "--timeout=60s");
  inShop("delete", "pods", "--all");
  await exhaustBackoff();
  expect(inShop("get", "pods", "-o", "name")).toBe("");

  const startedMs = performance.now();
  inSystem("scale", "deployment/spillway-operator", "--replicas=2");
  inShop("wait", "deployment/web", "--for=jsonpath={.status.readyReplicas}=2", "--timeout=100s");
  const seconds = Math.round((performance.now() - startedMs) / 1_000);
  process.stdout.write(`outage: the pods were ready ${seconds} s after the operator's scale-up\n`);
  // One early retry may still have been scheduled, so the pods alone do not prove the cause.
  const patches = new AuditLog(openedRig().auditFile).read(
    ({ user, verb, objectRef }) =>
      user.username === operatorUser && verb === "patch" && objectRef?.resource === "replicasets",
  );
  expect(patches.map(({ responseStatus }) => responseStatus?.code)).toContain(200);
});
