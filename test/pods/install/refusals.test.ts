/**
 * Checks which requests the installed chart refuses, and which it must never block. test/cluster
 * tests each refusal on an API server. These tests check what a user of kubectl sees.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Json } from "../../../operator/injection/index.ts";
import { eventually } from "../../support/eventually.ts";
import { badSettings, markRefusals, shapeRefusals } from "../../cluster/injection-refusals.ts";
import { metricSum, runInside } from "../inside-pod.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, read, spillway, systemNamespace } from "../pod-cluster.ts";
import { inPhase } from "../pod-object.ts";
import { apply, applyPrograms, programPod } from "../program-pods.ts";

const labelled = "refusals";
const plain = "refusals-plain";
/** Opts in when its pod runs already. */
const late = "refusals-late";
const waiting = { intervalMs: 500 } as const;
const once = { run: ["facts.ts"], restartPolicy: "Never" } as const;

beforeAll(async () => {
  installChart();
  for (const namespace of [labelled, plain, late]) {
    optedInNamespace(namespace);
    kubectl(["label", "namespace", namespace, "pod-security.kubernetes.io/enforce-"]);
    applyPrograms(namespace);
  }
  kubectl(["label", "namespace", plain, late, "spillway.dev/inject-"]);
  apply(late, [programPod("early", { run: ["worker.ts"], graceSeconds: 1 })]);
  await inPhase({ namespace: late, name: "early" }, "Running");
  kubectl(["label", "namespace", late, "spillway.dev/inject=true"]);
});

afterAll(() => {
  kubectl(["delete", "namespace", labelled, plain, late, "--wait=false"]);
});

/** A Deployment of a pod as the tables of refusals have it. */
function deploymentOf(pod: Json): object {
  const { metadata, spec } = pod as { metadata: { labels?: object }; spec: object };
  const labels = { app: "refused", ...metadata.labels };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "refused" },
    spec: {
      selector: { matchLabels: { app: "refused" } },
      template: { metadata: { ...metadata, labels, name: undefined }, spec },
    },
  };
}

test.for([...markRefusals, ...shapeRefusals])(
  "kubectl apply of a Deployment with $name reports what is wrong",
  ({ pod, says }) => {
    expect(() => apply(labelled, [deploymentOf(pod)])).toThrow(says);
  },
);

test("while no operator runs, opted-in pods are refused and others start", async () => {
  const operator = ["-n", systemNamespace, "scale", "deployment/spillway-operator"];
  kubectl([...operator, "--replicas=0"]);
  const operators = ["pod", "-l", "app.kubernetes.io/component=operator"];
  kubectl(["-n", systemNamespace, "wait", ...operators, "--for=delete", "--timeout=60s"]);
  const optedIn = () => apply(labelled, [programPod("no-operator", once)]);
  expect(optedIn).toThrow('failed calling webhook "namespace.inject.spillway.dev"');
  apply(plain, [programPod("unaffected", { run: ["worker.ts"], graceSeconds: 1 })]);
  await inPhase({ namespace: plain, name: "unaffected" }, "Running");
  kubectl([...operator, "--replicas=2"]);
  rolledOut(systemNamespace, ["spillway-operator"]);
  await accepted("with-operator");
});

test("opted-in pods are refused with a reason while there is no trust bundle", async () => {
  const noBundle = JSON.stringify({ data: { trustBundle: "" } });
  await eventually(
    () => {
      // The operator writes the bundle again once a minute, so each try removes it.
      kubectl(["-n", systemNamespace, "patch", "configmap", "spillway-injection", "-p", noBundle]);
      expect(() => apply(labelled, [programPod("no-bundle", once)])).toThrow(badSettings[0].says);
      return true;
    },
    { intervalMs: 200 },
  );
  await accepted("with-bundle");
});

/** Waits until the labelled namespace takes a pod. */
async function accepted(name: string): Promise<void> {
  const pod = programPod(name, once);
  await eventually(
    () => {
      apply(labelled, [pod]);
      return true;
    },
    { ...waiting, timeoutMs: 100_000, what: `a pod in ${labelled}` },
  );
  await inPhase({ namespace: labelled, name }, "Succeeded");
}

test("without its ConfigMap, injection refuses opted-in pods and admits the others", async () => {
  kubectl(["-n", systemNamespace, "delete", "configmap", "spillway-injection"]);
  const [, noImage] = badSettings;
  await eventually(
    () => {
      expect(() => apply(labelled, [programPod("no-settings", once)])).toThrow(noImage.says);
      return true;
    },
    { intervalMs: 200 },
  );
  apply(plain, [programPod("elsewhere", { run: ["worker.ts"], graceSeconds: 1 })]);
  await inPhase({ namespace: plain, name: "elsewhere" }, "Running");
  installChart();
  await accepted("with-settings");
});

test("a pod created before its namespace opted in is reported by event, metric and check", async () => {
  const events = ["events", "-n", late, "--field-selector", "reason=SidecarMissing"];
  const [event] = await eventually(
    () => {
      const { items } = read<{ items: readonly object[] }>(events);
      expect(items).not.toEqual([]);
      return items;
    },
    { timeoutMs: 100_000, intervalMs: 1_000, what: "an event" },
  );
  expect(JSON.stringify(event)).toContain("Only new pods get a sidecar");
  await eventually(
    () => {
      expect(withoutSidecar()).toBe(1);
      return true;
    },
    { timeoutMs: 70_000, intervalMs: 1_000, what: "the metric" },
  );
  expect(() => spillway(["check"])).toThrow(
    `1 missing: ${late}/early. Create them again: only new pods get a sidecar`,
  );
});

/** The operator's count, of whoever leads. */
function withoutSidecar(): number {
  const { items } = read<{ items: readonly { metadata: { name: string } }[] }>([
    ...["pods", "-n", systemNamespace, "-l", "app.kubernetes.io/component=operator"],
  ]);
  const code = "fetch('http://127.0.0.1:17078/metrics').then((it) => it.text()).then(console.log)";
  const counts = items.map(({ metadata: { name } }) => {
    const text = runInside({ namespace: systemNamespace, name }, "operator", code);
    return metricSum(text, "spillway_operator_pods_without_sidecar");
  });
  return Math.max(...counts);
}
