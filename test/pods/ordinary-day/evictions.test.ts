/** All producers are on one node, and are evicted or die with it. A slow worker is on another. */
import { beforeAll, describe, expect, type TestContext, test } from "vitest";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { moveDnsTo, signalSidecar } from "../pod-faults.ts";
import { Day } from "./day.ts";
import { farNode, installOnControlNode, producers, workers } from "./workloads.ts";

/** A cloud needs about this long to start a node. It is more than the default grace period. */
const noRoomMs = 45_000;

beforeAll(installOnControlNode);

function evict(namespace: string, name: string): void {
  const input = JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name } });
  const path = `/api/v1/namespaces/${namespace}/pods/${name}/eviction`;
  kubectl(["create", "--raw", path, "-f", "-"], { input });
}

/** The producers need a label of their node. Unlike a cordon, it affects no other test. */
async function evictWithoutRoom(
  context: TestContext,
  day: Day,
  options: { readonly replicas: number; readonly graceSeconds?: number },
): Promise<void> {
  const node = farNode();
  const room = `room-for-${day.namespace}`;
  const label = (change: string) => day.kubectl("label", "node", node, `${room}${change}`);
  await label("=true");
  context.onTestFinished(async () => void (await label("-")));
  const placement = { nodeSelector: { [room]: "true" } };
  await day.deploy(producers({ ...options, placement }), workers());
  await day.goesOn();
  await day.fill(600);
  await label("-");
  const old = day.pods("asks");
  for (const { name } of old) evict(day.namespace, name);
  const roomAtMs = Date.now() + noRoomMs;
  await day.until("the time without room to pass", () => Date.now() >= roomAtMs);
  expect(day.running("asks")).toEqual([]);
  await label("=true");
  await day.replaced(old);
  await day.goesOn();
  await day.expectNothingLost();
}

describe.concurrent("if the replacements have room only after 45 s, nothing is lost", () => {
  test("when the only producer is evicted", async (context) => {
    await evictWithoutRoom(context, new Day(context, "evict-one"), { replicas: 1 });
  });

  test("when two producers with a grace period of 300 s are evicted", async (context) => {
    const day = new Day(context, "evict-two");
    await evictWithoutRoom(context, day, { replicas: 2, graceSeconds: 300 });
  });

  test("when two such producers are evicted, and standbys are turned off", async (context) => {
    const day = new Day(context, "no-standbys", { demand: { queue: { standbys: false } } });
    await evictWithoutRoom(context, day, { replicas: 2, graceSeconds: 300 });
    const members = day.timeline.terms.flatMap(({ primary, backup }) => [primary.pod, backup?.pod]);
    expect(members).not.toContain(day.pods("does")[0]?.name);
  });
});

/** The pods prefer this node, and are evicted as soon as it counts as dead, not 300 s later. */
function preferring(node: string): object {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
  const preferred = [{ weight: 100, preference: { matchExpressions } }];
  const taint = { key: "node.kubernetes.io/unreachable", operator: "Exists", effect: "NoExecute" };
  return {
    affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: preferred } },
    tolerations: [{ ...taint, tolerationSeconds: 0 }],
  };
}

test("if the node of both producers dies, the queue goes on with all jobs", async (context) => {
  const rig = openedRig();
  const node = farNode();
  moveDnsTo(rig.controlNode);
  const day = new Day(context, "dead-node");
  await day.deploy(producers({ replicas: 2, placement: preferring(node) }), workers());
  await day.goesOn();
  await day.fill(600);
  await day.redundant((members) => members.some((it) => it.node !== node));
  const old = day.pods("asks");
  expect(old.map((it) => it.node)).toEqual([node, node]);
  day.timeline.note("TEST", `${node} dies`);
  rig.cutNode(node);
  context.onTestFinished(() => {
    rig.joinNode(node);
    kubectl(["wait", "node", node, "--for=condition=Ready", "--timeout=100s"]);
  }, 120_000);
  for (const { name } of old) signalSidecar({ namespace: day.namespace, name }, "SIGKILL");
  // The old pods stay in the API, because their kubelet cannot confirm their end.
  const isReplaced = () => day.running("asks").filter((it) => it.node !== node).length === 2;
  await day.until("two producers on another node", isReplaced, 120_000);
  await day.goesOn();
  await day.expectNothingLost();
});
