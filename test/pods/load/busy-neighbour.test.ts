/**
 * The smallest set-up with its default requests: two operators, three relief pods and four
 * sidecars. They request about one core. Neighbours request another, and take all that they can.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { DemandStatus } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type HistoryLine, historyOf } from "../../support/queue-history.ts";
import { sidecarMetrics } from "../inside-pod.ts";
import { installChart, optedInNamespace } from "../installed.ts";
import { kubectl, kubectlAside, read, systemNamespace } from "../pod-cluster.ts";
import { apply, applyPrograms, programPod } from "../program-pods.ts";
import { applyRoute, ends } from "../route.ts";
import { SharedTier, sumUp } from "../shared-tier.ts";

const namespace = "busy-neighbour";
const neighbourNamespace = "neighbours";
const busySeconds = 120;
const producers = ["asks-0", "asks-1"];
const workers = ["does-0", "does-1"];
const tier = new SharedTier(namespace, "sessions", {});

beforeAll(async () => {
  installChart();
  for (const it of [namespace, neighbourNamespace]) {
    optedInNamespace(it);
    applyPrograms(it);
  }
  kubectl(["label", "namespace", neighbourNamespace, "spillway.dev/inject-"]);
  applyRoute(namespace, { lease: {} }, { concurrency: 5 });
  tier.apply({});
  const app = { env: { SLOTS: "5" }, graceSeconds: 2, cpuRequest: "25m", memoryLimit: "512Mi" };
  const podOf = (file: string, labels: object) => (name: string) =>
    programPod(name, { ...app, run: [file], labels: { ...labels, tier: "all" } });
  apply(namespace, [
    ...producers.map(podOf("steady-producer.ts", ends.asks)),
    ...workers.map(podOf("steady-worker.ts", ends.does)),
  ]);
  await tier.ready([...producers, ...workers]);
  const hasBackup = "--for=jsonpath={.status.term.backup.pod}";
  kubectl(["-n", namespace, "wait", "demand/asks", hasBackup, "--timeout=100s"]);
  // The first primaries hand some partitions back, which begins further terms.
  await eventually(() => metricOfReliefs("primary_partitions").every((it) => it > 300));
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, neighbourNamespace, "--wait=false"]);
});

function metricOfReliefs(metric: string): number[] {
  const line = new RegExp(`^spillway_relief_${metric}\\S* (\\d+)$`, "m");
  return tier.reliefs.map((name) =>
    Number(line.exec(sidecarMetrics({ namespace, name }))?.[1] ?? expect.fail(`no ${metric}`)),
  );
}

/** Each of these changes when a leader is replaced, also by itself. */
function leaders() {
  const get = (kind: string, path: string) =>
    kubectl(["-n", systemNamespace, "get", kind, "-o", `jsonpath={.items[*].${path}}`]);
  return {
    lease: get("leases", "spec['holderIdentity','acquireTime']"),
    operatorRestarts: get("pods", "status.containerStatuses[*].restartCount"),
    queueTerm: read<{ status: DemandStatus }>(["-n", namespace, "demand/asks"]).status.term?.number,
    sessionTerms: metricOfReliefs("terms_total"),
  };
}

/** @returns how many cores the neighbours have got together. */
async function runNeighbours(): Promise<number> {
  const nodes = kubectl(["get", "nodes", "-o", "jsonpath={.items[*].metadata.name}"]).split(" ");
  const cpuRequest = `${Math.round(1_000 / nodes.length)}m`;
  const busy = { run: ["busy.ts"], env: { SECONDS: `${busySeconds}` }, memoryLimit: "1Gi" };
  apply(
    neighbourNamespace,
    nodes.map((node) => programPod(node, { ...busy, node, cpuRequest, restartPolicy: "Never" })),
  );
  const ended = ["pods", "--all", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=200s"];
  await kubectlAside(["-n", neighbourNamespace, "wait", ...ended], { timeoutMs: 210_000 });
  return nodes.reduce(
    (sum, it) => sum + Number(kubectl(["-n", neighbourNamespace, "logs", it])),
    0,
  );
}

function historySince(sinceTime: string) {
  const lines = [...producers, ...workers].flatMap((pod) =>
    kubectl(["-n", namespace, "logs", pod, "-c", "app-0", `--since-time=${sinceTime}`]).split("\n"),
  );
  return historyOf(lines.filter((it) => it !== "").map((it) => JSON.parse(it) as HistoryLine));
}

test("beside neighbours that keep all cores busy, no call fails and no leader changes", async () => {
  await tier.load("does-0", { verb: "write", to: 100 });
  const loads = await Promise.all([
    tier.begin("does-0", { verb: "write", to: 100, perSecond: 10 }),
    tier.begin("does-1", { verb: "read", to: 100, perSecond: 10 }),
  ]);
  const before = leaders();
  const sinceTime = new Date().toISOString();
  const cores = await runNeighbours();
  const tallies = await Promise.all(loads.map(({ end }) => end()));
  const { adds, leases } = historySince(sinceTime);
  const slowestAddMs = Math.max(...adds.map(({ tookMs }) => tookMs));
  const facts = { cores, adds: adds.length, slowestAddMs, leases: leases.length, ...before };
  process.stdout.write(`busy neighbours: ${JSON.stringify(facts)}\n`);
  expect(Object.keys(sumUp("beside busy neighbours", tallies))).toEqual(["200", "204"]);
  expect(Math.min(adds.length, leases.length)).toBeGreaterThan(busySeconds);
  expect(adds.filter(({ id }) => id === undefined)).toEqual([]);
  expect(leases.filter(({ isWorked }) => !isWorked)).toEqual([]);
  expect(before.lease).not.toBe("");
  expect(leaders()).toEqual(before);
  expect(cores).toBeGreaterThan(0.5);
});
