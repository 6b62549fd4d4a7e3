/**
 * Queues with durability Copy, while pods are lost without a goodbye: a pod deleted by force, a
 * sidecar killed as for lack of memory. No item that was accepted is lost, and none that was
 * finished runs again. `CAMPAIGN=real` has 50 losses.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { sidecarName } from "../../operator/injection/index.ts";
import { eventually } from "../support/eventually.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { campaign } from "./fault-table.ts";
import { metricSum, sidecarMetrics } from "./inside-pod.ts";
import { installChart, optedInNamespace, rolledOut } from "./installed.ts";
import { kubectl } from "./pod-cluster.ts";
import { deleteByForce, signalSidecar } from "./pod-faults.ts";
import { readPod } from "./pod-object.ts";
import { asksDeployment, Producers, worker, workerLines } from "./producers.ts";
import { apply, applyPrograms } from "./program-pods.ts";
import { applyRoute, demandOf } from "./route.ts";

const namespace = "copies";
const itemsOfLoss = 1_000;
/** Items that are there, or done, when the pod is lost. */
const itemsBefore = 100;
const workers = ["does-1", "does-2", "does-3"];

const producers = new Producers(namespace);
const random = new SeededRandom(17);
const waiting = { timeoutMs: 180_000, intervalMs: 1_000 };

beforeAll(() => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace, { queue: { durability: "Copy" } });
  apply(namespace, [asksDeployment(3), ...workers.map((it) => worker(it, 5))]);
  rolledOut(namespace, ["asks"]);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

async function redundant(): Promise<void> {
  const status = "jsonpath={.status.conditions[?(@.type=='Redundant')].status}";
  await eventually(
    () => {
      expect(producers.pods()).toHaveLength(3);
      expect(kubectl(["-n", namespace, "get", "demand", "asks", "-o", status])).toBe("True");
      return true;
    },
    { ...waiting, what: "a copy of each queue" },
  );
}

/** Unfinished items of lost pods that went on at these. */
function rescuedAt(pods: readonly string[]): number {
  const metrics = pods.map((name) => sidecarMetrics({ namespace, name }));
  return metrics.reduce((sum, it) => sum + metricSum(it, "spillway_demand_items_rescued_total"), 0);
}

function sidecarLog(pod: string): string {
  return kubectl(["-n", namespace, "logs", pod, "-c", sidecarName, "--tail=40"]);
}

/** Loses a pod while items are added to it. @returns what came of it. */
async function suffer(how: string) {
  const victim = random.pick(producers.pods());
  const others = producers.pods().filter((it) => it !== victim);
  const rescued = rescuedAt(others);
  const adding = producers.add(victim, itemsOfLoss);
  await eventually(
    () => {
      const { counts, copy } = demandOf({ namespace, name: victim }) ?? {};
      const added = counts === undefined ? 0 : counts.ready + counts.leased + counts.done;
      // On a busy machine it may have lost its copy since, and says so.
      return added > itemsBefore && copy?.isWhole === true;
    },
    { ...waiting, intervalMs: 100, what: "items, with a copy, at the pod that is lost" },
  );
  const { copy } = demandOf({ namespace, name: victim }) ?? {};
  expect(copy?.nodeId, "who has the copy").not.toBe(
    readPod({ namespace, name: victim }).metadata.uid,
  );
  if (how === "deleted by force") deleteByForce({ namespace, name: victim });
  else signalSidecar({ namespace, name: victim }, "SIGKILL");
  const lostAtMs = performance.now();
  const tickets = await adding;
  expect(tickets.length).toBeGreaterThan(itemsBefore / 2);
  const [other = ""] = others;
  const seen = new Set<string>();
  await eventually(
    () => {
      const found = producers.look(other, tickets);
      for (const it of Object.keys(found)) seen.add(it);
      expect(found).toEqual({ done: tickets.length });
      return true;
    },
    { ...waiting, intervalMs: 4_000, what: "an outcome of each accepted item" },
  ).catch((error: unknown) => {
    for (const pod of others) process.stdout.write(`${pod}\n${sidecarLog(pod)}\n`);
    throw error;
  });
  expect(seen, "what was said meanwhile").not.toContain("410 QUEUE_LOST");
  const doneAfterMs = Math.round(performance.now() - lostAtMs);
  return { how, accepted: tickets.length, doneAfterMs, rescued: rescuedAt(others) - rescued };
}

test("no accepted item is lost with a pod, and only work in hand runs twice", {
  timeout: campaign.losses * 240_000,
}, async () => {
  let rescued = 0;
  for (let index = 0; index < campaign.losses; index += 1) {
    await redundant();
    const row = await suffer(index % 2 === 0 ? "deleted by force" : "sidecar killed");
    process.stdout.write(`loss: ${JSON.stringify(row)}\n`);
    rescued += row.rescued;
  }
  const lines = workers.flatMap((it) => workerLines(namespace, it));
  const taken = lines.filter(({ what }) => what === "taken").map(({ ticket }) => ticket);
  const repeated = taken.length - new Set(taken).size;
  process.stdout.write(`ran twice: ${String(repeated)} of ${String(taken.length)}\n`);
  expect(repeated).toBeLessThanOrEqual(Math.min(rescued, workers.length * campaign.losses));
  // Each other run was told that its result does not count.
  const done = lines.filter(({ status }) => status === 200).map(({ ticket }) => ticket);
  expect(new Set(done).size).toBe(done.length);
});
