/** A queue with `dedicated.storage` on one machine: it outlives both its nodes, and `up` itself. */
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { demandManifest, type Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const program = `import { createServer } from "node:http";
createServer((_, response) => response.end("fine")).listen(Number(process.env.PORT), "127.0.0.1");
`;

const demandPath = "/v1/demands/thumbnails";

/** The calls of the only program, which is both producer and worker. */
function clientOf(running: RunningFolder) {
  const { socketPath = "" } =
    running.status().programs.find((it) => it.name === "web")?.sidecar ?? {};
  return async (path: string, body?: Json, more = {}): Promise<Json> => {
    const headers = { "content-type": "application/json", ...more };
    const post = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
    return JSON.parse((await socketCall(socketPath, { path, ...post })).text);
  };
}

test("acknowledged adds outlive a SIGKILL of both dedicated nodes, and a restart of up", async () => {
  vi.stubEnv("XDG_STATE_HOME", temporaryFolder());
  onTestFinished(() => void vi.unstubAllEnvs());
  const port = await reservePort();
  const queue = { dedicated: { storage: "1Gi" } };
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.queue = queue)),
    apps: [{ name: "web", labels: { app: "web" }, command: ["node", "program.mjs"], port }],
    files: { "program.mjs": program },
  });
  const first = await startFolder(folder, port);
  onTestFinished(() => first.remove());
  let call = clientOf(first);
  const add = async (key: number): Promise<string | undefined> =>
    (await call(`${demandPath}/jobs`, {}, { "idempotency-key": `key-${String(key)}` })).id;
  const addAll = (count: number) => Promise.all(Array.from({ length: count }, (_, it) => add(it)));
  const holds = (ready: number) =>
    eventually(async () => {
      const expected = { replication: { isRedundant: true }, counts: { ready } };
      expect(await call(demandPath)).toMatchObject(expected);
      return true;
    });
  await holds(0);
  const nodes = first.status().programs.filter(({ name }) => name.endsWith(".queue"));
  expect(nodes).toHaveLength(2);

  const ids = await addAll(20);
  for (const { sidecar } of nodes) process.kill(sidecar.pid ?? Number.NaN, "SIGKILL");
  await holds(20);
  expect((await addAll(30)).slice(0, 20)).toEqual(ids);
  expect(await first.end("SIGINT"), first.output()).toBe(0);

  const second = await startFolder(folder, port);
  onTestFinished(() => second.remove());
  call = clientOf(second);
  await holds(30);
  expect(await addAll(20)).toEqual(ids);
  expect(await call(`/v1/jobs/${String(ids[0])}`)).toMatchObject({ state: "ready" });
  expect(first.output() + second.output()).not.toMatch(/\blost\b/);
}, 180_000);
