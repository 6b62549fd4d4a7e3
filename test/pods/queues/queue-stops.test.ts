/** After any planned stop of producers, each accepted job is still queued or has its outcome. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { readPod } from "../pod-object.ts";
import { asksDeployment, Producers, worker } from "../producers.ts";
import { apply, applyPrograms, podTemplate } from "../program-pods.ts";
import { applyRoute, ends } from "../route.ts";

const namespace = "stops";
const jobsOfPod = 300;
const waiting = { timeoutMs: 240_000, intervalMs: 1_000 };

const producers = new Producers(namespace);

/** Workers that a rollout replaces. */
const workers = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "does" },
  spec: {
    replicas: 2,
    selector: { matchLabels: ends.does },
    template: podTemplate({
      run: ["worker.ts"],
      labels: ends.does,
      graceSeconds: 30,
      env: { CAPABILITY: "does", WORK_MS: "20", END_MS: "1000" },
    }),
  },
};

beforeAll(() => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace);
});

afterAll(() => {
  for (const node of cordoned) kubectl(["uncordon", node]);
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

const cordoned: string[] = [];

/** So many pods that add jobs, each with some. @returns the job ids. */
async function filled(replicas: number): Promise<readonly string[]> {
  apply(namespace, [asksDeployment(replicas)]);
  rolledOut(namespace, ["asks"]);
  const pods = await eventually(() => {
    const found = producers.pods();
    expect(found).toHaveLength(replicas);
    return found;
  }, waiting);
  const added = await Promise.all(pods.map((it) => producers.add(it, jobsOfPod)));
  const ids = added.flat();
  expect(ids).toHaveLength(replicas * jobsOfPod);
  return ids;
}

async function expectStates(ids: readonly string[], state: string): Promise<void> {
  await eventually(
    () => {
      expect(producers.look(producers.pod(), ids)).toEqual({ [state]: ids.length });
      return true;
    },
    { ...waiting, what: `${String(ids.length)} jobs that are ${state}` },
  );
}

test("nothing is lost when five pods become one", { timeout: 600_000 }, async () => {
  const ids = await filled(5);
  kubectl(["-n", namespace, "scale", "deployment/asks", "--replicas=1"]);
  await eventually(() => producers.pods().length === 1, waiting);
  await expectStates(ids, "ready");
});

test("nothing is lost when a machine is drained", { timeout: 600_000 }, async () => {
  const ids = await filled(3);
  const { controlNode } = openedRig();
  const nodes = producers.pods().map((name) => readPod({ namespace, name }).spec.nodeName);
  const node = nodes.find((it) => it !== controlNode) ?? expect.fail("all are on one machine");
  cordoned.push(node);
  const how = ["--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=150s"];
  kubectl(["drain", node, ...how], { timeoutMs: 160_000 });
  kubectl(["uncordon", node]);
  await expectStates(ids, "ready");
});

test("each job has its outcome when every Deployment is rolled out at once", {
  timeout: 600_000,
}, async () => {
  const ids = await filled(3);
  apply(namespace, [workers]);
  rolledOut(namespace, ["does"]);
  kubectl(["-n", namespace, "rollout", "restart", "deployment/asks", "deployment/does"]);
  rolledOut(namespace, ["asks", "does"]);
  apply(namespace, [worker("does-last", 1)]);
  await expectStates(ids, "done");
});
