/** Limits and schedules of a replicated queue, as a user of `spillway up` sees them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { runCli, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const program = `import { createServer } from "node:http";
createServer((request, response) => response.end()).listen(Number(process.env.PORT), "127.0.0.1");
`;

const demand = demandManifest(({ spec }) => {
  // The schedule takes two of these.
  spec.queue = { maxJobs: 5 };
  spec.maxRunning = { perTenant: 1 };
  spec.lease = { duration: "1h" };
  spec.schedules = [{ name: "leap", cron: "0 12 29 2 *", timeZone: "Asia/Tokyo" }];
});

test("a limit applies to the adds of all pods, and shows in every pod, status and metrics", async () => {
  const port = await reservePort();
  const command = ["node", "program.mjs"];
  const folder = writeFolder(temporaryFolder(), {
    demand,
    capability: capabilityManifest(({ metadata, spec }) => {
      metadata.name = "thumbnails";
      spec.concurrency = 4;
    }),
    apps: [
      { name: "web", labels: { app: "web" }, command, port, replicas: 3 },
      { name: "worker", labels: { app: "worker" }, command, port: await reservePort() },
    ],
    files: { "program.mjs": program },
  });
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  const sidecars = running.status().programs.map(({ sidecar }) => sidecar);
  const call = async (at: number, path: string, body?: Json, more = {}): Promise<Json> => {
    const headers = { "content-type": "application/json", ...more };
    const post = body && { method: "POST", headers, body: JSON.stringify(body) };
    return JSON.parse((await socketCall(sidecars[at]?.socketPath ?? "", { path, ...post })).text);
  };
  const add = (at: number) =>
    call(at, "/v1/demands/thumbnails/jobs", {}, { "spillway-tenant": "tenant" });
  await add(0);
  const { id } = await add(1);
  expect(await add(2)).toMatchObject({ code: "QUEUE_FULL" });
  const pulled = await call(3, "/v1/capabilities/thumbnails/pull", { max: 4, wait: "60s" });
  expect(pulled.jobs).toHaveLength(1);

  const next = expect.stringMatching(/-02-29T03:00:00/);
  for (const at of [0, 1, 2]) {
    const { reasons } = await call(at, `/v1/jobs/${id}/explain`);
    expect(reasons[0]).toMatchObject({
      code: "MAX_RUNNING",
      facts: { scope: "perTenant", limit: 1 },
    });
    expect(await call(at, "/v1/demands/thumbnails")).toMatchObject({
      maxProviders: 1_000,
      limited: { jobs: 1, by: ["maxRunning.perTenant"] },
      schedules: [{ name: "leap", timeZone: "Asia/Tokyo", doneRuns: 0, next }],
    });
  }
  const status = await eventually(() => {
    // The refused add is the only problem.
    const { problemCodes } = JSON.parse(runCli(["status", folder, "--json"]).stdout);
    expect(problemCodes).toEqual(["QUEUE_FULL"]);
    return runCli(["status", folder]).stdout;
  });
  expect(status).toMatch(/primary web-\d, backup web-\d {2}1 held back by maxRunning.perTenant/);
  const scrapes = sidecars.map(async ({ adminUrl }) => (await fetch(`${adminUrl}/metrics`)).text());
  const metrics = (await Promise.all(scrapes)).join("");
  expect(metrics.match(/^spillway_(demand_limited_jobs|schedule_runs_done_total)\b.*/gm)).toEqual([
    'spillway_demand_limited_jobs{demand="thumbnails"} 1',
    'spillway_schedule_runs_done_total{demand="thumbnails",schedule="leap"} 0',
  ]);

  expect(metrics.match(/^spillway_demand_largest_tenant_share\b.*/gm)).toEqual([
    'spillway_demand_largest_tenant_share{demand="thumbnails",state="ready"} 1',
    'spillway_demand_largest_tenant_share{demand="thumbnails",state="running"} 1',
  ]);

  const moved = demandManifest(({ spec }) => (spec.store = "Postgres"));
  writeFileSync(join(folder, "demand.yaml"), stringify(moved));
  const refusal = "spec.store cannot be changed";
  await eventually(() => running.output().includes(refusal), { what: "the refusal" });

  // The next primary knows the running job, and nothing is reported as lost.
  const primary = Number(/primary web-(\d)/.exec(status)?.[1]);
  process.kill(sidecars[primary]?.pid ?? NaN, "SIGKILL");
  const after = await eventually(() => {
    const { stdout } = runCli(["status", folder]);
    expect(stdout).toMatch(new RegExp(`primary web-[^${primary}].* 1 held back by maxRunning`));
    return stdout;
  });
  expect(after + running.output()).not.toContain("lost about");
});
