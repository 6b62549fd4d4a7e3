/**
 * Upgrades a cluster with a tier of each kind from the commit in test/upgrade-base.txt, and rolls
 * it back. Each release has its own CRDs and its own operator. The tests must run in order.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runChecks } from "../../cli/cluster/index.ts";
import { eventually } from "../support/eventually.ts";
import { baseRevision, buildRevision } from "../support/releases.ts";
import { repository as head } from "../support/running-folder.ts";
import { socketCall } from "../support/socket-client.ts";
import { type Cluster, createPod, installOperator, startCluster } from "./index.ts";
import { leaderOf, type OperatorProcess, startOperator } from "./operator-process.ts";
import { findPrograms } from "./programs.ts";
import { startSidecar } from "./sidecar-process.ts";
import { collection } from "./workload.ts";

const namespace = "shop";
const tiers = collection(namespace, "sessiontiers");
const base = mkdtempSync(join(tmpdir(), "spillway-base-"));
let cluster: Cluster;
let operator: OperatorProcess | undefined;
let starts = 0;

beforeAll(async () => {
  buildRevision(baseRevision, base);
  cluster = await startCluster({ controllers: true });
  await installOperator(cluster);
  await cluster.addNamespace(namespace);
}, 600_000);

afterAll(async () => {
  await operator?.stop();
  await cluster.stop();
  rmSync(base, { recursive: true });
});

const manifest = (name: string, spec: object = {}) => ({
  apiVersion: "spillway.dev/v1alpha1",
  kind: "SessionTier",
  metadata: { name, namespace },
  spec: { front: { selector: { matchLabels: { app: "web" } } }, ...spec },
});

const send = (verb: string, name: string, spec?: object) =>
  cluster.admin.kubectl([verb, "-f", "-"], manifest(name, spec));

async function install(release: string): Promise<OperatorProcess> {
  await operator?.stop();
  const crds = join(release, "crds");
  await cluster.admin.kubectl(["apply", "--server-side", "--force-conflicts", "-f", crds]);
  await eventually(async () => {
    const probe = await cluster.admin.api.create(`${tiers}?dryRun=All`, manifest("probe"));
    return "idle" in probe["spec"].ttl === (release === base);
  });
  starts += 1;
  const program = join(release, "dist/operator/main.js");
  operator = await startOperator(cluster, `spillway-operator-${starts}`, { program });
  await leaderOf([operator]);
  return operator;
}

/** Waits until a new pod's sidecar has these tiers, with these meanings. */
async function expectServed(meanings: Readonly<Record<string, "own" | "shared">>): Promise<void> {
  starts += 1;
  const labels = { app: "web" };
  const pod = await createPod(cluster.admin.api, { namespace, name: `web-${starts}`, labels });
  const sidecar = await startSidecar(cluster, pod, operator?.controlAddress ?? "");
  try {
    await eventually(async () => {
      const { text } = await socketCall(sidecar.appSocket, { path: "/v1/tiers" });
      const served = JSON.parse(text).tiers.map((it: { name: string }) => [
        it.name,
        "sharedTable" in it ? "shared" : "own",
      ]);
      expect(Object.fromEntries(served)).toEqual(meanings);
      return true;
    });
  } finally {
    await sidecar.process.stop();
  }
}

const statusOf = (name: string) =>
  eventually(async () => (await cluster.admin.api.get(`${tiers}/${name}`))["status"]);
const hasRelief = (name: string) =>
  eventually(async () => (await cluster.admin.api.get(`${tiers}/${name}`))["spec"].relief);

async function commandsOfCheck(): Promise<string[]> {
  const options = { operatorNamespace: "default", nowEpochMs: Date.now(), version: "0.0.0" };
  const kubeconfig = { path: cluster.admin.kubeconfig };
  const lines = await runChecks({ ...options, kubeconfig, namespace });
  return lines.map(({ text }) => text).filter((it) => it.startsWith("kubectl"));
}

const earlier = { own: "own", shared: "shared", redis: "shared" } as const;
const all = { ...earlier, new: "shared", "new-own": "own" } as const;

test("the tiers of a cluster keep their meaning in an upgrade, and a new one is shared", async () => {
  await install(base);
  await send("apply", "own");
  await send("apply", "shared", { relief: {} });
  await send("apply", "redis", { relief: {}, redis: { port: 0 } });
  await Promise.all(Object.keys(earlier).map(statusOf));
  await expectServed(earlier);

  await install(head);
  await send("apply", "own");
  await send("apply", "new");
  await send("apply", "new-own", { perPod: true });
  await expectServed(all);
  await expect(send("apply", "own", { relief: {} })).rejects.toThrow("cannot be made shared");
});

test("a manifest with only a selector can be applied and replaced again", async () => {
  await hasRelief("new");
  await statusOf("new");
  await send("apply", "new");
  await send("replace", "new");
  await hasRelief("new");
  await expectServed(all);
});

test("all keep their meaning in a rollback, and in the next upgrade", async () => {
  await install(base);
  await expectServed(all);
  await install(head);
  await expectServed(all);
});

test("the commands of check share a tier, and remove the stored idle time", async () => {
  await send("apply", "new-own", { perPod: true });
  const commands = await commandsOfCheck();
  expect(commands).toEqual([expect.stringContaining(" redis "), expect.stringContaining(" own ")]);
  const { kubectl } = await findPrograms(() => {});
  const PATH = `${dirname(kubectl)}${delimiter}${process.env["PATH"]}`;
  const env = { PATH, HOME: dirname(cluster.admin.kubeconfig) };
  await promisify(execFile)("sh", ["-ec", commands.join("\n")], { env });
  await expectServed({ ...all, own: "shared" });
  expect((await cluster.admin.api.get(`${tiers}/redis`))["spec"].ttl).toEqual({});
  expect(await commandsOfCheck()).toEqual([]);
});
