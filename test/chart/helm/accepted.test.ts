/** The API server's strict validation accepts the chart without warnings, whatever the values. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Cluster, startCluster } from "../../cluster/index.ts";
import type { Json } from "../../support/manifests.ts";
import { objectsOf, rendered } from "./helm.ts";
import { type InstallationName, installations, watchedNamespaces } from "./installations.ts";

let cluster: Cluster;

const names = Object.keys(installations) as InstallationName[];
const monitoringFolder = join(import.meta.dirname, "prometheus-operator");

/** Pods of these are judged as Pod Security judges them. */
const restricted = { "pod-security.kubernetes.io/enforce": "restricted" };
const privileged = { "pod-security.kubernetes.io/enforce": "privileged" };

beforeAll(async () => {
  cluster = await startCluster();
  const own = ["spillway-system", "spillway-helm-test", ...watchedNamespaces];
  for (const name of own) await cluster.addNamespace(name, restricted);
  await cluster.addNamespace("spillway-discovery", privileged);
  const accounts = [
    ["spillway-system", "spillway-operator"],
    ["spillway-system", "spillway-discovery-agent"],
    ["spillway-discovery", "spillway-discovery-agent"],
  ] as const;
  for (const [namespace, name] of accounts) await cluster.addServiceAccount(namespace, name);
  for (const file of readdirSync(monitoringFolder)) {
    const definition = readFileSync(join(monitoringFolder, file), "utf8");
    await cluster.admin.kubectl(["apply", "--server-side", "-f", "-"], definition);
  }
  const wait = ["wait", "--for=condition=Established", "--timeout=30s", "crd", "--all"];
  await cluster.admin.kubectl(wait);
});

afterAll(async () => {
  await cluster.stop();
});

async function dryRun(manifests: string | object) {
  const how = ["--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict"];
  return await cluster.admin.tryKubectl(["apply", ...how, "-f", "-"], manifests);
}

describe.each(names)("the installation %s", (name) => {
  test("has only objects that the API server accepts", async () => {
    const text = await rendered(installations[name]);
    const { code, stdout, stderr } = await dryRun(text);
    expect(code, stderr).toBe(0);
    expect(stderr).toBe("");
    const accepted = stdout.trimEnd().split("\n");
    expect(accepted).toHaveLength(objectsOf(text).length);
  });

  test("has only pods that Pod Security admits", async () => {
    const made = objectsOf(await rendered(installations[name]));
    const owners = made.filter(({ spec }) => spec?.template?.spec?.containers !== undefined);
    for (const { metadata, spec } of owners) {
      const { code, stderr } = await dryRun(podOf(metadata, spec.template));
      expect(code, stderr).toBe(0);
    }
  });
});

/** A pod as a controller makes it. */
function podOf({ name, namespace }: Json, { metadata, spec }: Json): object {
  const named = { name, namespace, labels: metadata.labels };
  return { apiVersion: "v1", kind: "Pod", metadata: named, spec };
}

describe("the server-side dry run", () => {
  test("refuses an unknown field", async () => {
    const made = objectsOf(await rendered(installations.plain));
    const deployment = made.find(({ kind }) => kind === "Deployment");
    const { code, stderr } = await dryRun({
      ...deployment,
      spec: { ...deployment.spec, replica: 2 },
    });
    expect(code).not.toBe(0);
    expect(stderr).toContain(".spec.replica: field not declared in schema");
  });

  test("refuses a hostNetwork pod in the operator's namespace", async () => {
    const made = objectsOf(await rendered(installations["discovery-agent"]));
    const { metadata, spec } = made.find(({ kind }) => kind === "DaemonSet");
    const place = { ...metadata, namespace: "spillway-system" };
    const { code, stderr } = await dryRun(podOf(place, spec.template));
    expect(code).not.toBe(0);
    expect(stderr).toContain("host namespaces (hostNetwork=true)");
  });

  test("refuses a monitor with a field that Prometheus Operator does not know", async () => {
    const made = objectsOf(await rendered(installations.monitored));
    const monitor = made.find(({ kind }) => kind === "ServiceMonitor");
    const { code, stderr } = await dryRun({
      ...monitor,
      spec: { ...monitor.spec, endpoint: [] },
    });
    expect(code).not.toBe(0);
    expect(stderr).toContain(".spec.endpoint: field not declared in schema");
  });
});
