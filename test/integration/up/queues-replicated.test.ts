/**
 * A replicated queue on real processes. The tests share one `spillway up`, and each
 * begins when the queue is redundant.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import { GrpcCall, grpcClient, produce } from "../streams/grpc-client.ts";
import { demandManifest, type Json } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

const program = `import { createServer } from "node:http";
createServer((request, response) => {
  request.resume();
  response.end("fine");
}).listen(Number(process.env.PORT ?? 0), "127.0.0.1");
`;

const demandPath = "/v1/demands/thumbnails";

interface Sidecar {
  readonly pid: number;
  readonly socketPath: string;
}

let running: RunningFolder;
let primary: Sidecar;
let backup: Sidecar;
let forwarder: Sidecar;
let worker: Sidecar;

async function call({ socketPath }: Sidecar, path: string, body?: Json, more = {}): Promise<Json> {
  const headers = { "content-type": "application/json", ...more };
  const post = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
  return JSON.parse((await socketCall(socketPath, { path, ...post })).text);
}

async function add(sidecar: Sidecar, headers = {}): Promise<string> {
  const added = await call(sidecar, `${demandPath}/jobs`, {}, headers);
  expect(added).toHaveProperty("id");
  return String(added.id);
}

async function pull(wait = "20s"): Promise<Json[]> {
  return (await call(worker, "/v1/capabilities/thumbnailer/pull", { wait, max: 1 })).jobs;
}

/** Completes the next job. @returns its id. */
async function work(job?: Json): Promise<string> {
  const { lease, id } = job ?? (await pull())[0];
  expect(await call(worker, `/v1/leases/${lease}/complete`, {})).toMatchObject({ state: "done" });
  return String(id);
}

/** Signals a sidecar, and waits until `up` has started it again. */
async function restart(sidecar: Sidecar, signal: NodeJS.Signals): Promise<void> {
  process.kill(sidecar.pid, signal);
  await eventually(() => {
    expect(() => process.kill(sidecar.pid, 0)).toThrow("ESRCH");
    return true;
  });
  await eventually(() => call(sidecar, demandPath), { intervalMs: 100, what: "the restart" });
}

beforeAll(async () => {
  const port = await reservePort();
  const command = ["node", "program.mjs"];
  const folder = writeFolder(mkdtempSync(join(tmpdir(), "replicated-")), {
    demand: demandManifest((it) => {
      it.spec.lease = { duration: "2m" };
    }),
    apps: [
      { name: "web", labels: { app: "web" }, command, port, replicas: 3 },
      { name: "worker", labels: { app: "worker" }, command },
    ],
    files: { "program.mjs": program },
  });
  running = await startFolder(folder, port);
});

afterAll(() => running.remove(), 60_000);

beforeEach(async () => {
  const sidecarsOf = (programs: Json[], name: string): Sidecar[] =>
    programs.filter((it) => it.name === name).map(({ sidecar }) => sidecar);
  const findRoles = async () => {
    const programs = [...running.status().programs];
    const webs = sidecarsOf(programs, "web");
    const views = await Promise.all(webs.map((it) => call(it, demandPath)));
    expect(views).toMatchObject(webs.map(() => ({ replication: { isRedundant: true } })));
    const at = (role: string) => webs[views.findIndex((it) => it.replication.role === role)];
    const found = [at("primary"), at("backup"), at("forwarder"), ...sidecarsOf(programs, "worker")];
    expect(found).not.toContain(undefined);
    return found as [Sidecar, Sidecar, Sidecar, Sidecar];
  };
  [primary, backup, forwarder, worker] = await eventually(findRoles, { what: "a redundant queue" });
});

test("an idempotency key gives one job id at every replica, and after the primary's crash", async () => {
  const key = { "idempotency-key": "pay-1" };
  const id = await add(primary, key);
  expect([await add(backup, key), await add(forwarder, key)]).toEqual([id, id]);
  expect(running.status().demands).toMatchObject([{ counts: { ready: 1 } }]);
  await restart(primary, "SIGKILL");
  expect(await add(primary, key)).toBe(id);
  const waiting = call(primary, `/v1/jobs/${id}?wait=30s`);
  expect(await work()).toBe(id);
  expect(await waiting).toMatchObject({ state: "done" });
});

test("an ordering key keeps its order, and its running job, when the primary stops", async () => {
  const key = { "spillway-ordering-key": "account-7" };
  const ids = [await add(primary, key), await add(primary, key)];
  const [first] = await pull();
  await restart(primary, "SIGTERM");
  ids.push(await add(primary, key));
  expect(await pull("1s")).toEqual([]);
  expect([await work(first), await work(), await work()]).toEqual(ids);
});

test("repeated adds get their original ids after their sidecar, the backup, is killed", async () => {
  const open = (repeat: boolean) => {
    const value = { demand: "thumbnails", producerId: "program" };
    const stream = new GrpcCall(grpcClient(`unix:${backup.socketPath}`), produce);
    const adds = (repeat ? [2n, 3n] : [1n, 2n]).map((number) => ({ number, repeat }));
    const commands = adds.map((it) => ({ case: "add", value: it }) as const);
    return stream.send({ case: "open", value }, ...commands).read();
  };
  const before = (await open(false).take("added", 2)).map(({ id }) => id);
  await restart(backup, "SIGKILL");
  const stream = open(true);
  const after = (await stream.take("added", 2)).map(({ id }) => id);
  expect(after[0]).toBe(before[1]);
  const done = [await work(), await work(), await work()];
  expect(done).toEqual([...before, after[1]]);
  const outcomes = await stream.take("outcome", 2);
  expect(outcomes.map(({ id }) => id).sort()).toEqual(after.sort());
});

/** Each fault returns a function that resolves when the sidecar is running again. */
const faults = {
  SIGTERM(sidecar: Sidecar) {
    const restarted = restart(sidecar, "SIGTERM");
    return () => restarted;
  },
  SIGSTOP({ pid }: Sidecar) {
    process.kill(pid, "SIGSTOP");
    return async () => void process.kill(pid, "SIGCONT");
  },
};
const signals = ["SIGSTOP", "SIGTERM"] as const;

describe.each(["primary", "backup"])("the %s", (role) => {
  test.each(signals)(
    "gets %s, and no add fails or is lost",
    async (signal) => {
      const victim = role === "primary" ? primary : backup;
      const nodeId = (await call(forwarder, demandPath)).replication[role];
      const ids = [await add(victim)];
      const recover = faults[signal](victim);
      onTestFinished(recover);
      const isReplaced = async (): Promise<boolean> => {
        const { replication } = await call(forwarder, demandPath);
        return ![replication.primary, replication.backup].includes(nodeId);
      };
      while (ids.length < 2 || (ids.length < 200 && !(await isReplaced()))) {
        ids.push(await add(forwarder));
      }
      await recover();
      await eventually(() => call(victim, `/v1/jobs/${ids.at(-1)}`).then((it) => it.id));
      for (const id of ids) expect(await work()).toBe(id);
      // A forwarder has no counts until it has reached the primary again.
      const counts = await eventually(async () => (await call(victim, demandPath)).counts);
      expect(counts).toMatchObject({ ready: 0, running: 0 });
    },
    120_000,
  );
});

test("status shows the loss of primary and backup, and none of the earlier faults", async () => {
  expect(running.status().problemCodes).not.toContain("JOBS_LOST");
  // Frozen, neither can ask for a term between the two kills.
  for (const { pid } of [primary, backup]) process.kill(pid, "SIGSTOP");
  await Promise.all([restart(primary, "SIGKILL"), restart(backup, "SIGKILL")]);
  await eventually(() => running.status().problemCodes.includes("JOBS_LOST"));
});

test("Ctrl-C reports the unfinished jobs that are lost", async () => {
  await add(forwarder);
  expect(await running.end("SIGINT")).toBe(0);
  expect(running.output()).toMatch(/thumbnails \(\d+ unfinished/);
});
