/** A worker with 1,000 slots saves the largest checkpoint in each of them at once. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { Capability, Demand } from "../../../clients/typescript/index.ts";
import { apiVersion } from "../../../resources/index.ts";
import { maxCheckpointBytes } from "../../../sidecar/work/core/limits.ts";
import { startSidecars } from "../../bench/sidecars.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { sidecarHost } from "../../support/sdk-host.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const jobCount = 1_000;
const defaultLimitMib = 576;
/** PostgreSQL cannot compress it. */
const result = randomBytes(maxCheckpointBytes)
  .toString("base64")
  .slice(0, maxCheckpointBytes - 100);

/** Pages of files are left out, because a container's limit reclaims them. */
function peakMib(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  const kib = (field: string) => Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]);
  return (kib("VmHWM") - kib("RssFile")) / 1_024;
}

function manifestOf(kind: string, app: string, spec: object) {
  const selector = { matchExpressions: [{ key: "app", operator: "In", values: app.split(" ") }] };
  return { apiVersion, kind, metadata: { name: "agents" }, spec: { selector, ...spec } };
}

async function expectAllSaved(store: string, postgresUri?: string): Promise<void> {
  const sidecars = await startSidecars((it, args) => spawn(it, args, { stdio: "ignore" }), {
    programs: ["worker", "web-a", "web-b"],
    manifests: [
      manifestOf("Demand", "web-a web-b", { store }),
      manifestOf("Capability", "worker", { concurrency: jobCount }),
    ],
    postgresUri,
    hasDefaultLimit: true,
  });
  onTestFinished(() => sidecars.close());
  const [workerSocket = "", producerSocket = ""] = sidecars.socketPaths;
  const allRun = Promise.withResolvers<void>();
  let runs = 0;
  const save = async () => {
    runs += 1;
    if (runs === jobCount) allRun.resolve();
    await allRun.promise;
    return result;
  };
  const worker = sidecarHost(workerSocket).run(
    () => new Capability("agents", async (_request, job) => (await job.step("tool", save)).length),
  );
  const demand = sidecarHost(producerSocket).run(() => new Demand("agents"));
  onTestFinished(() => Promise.all([worker, demand].map((it) => it.close({ graceMs: 0 }))).then());
  const jobs = await Promise.all(Array.from({ length: jobCount }, () => demand.add(null)));
  const lengths = await Promise.all(jobs.map((job) => job.result()));
  expect([new Set(lengths), runs]).toEqual([new Set([result.length]), jobCount]);
  expect(Math.max(...sidecars.pids.map(peakMib))).toBeLessThan(defaultLimitMib);
}

test("in memory, no step runs twice, and no sidecar exceeds its default limit", () =>
  expectAllSaved("Memory"));

skipUnless(hasPostgres(), needsPostgres)("on PostgreSQL", () => {
  test("no step runs twice, and no sidecar exceeds its default limit", async () => {
    const server = await PostgresServer.start();
    onTestFinished(() => server.remove());
    await expectAllSaved("Postgres", server.uriOf(await server.createDatabase()));
  });
});
