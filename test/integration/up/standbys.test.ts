/** One producer and one worker under `spillway up`. The tests share the run. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { demandManifest, type Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

const program = `import { createServer } from "node:http";
createServer((_, response) => response.end("fine")).listen(Number(process.env.PORT ?? 0), "127.0.0.1");
`;

const demandPath = "/v1/demands/thumbnails";

let folder = "";
let running: RunningFolder;

function sidecarOf(name: string): Json {
  return [...running.status().programs].find((it: Json) => it.name === name)?.sidecar;
}

async function call(socketPath: string, path: string, body?: Json): Promise<Json> {
  const headers = { "content-type": "application/json" };
  const post = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
  return JSON.parse((await socketCall(socketPath, { path, ...post })).text);
}

/** Waits until the producer is the primary, and the worker confirms as its backup. */
function atHome(socketPath: string, afterTerm = 0): Promise<Json> {
  const replication = {
    role: "primary",
    isRedundant: true,
    backup: expect.stringMatching(/^worker/),
  };
  return eventually(async () => {
    const report = await call(socketPath, demandPath);
    expect(report).toMatchObject({ replication });
    expect(report.replication.term).toBeGreaterThan(afterTerm);
    return report;
  });
}

beforeAll(async () => {
  const port = await reservePort();
  const command = ["node", "program.mjs"];
  folder = writeFolder(mkdtempSync(join(tmpdir(), "standbys-")), {
    apps: [
      { name: "web", labels: { app: "web" }, command, port },
      { name: "worker", labels: { app: "worker" }, command },
    ],
    files: { "program.mjs": program },
  });
  running = await startFolder(folder, port);
});

afterAll(() => running.remove(), 60_000);

test("one producer and one worker lose nothing when either sidecar is killed", async () => {
  const { socketPath } = sidecarOf("web");
  for (const [index, name] of ["web", "worker", "web"].entries()) {
    await atHome(socketPath);
    expect(await call(socketPath, `${demandPath}/jobs`, {})).toHaveProperty("id");
    const { term } = (await atHome(socketPath)).replication;
    process.kill(sidecarOf(name).pid, "SIGKILL");
    expect((await atHome(socketPath, term)).counts.ready).toBe(index + 1);
  }
  expect(running.status().problemCodes).not.toContain("JOBS_LOST");
});

test("a standby's application API refuses the Demand, and its operations API serves it", async () => {
  const { id } = await call(sidecarOf("web").socketPath, `${demandPath}/jobs`, {});
  const { socketPath, opsSocketPath } = sidecarOf("worker");
  const refused = await Promise.all([
    call(socketPath, demandPath),
    call(socketPath, `${demandPath}/jobs`),
    call(socketPath, `${demandPath}/jobs`, {}),
    call(socketPath, `${demandPath}/redrive`, {}),
    call(socketPath, `/v1/jobs/${id}`),
  ]);
  expect(refused.map(({ code }) => code)).toEqual(refused.map(() => "UNKNOWN_DEMAND"));
  expect((await call(socketPath, "/v1/demands")).demands).toEqual([]);
  const { demands } = await call(opsSocketPath, "/v1/demands");
  expect(demands).toMatchObject([{ name: "thumbnails", replication: { role: "backup" } }]);
});

test("`standbys: false` takes the queue away from the worker, and loses nothing", async () => {
  const { socketPath } = sidecarOf("web");
  const { counts } = await atHome(socketPath);
  const demand = demandManifest((it) => {
    it.spec.queue = { standbys: false };
  });
  writeFileSync(join(folder, "demand.yaml"), JSON.stringify(demand));
  await eventually(
    async () => (await call(socketPath, demandPath)).replication.backup === undefined,
  );
  const { opsSocketPath } = sidecarOf("worker");
  await eventually(
    async () => (await call(opsSocketPath, "/v1/demands")).demands[0].droppedInSeconds,
  );
  expect((await call(socketPath, demandPath)).counts).toEqual(counts);
});

test("a new selector moves the queue from the former producer to the new one", async () => {
  const former = sidecarOf("web");
  const { counts } = await call(former.socketPath, demandPath);
  const demand = demandManifest((it) => {
    it.spec.queue = { standbys: false };
    it.spec.selector.matchLabels.app = "worker";
  });
  writeFileSync(join(folder, "demand.yaml"), JSON.stringify(demand));
  const { socketPath } = sidecarOf("worker");
  await eventually(async () => {
    const { replication } = await call(socketPath, demandPath);
    // The former producer stays the backup, because no other pod could be that.
    return replication?.role === "primary" && replication.backup?.startsWith("web") === true;
  });
  expect((await call(socketPath, demandPath)).counts).toEqual(counts);
  expect(await call(former.socketPath, `${demandPath}/jobs`, {})).toHaveProperty(
    "code",
    "UNKNOWN_DEMAND",
  );
  expect(running.status().problemCodes).not.toContain("JOBS_LOST");
});
