/** Demands that an earlier CRD has stored with its defaults, on a real API server. */
import { execFile } from "node:child_process";
import { delimiter, dirname } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { runChecks } from "../../cli/cluster/index.ts";
import { customResourceDefinition } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { demandManifest, type Json } from "../support/manifests.ts";
import { startCluster } from "./index.ts";
import { findPrograms } from "./programs.ts";

const demands = "/apis/spillway.dev/v1alpha1/namespaces/default/demands";
const stored = { maxJobs: 10_000, keys: { maxJobs: 100_000 } };

function demand(name: string, spec: object = {}): Json {
  return demandManifest((it) => {
    it.metadata.name = name;
    Object.assign(it.spec, spec);
  });
}

function earlierDefinition(): Json {
  const definition: Json = customResourceDefinition("Demand");
  const { spec } = definition.spec.versions[0].schema.openAPIV3Schema.properties;
  const { retention } = spec.properties;
  retention.default = stored;
  retention.properties.keys.default = stored.keys;
  return definition;
}

test("the commands of check remove the stored counts, and leave those that a manifest sets", async () => {
  const cluster = await startCluster();
  onTestFinished(() => cluster.stop());
  const { admin } = cluster;
  const apply = (manifest: object, ...flags: string[]) =>
    admin.kubectl(["apply", ...flags, "-f", "-"], manifest);
  const install = async (definition: object, hasDefaults: boolean): Promise<void> => {
    await apply(definition, "--server-side", "--force-conflicts");
    const probe = () => admin.api.create(`${demands}?dryRun=All`, demand("probe"));
    await eventually(async () => "retention" in (await probe())["spec"] === hasDefaults);
  };
  await install(earlierDefinition(), true);
  await admin.api.create(demands, demand("created"));
  await admin.api.create(demands, demand("in-database", { store: "Postgres" }));
  const chosen = { retention: { maxJobs: 10_000 } };
  await apply(demand("applied", chosen));
  await apply(demand("server-side", chosen), "--server-side");
  await install(customResourceDefinition("Demand"), false);

  const check = async (): Promise<string[]> => {
    const options = { operatorNamespace: "default", nowEpochMs: Date.now(), version: "0.0.0" };
    const kubeconfig = { path: admin.kubeconfig, context: "context" };
    const lines = await runChecks({ ...options, kubeconfig, namespace: "default" });
    return lines.flatMap(({ subject, text }) => (subject === "stored defaults" ? text : []));
  };
  const [, ...commands] = await check();
  expect(commands).toHaveLength(3);
  const { kubectl } = await findPrograms(() => {});
  const PATH = `${dirname(kubectl)}${delimiter}${process.env["PATH"]}`;
  const env = { PATH, HOME: dirname(admin.kubeconfig) };
  await promisify(execFile)("sh", ["-ec", commands.join("\n")], { env });
  expect(await check()).toEqual([]);

  await admin.api.merge(`${demands}/in-database`, { spec: { paused: true } });
  await admin.api.create(demands, demand("new-in-database", { store: "Postgres" }));
  const limited = demand("limited", { store: "Postgres", retention: { keys: { maxJobs: 5 } } });
  await expect(admin.api.create(demands, limited)).rejects.toThrow("not supported with store");
  const all = await admin.api.list(demands);
  expect(Object.fromEntries(all.map((it) => [it.metadata.name, it["spec"].retention]))).toEqual({
    applied: { maxJobs: 10_000, keys: {} },
    created: { keys: {} },
    "in-database": stored,
    "server-side": { maxJobs: 10_000, keys: {} },
  });
});
