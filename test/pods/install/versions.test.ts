/**
 * Upgrades from the previous version and rolls back: first the chart, then the pods.
 * test/nightly/upgrade replaces sidecars under load, and covers shared sessions.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { baseRevision, extractRevision } from "../../support/releases.ts";
import { top } from "../../tidy/tree.ts";
import { version, withImage } from "../images.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, openedRig } from "../pod-cluster.ts";
import { asksDeployment, Producers, worker } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 });

const before = "before";
const namespace = "versions";
const jobs = 100;
const waiting = { timeoutMs: 240_000, intervalMs: 2_000 };
const producers = new Producers(namespace);

const context = mkdtempSync(join(tmpdir(), "spillway-before-"));

function loadVersionBefore(): void {
  extractRevision(baseRevision, context);
  for (const target of ["sidecar", "operator"] as const) {
    withImage(target, (archive) => openedRig().loadImage(archive), { tag: before, context });
  }
}

function install(tag: string): void {
  const tags = [`sidecar.image.tag=${tag}`, `operator.image.tag=${tag}`];
  installChart(tags, tag === before ? context : top);
}

/** Replaces the producer while jobs wait. */
async function replaceProducer(): Promise<void> {
  const old = producers.pod();
  const ids = await producers.add(old, jobs);
  expect(ids).toHaveLength(jobs);
  kubectl(["-n", namespace, "rollout", "restart", "deployment/asks"]);
  rolledOut(namespace, ["asks"]);
  await eventually(() => {
    expect(producers.look(producers.pod([old]), ids)).toEqual({ ready: jobs });
    return true;
  }, waiting);
}

/** The producer that is there has its work done by a worker with the sidecar of now. */
async function expectWork(): Promise<void> {
  apply(namespace, [worker("does", 1)]);
  const ids = await producers.add(producers.pod(), jobs);
  await eventually(() => producers.look(producers.pod(), ids)["done"] === jobs, waiting);
  kubectl(["-n", namespace, "delete", "pod", "does"]);
}

beforeAll(() => {
  loadVersionBefore();
  optedInNamespace(namespace);
  install(before);
  applyPrograms(namespace);
  applyRoute(namespace);
  apply(namespace, [asksDeployment(1, 15)]);
  rolledOut(namespace, ["asks"]);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
  rmSync(context, { recursive: true });
  installChart();
});

test("after an upgrade both versions work together, and a new pod takes over the jobs", async () => {
  install(version);
  await expectWork();
  await replaceProducer();
});

test("after a rollback both versions work together, and an old pod takes over the jobs", async () => {
  install(before);
  await expectWork();
  await replaceProducer();
});
