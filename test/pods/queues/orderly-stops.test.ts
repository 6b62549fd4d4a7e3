/**
 * One queue in memory goes through every kind of stop of all its pods, with the defaults and
 * without a disruption budget. The application runs on the far node, and the operator on the other.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { top } from "../../tidy/tree.ts";
import { optedInNamespace, rolledOut } from "../installed.ts";
import { deployment, farNode, installOnControlNode } from "../ordinary-day/workloads.ts";
import { kubectl, kubectlAside, openedRig, read, shellEnvironment } from "../pod-cluster.ts";
import { Producers } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";
import { runAside } from "../run-program.ts";

const namespace = "orderly";
const cli = `${top}/dist/cli/main.js`;
const waiting = { timeoutMs: 150_000, intervalMs: 1_000 };
/** A cloud needs about this long to start a node. It is more than the default grace period. */
const noRoomMs = 45_000;

const producers = new Producers(namespace);
const run = (...args: string[]) => kubectl(["-n", namespace, ...args]).trim();
const podNames = (selector: string) =>
  run("get", "pods", "-l", selector, "-o", "name").split("\n").filter(Boolean);
const interimPods = () => podNames("spillway.dev/interim");
const applicationPods = () => podNames("app");
const status = () => read<Json>(["-n", namespace, "demand/asks"]).status;
const state = (...args: string[]) =>
  run("exec", producers.pod(), "-c", "app-0", "--", "node", "/programs/state.ts", ...args);

let ids: string[] = [];
let queueId = 0;

function release(colour: string, revision = "1") {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [farNode()] }];
  const preferred = [{ weight: 100, preference: { matchExpressions } }];
  const shared = {
    strategy: "Recreate",
    placement: {
      affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } },
    },
    labels: { colour },
    env: { REVISION: revision },
  } as const;
  return [
    deployment("asks", { ...shared, replicas: 2, run: ["facts.ts", "stay"] }),
    deployment("does", { ...shared, replicas: 1, run: ["worker.ts"] }),
  ].map(({ metadata: { name }, ...it }) => ({
    ...it,
    metadata: { name: `${name}-${colour}` },
    spec: { ...it.spec, selector: { matchLabels: { app: name, colour } } },
  }));
}

async function expectWhole(colour: string): Promise<void> {
  rolledOut(namespace, [`asks-${colour}`, `does-${colour}`]);
  await eventually(() => interimPods().length === 0, { ...waiting, what: "no interim pod" });
  expect(run("get", "deployments", "-l", "spillway.dev/interim", "-o", "name")).toBe("");
  const whole = { states: { ready: 1, delayed: 201 }, weight: 3, pause: "unpaid", knowsKey: true };
  expect(JSON.parse(state("look", ...ids))).toEqual(whole);
  const { term, losses } = status();
  expect({ queueId: term.queueId, losses }).toEqual({ queueId, losses: undefined });
}

async function untilOnlyInterimPods(): Promise<void> {
  await eventually(() => applicationPods().length === 0, { ...waiting, what: "no application" });
  const isInterim = (member?: { pod: string }) => member?.pod.startsWith("spillway-interim-");
  await eventually(
    () => isInterim(status().term.primary) && isInterim(status().term.backup),
    waiting,
  );
}

beforeAll(async () => {
  installOnControlNode();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace, { desiredProviders: 1 });
  apply(namespace, release("blue"));
  rolledOut(namespace, ["asks-blue", "does-blue"]);
  await eventually(() => status().term.backup !== undefined, waiting);
  ids = state("fill").split(" ");
  ({ queueId } = status().term);
});

afterAll(
  () => void kubectl(["delete", "namespace", namespace, "--wait=false", "--ignore-not-found"]),
);

test("nothing is lost when all Deployments are recreated", async () => {
  apply(namespace, release("blue", "2"));
  await expectWhole("blue");
  expect(run("get", "events", "-o", "jsonpath={.items[*].reason}")).toContain("InterimPodsStarted");
});

test("nothing is lost when all scale to zero and back, and status says what that costs", async () => {
  run("scale", "deployment/asks-blue", "deployment/does-blue", "--replicas=0");
  await untilOnlyInterimPods();
  const text = await runAside(process.execPath, [cli, "status", "-n", namespace], {
    env: shellEnvironment(),
    mayFail: true,
  });
  expect(text).toMatch(/Interim pods hold the queue of asks.* 300m of CPU and \d+ MiB/);
  run("delete", "pods", "-l", "spillway.dev/interim");
  await untilOnlyInterimPods();
  run("scale", "deployment/asks-blue", "--replicas=2");
  run("scale", "deployment/does-blue", "--replicas=1");
  await expectWhole("blue");
});

test("nothing is lost when blue is deleted before green can run", async () => {
  const green = release("green");
  const gated = green.map((it: Json) => {
    const spec = { ...it.spec.template.spec, schedulingGates: [{ name: "example.com/late" }] };
    return { ...it, spec: { ...it.spec, template: { ...it.spec.template, spec } } };
  });
  apply(namespace, gated);
  run("delete", "deployment/asks-blue", "deployment/does-blue");
  await eventually(() => podNames("colour=blue").length === 0, waiting);
  apply(namespace, green);
  await expectWhole("green");
});

test("nothing is lost in a drain whose new pods find room only after 45 s", async () => {
  const [node, other] = [farNode(), openedRig().controlNode];
  const nodes = run("get", "pods", "-l", "app", "-o", "jsonpath={.items[*].spec.nodeName}");
  expect(nodes.split(" ")).toEqual([node, node, node]);
  onTestFinished(() => void kubectl(["uncordon", node, other]));
  kubectl(["cordon", other]);
  const drain = ["drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--force"];
  kubectl([...drain, "--dry-run=server", "--timeout=30s"]);
  expect(status().term.eviction).toBeUndefined();
  const roomAtMs = Date.now() + noRoomMs;
  const drained = kubectlAside([...drain, "--timeout=200s"]);
  const { since } = await eventually(() => status().term.eviction, waiting);
  // The wait outlasts the leader. No operator can start meanwhile, so only that one may go.
  const holder = kubectl([
    "get",
    "lease/spillway-operator",
    "-n",
    "spillway-system",
    "-o",
    "jsonpath={.spec.holderIdentity}",
  ]);
  const leader = `--field-selector=status.podIP=${holder.split(":")[0]}`;
  await kubectlAside(["delete", "pods", "-n", "spillway-system", leader]);
  await eventually(() => Date.now() >= roomAtMs, waiting);
  expect(status().term.eviction.since).toBe(since);
  kubectl(["uncordon", other]);
  await drained;
  await expectWhole("green");
});

test("interim pods do not hold up the deletion of their namespace", async () => {
  run("scale", "deployment/asks-green", "deployment/does-green", "--replicas=0");
  await untilOnlyInterimPods();
  await kubectlAside(["delete", "namespace", namespace, "--timeout=100s"]);
  expect(kubectl(["get", "namespace", namespace, "--ignore-not-found"])).toBe("");
});
