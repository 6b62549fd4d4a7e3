/** A queue with durability Disk on one machine: it outlives its sidecar, and `up` itself. */
import { join } from "node:path";
import { stringify } from "yaml";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { nameFolder } from "../../../cli/up/folder-name.ts";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const program = `import { createServer } from "node:http";
createServer((request, response) => {
  request.resume();
  response.setHeader("content-type", "application/json");
  response.end(request.method === "POST" ? "{}" : "fine");
}).listen(Number(process.env.PORT), "127.0.0.1");
`;

function app(name: string, port: number): object {
  return { name, labels: { app: name }, command: ["node", "program.mjs"], port };
}

function socketOf(running: RunningFolder): string {
  const web = running.status().programs.find(({ name }) => name === "web");
  return web?.sidecar.socketPath ?? "";
}

function addTen(socketPath: string): Promise<string[]> {
  const headers = { "content-type": "application/json" };
  const added = { path: "/v1/demands/thumbnails/jobs", method: "POST", headers, body: "{}" };
  const add = async () => JSON.parse((await socketCall(socketPath, added)).text).id;
  return Promise.all(Array.from({ length: 10 }, add));
}

/** How many jobs of these ids are in which state. */
async function statesOf(socketPath: string, ids: readonly string[]): Promise<Json> {
  const states: Record<string, number> = {};
  for (const id of ids) {
    const { text } = await socketCall(socketPath, { path: `/v1/jobs/${id}` });
    const { state, code }: Json = JSON.parse(text);
    states[state ?? code] = (states[state ?? code] ?? 0) + 1;
  }
  return states;
}

test("Disk jobs survive a killed sidecar and a restart of up", async () => {
  vi.stubEnv("XDG_STATE_HOME", temporaryFolder());
  onTestFinished(() => void vi.unstubAllEnvs());
  const webPort = await reservePort();
  const workerPort = await reservePort();
  const web = app("web", webPort);
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.queue = { durability: "Disk" })),
    capability: capabilityManifest((it) => (it.spec.deliver = { port: workerPort, path: "/" })),
    apps: [web],
    files: { "program.mjs": program },
  });
  const first = await startFolder(folder, webPort);
  onTestFinished(() => first.remove());
  const socketPath = socketOf(first);
  const ids = await addTen(socketPath);

  const before = first.status().programs[0]?.sidecar.pid ?? 0;
  process.kill(before, "SIGKILL");
  await eventually(
    async () => {
      expect(await statesOf(socketPath, ids)).toEqual({ ready: 10 });
      return true;
    },
    { intervalMs: 300, what: "the jobs after the sidecar's restart" },
  );

  expect(await first.end("SIGINT"), first.output()).toBe(0);
  expect(first.output()).not.toContain("jobs=10");
  writeFileSync(join(folder, "apps.yaml"), stringify({ apps: [web, app("worker", workerPort)] }));
  const second = await startFolder(folder, webPort);
  onTestFinished(() => second.remove());
  const newSocketPath = socketOf(second);
  await eventually(
    async () => {
      expect(await statesOf(newSocketPath, ids)).toEqual({ done: 10 });
      return true;
    },
    { intervalMs: 300, what: "the outcomes" },
  );
});

test("a job that still runs at Ctrl-C loses no attempt", async () => {
  vi.stubEnv("XDG_STATE_HOME", temporaryFolder());
  onTestFinished(() => void vi.unstubAllEnvs());
  const webPort = await reservePort();
  const workerPort = await reservePort();
  const web = app("web", webPort);
  const neverResponds = "http.createServer().listen(Number(process.env.PORT), '127.0.0.1')";
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest(({ spec }) => {
      spec.queue = { durability: "Disk" };
      spec.retry = { maxAttempts: 1 };
    }),
    capability: capabilityManifest((it) => (it.spec.deliver = { port: workerPort, path: "/" })),
    apps: [web, { ...app("worker", workerPort), command: ["node", "-e", neverResponds] }],
    files: { "program.mjs": program },
  });
  const first = await startFolder(folder, webPort);
  onTestFinished(() => first.remove());
  const socketPath = socketOf(first);
  const ids = await addTen(socketPath);
  await eventually(async () => (await statesOf(socketPath, ids)).running > 0);

  expect(await first.end("SIGINT"), first.output()).toBe(0);
  writeFileSync(join(folder, "apps.yaml"), stringify({ apps: [web] }));
  const second = await startFolder(folder, webPort);
  onTestFinished(() => second.remove());
  expect(await statesOf(socketOf(second), ids)).toEqual({ ready: 10 });
});

test("Disk jobs of a removed replica are unavailable, and status names their queue", async () => {
  vi.stubEnv("XDG_STATE_HOME", temporaryFolder());
  onTestFinished(() => void vi.unstubAllEnvs());
  const port = await reservePort();
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.queue = { durability: "Disk" })),
    files: { "program.mjs": program },
  });
  const startAs = async (name: string) => {
    writeFileSync(join(folder, "apps.yaml"), stringify({ apps: [{ ...app("web", port), name }] }));
    const running = await startFolder(folder, port);
    onTestFinished(() => running.remove());
    const { programs, problems } = running.status();
    const stranded = problems.filter((text) => text.includes("is stranded"));
    return { running, socketPath: programs[0]?.sidecar.socketPath ?? "", stranded };
  };
  const first = await startAs("web");
  const ids = await addTen(first.socketPath);
  await first.running.end("SIGINT");

  const without = await startAs("shop");
  expect(without.stranded).toEqual([expect.stringMatching(/thumbnails at web-0.*\(10\)/)]);
  const { text } = await socketCall(without.socketPath, { path: `/v1/jobs/${ids[0]}` });
  expect(JSON.parse(text)).toMatchObject({
    code: "QUEUE_AWAY",
    detail: expect.stringContaining("web-0"),
  });
  const list = await socketCall(without.socketPath, { path: "/v1/demands/thumbnails/jobs" });
  expect(JSON.parse(list.text)).toEqual({
    jobs: [],
    pod: expect.stringContaining("shop-0"),
  });
  await without.running.end("SIGINT");

  const back = await startAs("web");
  expect(back.stranded).toEqual([]);
  expect(await statesOf(back.socketPath, ids)).toEqual({ ready: 10 });
});

test("jobs from before a project was named are unavailable, and up explains the recovery", async () => {
  const stateHome = temporaryFolder();
  vi.stubEnv("XDG_STATE_HOME", stateHome);
  onTestFinished(() => void vi.unstubAllEnvs());
  const port = await reservePort();
  const name = `named-${process.pid}`;
  const apps = [app("web", port)];
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.queue = { durability: "Disk" })),
    apps,
    files: { "program.mjs": program },
  });
  const start = async () => {
    const running = await startFolder(folder, port);
    onTestFinished(() => running.remove());
    return running;
  };
  const earlier = join(stateHome, "spillway", nameFolder(folder).hash8);
  const first = await start();
  const ids = await addTen(socketOf(first));
  await first.end("SIGINT");

  writeFileSync(join(folder, "apps.yaml"), stringify({ name, apps }));
  const named = await start();
  expect(await statesOf(socketOf(named), ids)).toEqual({ QUEUE_AWAY: 10 });
  await named.end("SIGINT");
  expect(named.output()).toContain(earlier);

  const present = join(stateHome, "spillway", name);
  rmSync(present, { recursive: true });
  renameSync(earlier, present);
  const moved = await start();
  expect(await statesOf(socketOf(moved), ids)).toEqual({ ready: 10 });
  expect(moved.output()).not.toContain(earlier);
});

test("with Memory, Ctrl-C reports how many jobs are lost and how to keep them", async () => {
  const port = await reservePort();
  const files = { "program.mjs": program };
  const demand = demandManifest((it) => (it.spec.queue = { durability: "Memory" }));
  const folder = writeFolder(temporaryFolder(), { demand, apps: [app("web", port)], files });
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  await addTen(socketOf(running));
  await running.end("SIGINT");
  expect(running.output()).toMatch(/spec\.queue\.durability.*jobs=10/);
});
