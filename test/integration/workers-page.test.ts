/** The workers of docs/clients/http.md run unchanged, and its calls get the responses shown. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { writeFolder } from "../support/example-folder.ts";
import { demandManifest, type Json } from "../support/manifests.ts";
import { installPacked } from "../support/packed-package.ts";
import { runIn } from "../support/page-files.ts";
import { reservePort } from "../support/ports.ts";
import { repository, type RunningFolder, startFolder } from "../support/running-folder.ts";
import { socketCall } from "../support/socket-client.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";

const page = readFileSync(join(repository, "docs/clients/http.md"), "utf8");
const textsOf = (wanted: string): string[] =>
  blocksOf(page).flatMap(({ language, text }) => (language === wanted ? [text] : []));

/** What the page says of the calls with a lease. */
const calls = [
  ...page.matchAll(/LEASE\/(?<verb>\w+)` \|[^|]*\| (?<body>[^|]*) \| `(?<state>\w+)`/g),
].map(({ groups }) => groups ?? {});

const server = "http.createServer((_, it) => it.end()).listen(process.env.PORT, '127.0.0.1')";
const helloHash = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";

async function startPage(): Promise<RunningFolder> {
  const port = await reservePort();
  const pushPort = await reservePort();
  const [worker = "", batchLoop = "", webWorker = ""] = textsOf("python");
  const [pulled = "", pushed = ""] = textsOf("yaml");
  const schema = { configMapRef: { name: "digests", key: "digests.binpb" } };
  const demand = demandManifest((it) => {
    it.metadata.name = "digests";
    it.spec.contract = { request: "digests.v1.Text", response: "digests.v1.Digest", schema };
  });
  const idle = { command: ["sleep", "1000"] };
  const folder = writeFolder(temporaryFolder(), {
    demand,
    proto: textsOf("proto")[0] ?? "",
    apps: [
      { name: "web", labels: { app: "web" }, port, command: ["node", "-e", server] },
      { name: "by-hand", labels: { app: "worker" }, ...idle },
      { name: "worker", labels: { app: "worker" }, command: ["python3", "worker.py"] },
      { name: "batcher", labels: { app: "batcher" }, command: ["python3", "batcher.py"] },
      {
        name: "web-worker",
        labels: { app: "web-worker" },
        port: pushPort,
        command: ["python3", "web_worker.py"],
      },
    ],
    files: {
      "capability.yaml": pulled,
      "pushed.yaml": pushed.replace("8080", String(pushPort)),
      "batched.yaml": `${pulled
        .replace("name: digests }", "name: batched }")
        .replace("app: worker", "app: batcher")
        .trimEnd()}\n  concurrency: 50\n`,
      "worker.py": worker,
      "batcher.py":
        worker.slice(0, worker.indexOf("while True:")) + batchLoop.replace("digests", "batched"),
      "web_worker.py": webWorker,
    },
  });
  installPacked(folder);
  return startFolder(folder, port);
}

/** Calls a program's sidecar. */
type Call = (program: string, path: string, body: string) => Promise<Json>;

function callsOf(running: RunningFolder): Call {
  const { programs } = running.status();
  return async (program, path, body) => {
    const socketPath = programs.find(({ name }) => name === program)?.sidecar.socketPath ?? "";
    const headers = { "content-type": "application/json", prefer: "wait=60" };
    const answer = await socketCall(socketPath, {
      method: "POST",
      path: `/v1/${path}`,
      headers,
      body,
    });
    return JSON.parse(answer.text);
  };
}

const addSome = (call: Call): Promise<Json[]> =>
  Promise.all(
    Array.from({ length: 8 }, () => call("web", "demands/digests/jobs", '{"text": "hello"}')),
  );

async function pullByHand(call: Call): Promise<Json> {
  let jobs: Json;
  const pulling = call("by-hand", "capabilities/digests/pull", "{}").then((answer) => {
    ({ jobs } = answer);
  });
  // The other workers take most of them.
  while (jobs === undefined) await Promise.race([pulling, addSome(call)]);
  return jobs;
}

test("all workers in the docs return results, and each call responds as documented", async () => {
  const running = await startPage();
  onTestFinished(() => running.remove());
  const call = callsOf(running);
  const workers = new Set<string>();
  for (let round = 0; workers.size < 3 && round < 20; round += 1) {
    for (const { worker, outcome } of await addSome(call)) {
      expect(outcome.result).toEqual({ sha256: helloHash, sizeBytes: "5" });
      workers.add(String(worker).replace(/-0\..*/, ""));
    }
  }
  expect(workers).toEqual(new Set(["worker", "batcher", "web-worker"]));

  const web = running.status().programs.find(({ name }) => name === "web");
  const own = { SPILLWAY_SOCKET: web?.sidecar.socketPath };
  expect(JSON.parse(await runIn(repository, String(textsOf("sh")[0]), own))).toMatchObject({
    id: expect.any(String),
    outcome: { result: { sha256: helloHash } },
  });

  const [shownPull = "", shownSettled = ""] = textsOf("json");
  expect(calls.map(({ verb }) => verb)).toHaveLength(5);
  for (const { verb, body = "", state } of calls) {
    const jobs = await pullByHand(call);
    const [shown] = JSON.parse(shownPull).jobs;
    // The job that failed here may come back.
    const attempt = expect.toBeOneOf([shown.attempt, shown.attempt + 1]);
    const ids = { id: expect.any(String), lease: expect.any(String) };
    expect(jobs).toEqual([{ ...shown, ...ids, attempt, createdAt: expect.any(String) }]);
    const message = /`(\{.*?\})`/.exec(body)?.[1] ?? "{}";
    const answer = await call("by-hand", `leases/${jobs[0].lease}/${verb}`, message);
    expect(answer, verb).toEqual({ ...JSON.parse(shownSettled), state });
    if (state === "running") await call("by-hand", `leases/${jobs[0].lease}/release`, "{}");
  }

  // A repeated call gets the same response, and a different one comes too late.
  const [{ lease }] = await pullByHand(call);
  const settle = async (entry: object): Promise<Json> => {
    const body = JSON.stringify({ settle: [{ lease, ...entry }] });
    return (await call("by-hand", "leases/settle", body)).settled[0];
  };
  expect(await settle({ complete: {} })).toEqual(JSON.parse(shownSettled));
  expect(await settle({ complete: {} })).toEqual(JSON.parse(shownSettled));
  expect(await settle({ fail: {} })).toMatchObject({ problem: { code: "STALE_LEASE" } });
});
