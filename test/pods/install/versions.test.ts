/**
 * An upgrade from the version before, and the way back: first the chart, then the pods. Shared
 * sessions are left out, because that version has another protocol and was never released.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { sidecarName } from "../../../operator/injection/index.ts";
import { eventually } from "../../support/eventually.ts";
import { top } from "../../tidy/tree.ts";
import { version, withImage } from "../images.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, kubectlAside, openedRig } from "../pod-cluster.ts";
import { asksDeployment, Producers, worker } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";
import { runProgram } from "../run-program.ts";

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 });

/** Until there is a release: the last commit whose queues ended with their pods. */
const commitBefore = "3b2f3747cc68d4f1c648781d8165848ba8f08f86";
const before = "before";
const namespace = "versions";
const items = 100;
const waiting = { timeoutMs: 240_000, intervalMs: 2_000 };
const producers = new Producers(namespace);

const context = mkdtempSync(join(tmpdir(), "spillway-before-"));

function loadVersionBefore(): void {
  const sources = join(context, "sources.tar");
  runProgram("git", ["-C", top, "archive", "--output", sources, commitBefore]);
  runProgram("tar", ["-xf", sources, "-C", context]);
  for (const target of ["sidecar", "operator"] as const) {
    withImage(target, (archive) => openedRig().loadImage(archive), { tag: before, context });
  }
}

function install(tag: string): void {
  const tags = [`sidecar.image.tag=${tag}`, `operator.image.tag=${tag}`];
  installChart(tags, tag === before ? context : top);
}

/** Replaces the producer while items wait. @returns the last words of its sidecar. */
async function replaceProducer(answer: string): Promise<string> {
  const old = producers.pod();
  const tickets = await producers.add(old, items);
  expect(tickets).toHaveLength(items);
  const log = kubectlAside(["-n", namespace, "logs", "--follow", old, "-c", sidecarName]);
  kubectl(["-n", namespace, "rollout", "restart", "deployment/asks"]);
  rolledOut(namespace, ["asks"]);
  const said = await log;
  await eventually(() => {
    expect(producers.look(producers.pod([old]), tickets)).toEqual({ [answer]: items });
    return true;
  }, waiting);
  return said;
}

/** The producer that is there has its work done by a worker with the sidecar of now. */
async function expectWork(): Promise<void> {
  apply(namespace, [worker("does", 1)]);
  const tickets = await producers.add(producers.pod(), items);
  await eventually(() => producers.look(producers.pod(), tickets)["done"] === items, waiting);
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

test("after an upgrade both versions work together, and an old pod's items are lost", async () => {
  install(version);
  await expectWork();
  // The old version's tickets do not name their Demand.
  await replaceProducer("404 UNKNOWN_TICKET");
});

test("after a rollback both versions work together, and a sidecar logs how many items it loses", async () => {
  install(before);
  await expectWork();
  const lines = (await replaceProducer("421 TICKET_ELSEWHERE")).split("\n");
  expect(lines.find((it) => it.includes("items are lost"))).toContain(`"items":${items},`);
});
