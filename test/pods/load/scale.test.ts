/**
 * A Capability scales its workers up from zero, down while jobs are running, and back to zero.
 * Every upload gets its thumbnail, no job counts as failed, and a restart of the operator removes
 * no worker pod. `CAMPAIGN=real` runs 50 scale-ins.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { skipAfterFailure } from "../skip-after-failure.ts";
import { demandCounters, type DemandCounters } from "../demand-counters.ts";
import { type ExamplePod, examplePods } from "../example-pods.ts";
import { campaign } from "../fault-table.ts";
import { installChart, installExample } from "../installed.ts";
import { kubectl, kubectlAside, systemNamespace } from "../pod-cluster.ts";
import { ScaledReplicas } from "../scaled-replicas.ts";
import { Uploads } from "../uploads.ts";
import { openWebEntry } from "../web-entry.ts";

const namespace = "scaled";
/** The Demand's `maxProviders`. It is lower than `maxReplicas`, so it limits the replicas. */
const maxProviders = 4;
/**
 * Uploads at once that justify all replicas, and those of a quiet time. Some uploads are always on
 * their way to or from the queue, so the high load is far above the jobs that the replicas need.
 */
const load = { high: 24, low: 1 } as const;
const stepMs = 90_000;

let replicas: ScaledReplicas;
let uploads: Uploads;
let before: DemandCounters;

beforeAll(async () => {
  installChart();
  installExample(namespace);
  const scale = {
    targetRef: { kind: "Deployment", name: "worker" },
    minReplicas: 0,
    maxReplicas: 20,
    jobsPerReplica: 1,
    idleAfter: "5s",
    stabilization: "2s",
  };
  const limit = JSON.stringify({ spec: { maxProviders } });
  kubectl(["-n", namespace, "patch", "demand", "thumbnails", "--type=merge", "-p", limit]);
  const patch = JSON.stringify({ spec: { scale } });
  kubectl(["-n", namespace, "patch", "capability", "thumbnails", "--type=merge", "-p", patch]);
  const url = await openWebEntry(namespace);
  replicas = new ScaledReplicas(namespace, "deployment/worker");
  before = await counted();
  uploads = new Uploads({ url, atOnce: 0, pauseMs: 0, withinMs: 90_000, seed: 1_000 });
});

afterAll(async () => {
  const counts = await uploads.stop();
  process.stdout.write(`scale: replicas ${replicas.toString()}\n`);
  const { lowered, removed } = replicas;
  process.stdout.write(`scale: ${JSON.stringify({ lowered, removed, ...counts })}\n`);
  replicas.close();
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

skipAfterFailure();

async function webPods(): Promise<readonly ExamplePod[]> {
  return (await examplePods(namespace)).filter(({ role }) => role === "web");
}

async function counted(): Promise<DemandCounters> {
  return demandCounters(await webPods());
}

async function reaches(wanted: (now: number) => boolean, what: string): Promise<void> {
  const isThere = (): boolean => replicas.now !== undefined && wanted(replicas.now);
  await eventually(isThere, { timeoutMs: stepMs, intervalMs: 100, what });
}

test("workers scale to zero without work", { timeout: 2 * stepMs }, async () => {
  await reaches((now) => now === 0, "no replicas");
});

test("workers scale up to maxProviders when work arrives", { timeout: 2 * stepMs }, async () => {
  uploads.setAtOnce(load.high);
  await reaches((now) => now === maxProviders, "all replicas");
});

test("an operator restart removes no workers", { timeout: 300_000 }, async () => {
  const removed = replicas.removed;
  const operator = "deployment/spillway-operator";
  await kubectlAside(["-n", systemNamespace, "rollout", "restart", operator]);
  await kubectlAside(["-n", systemNamespace, "rollout", "status", operator, "--timeout=110s"]);
  const answered = uploads.ended;
  await eventually(() => uploads.ended >= answered + 100, { timeoutMs: stepMs, intervalMs: 100 });
  expect(replicas.removed, replicas.toString()).toBe(removed);
});

test("workers scale down each time the load drops, and work continues", {
  timeout: campaign.scaleIns * stepMs,
}, async () => {
  while (replicas.lowered < campaign.scaleIns) {
    const ended = uploads.ended;
    uploads.setAtOnce(load.low);
    await reaches((now) => now <= 2, "fewer replicas");
    // The work goes on meanwhile.
    await eventually(() => uploads.ended > ended, { timeoutMs: stepMs });
    uploads.setAtOnce(load.high);
    await reaches((now) => now === maxProviders, "all replicas again");
  }
});

test("workers scale back to zero at the end, and no job has failed", {
  timeout: 2 * stepMs,
}, async () => {
  const counts = await uploads.stop();
  await reaches((now) => now === 0, "no replicas at the end");
  expect(counts.losses).toEqual([]);
  expect(counts).toMatchObject({ lost: 0, retried: 0, breaks: [] });
  expect(counts.answered).toBe(counts.sent);
  const now = await counted();
  expect(now.added - before.added).toBe(counts.sent);
  expect(now).toMatchObject({ failed: before.failed, lapsed: before.lapsed, dead: before.dead });
});
