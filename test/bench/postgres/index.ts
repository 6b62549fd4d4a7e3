/**
 * Question: does a backlog of ten million rows slow a queue in PostgreSQL down? ../workloads
 * compares it with its rivals.
 * Method: one server with its default settings, so that commits are flushed. Jobs have 128 bytes,
 * and one worker process has 64 slots. Spillway runs with the SDK, two sidecars for the Demand and
 * one for the worker. `idle` compares sidecars that have no such Demand with those of the last
 * commit without this feature.
 * Not measured: a database on another machine, or several workers.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../support/eventually.ts";
import { capabilityManifest, demandManifest, type Json } from "../../support/manifests.ts";
import { PostgresNodes } from "../../integration/postgres/postgres-nodes.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { buildRevision } from "../../support/releases.ts";
import { repository } from "../../support/running-folder.ts";
import { askChild, nextMessage } from "../children.ts";
import { benchOf } from "../parts.ts";
import { type BenchRatio, ratio } from "../report.ts";
import type { Figures } from "../sessions/part.ts";
import { startSidecars } from "../sidecars.ts";
import type { Seen } from "./worker.ts";

const plans = {
  small: { rounds: 1, rows: 10_000, backlog: 300_000, dead: 20_000, roundMs: 500, restMs: 0 },
  real: { rounds: 3, rows: 100_000, backlog: 1e7, dead: 1e6, roundMs: 4_000, restMs: 30_000 },
};
type Plan = (typeof plans)["real"];

const baseline = "df885015";
const slots = 64;

export const runBench = benchOf<Plan>({ backlog, idle }, plans);

/** A server, with Spillway's sidecars on its database `spillway`. */
async function start(stack: AsyncDisposableStack) {
  const server = await PostgresServer.start({});
  stack.defer(() => server.remove());
  const uri = server.uriOf(await server.createDatabase("spillway"));
  const nodes = await PostgresNodes.start({
    nodes: { a: uri, b: uri, worker: undefined },
    demands: { work: {} },
    concurrency: slots,
  });
  stack.defer(() => nodes.remove());
  await nodes.primaryOf("work");
  return { server, nodes, pool: server.poolOf("spillway") };
}

type Rig = Awaited<ReturnType<typeof start>>;

/** Inserts the rows that `spillway.add` would write. That would take minutes for ten million. */
async function fill({ pool }: Rig, count: number): Promise<void> {
  await pool.query(
    `insert into spillway.jobs
      (row_id, demand, secret, state, priority, tenant, ready_at, recorded_at, request)
    select nextval('spillway.row_ids'), (select id from spillway.demands), int8send(n), 'ready', 4,
      'large', clock_timestamp(), clock_timestamp(), convert_to($1, 'UTF8')
    from generate_series(1, $2::bigint) n`,
    [JSON.stringify({ text: "x".repeat(116) }), count],
  );
}

async function startWorker(socketPath: string): Promise<ChildProcess & Disposable> {
  const args = [join(import.meta.dirname, "worker.ts"), socketPath];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
  await nextMessage(child, "a worker");
  return child;
}

const ask = (worker: ChildProcess): Promise<Seen> => askChild(worker, {}, "a worker");

/** Waits for a count, or for at most some time. @returns the count. */
async function workUntil(worker: ChildProcess, count: number, forMs: number): Promise<number> {
  for (const endMs = Date.now() + forMs; ; await delay(50)) {
    const { count: now } = await ask(worker);
    if (now >= count || Date.now() >= endMs) return now;
  }
}

/** Measures the next `jobs`, for at most some time. */
async function measure(
  { server }: Rig,
  worker: ChildProcess,
  run: { readonly jobs: number; readonly forMs: number },
) {
  const { count: from } = await ask(worker);
  const startMs = performance.now();
  const databaseMs = server.cpuMs();
  const count = await workUntil(worker, from + run.jobs, run.forMs);
  const databaseUs = ((server.cpuMs() - databaseMs) * 1_000) / (count - from);
  return {
    perSecond: ((count - from) * 1_000) / (performance.now() - startMs),
    databaseUs,
  };
}

async function backlog(plan: Plan, figures: Figures, progress: (line: string) => void) {
  await using stack = new AsyncDisposableStack();
  const rig = await start(stack);
  const { nodes, pool } = rig;
  const run = async (name: string, rows: number) => {
    progress(name);
    if (rows > 0) await fill(rig, rows);
    // The fill must not be written out during the run.
    await pool.query("vacuum analyze");
    await pool.query("checkpoint");
    using worker = await startWorker(nodes.socketOf("worker"));
    await workUntil(worker, plan.rows / 10, 60_000);
    const measured = await measure(rig, worker, { jobs: 0.85 * plan.rows, forMs: 60_000 });
    figures.add(name, "spillway", "jobs/s", measured.perSecond);
    figures.add(`${name}, CPU in the database`, "spillway", "µs/job", measured.databaseUs);
    return measured;
  };
  const total = plan.backlog.toLocaleString("en");
  const alone = [await run("warm-up", plan.rows), await run("a short backlog", plan.rows)][1];
  const first = await run(`the first of ${total} rows`, plan.backlog);

  const snapshot = await pool.connect();
  await snapshot.query("begin isolation level repeatable read; select 1");
  await pool.query(
    `delete from spillway.jobs where row_id in (
      select row_id from spillway.jobs where state = 'ready' order by row_id offset 5000 limit $1)`,
    [plan.dead],
  );
  const pinned = await run(`${plan.dead.toLocaleString("en")} dead rows under a snapshot`, 0);
  snapshot.release(true);
  await pool.query("vacuum spillway.jobs");
  const status = readFileSync(`/proc/${nodes.pidOf(await nodes.primaryOf("work"))}/status`, "utf8");
  const peakMiB = Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1]) / 1_024;
  return [
    ratio(`the primary's peak memory with ${total} rows, MiB`, peakMiB, "<= 250"),
    ratio("their first ÷ a short backlog", first.perSecond / (alone?.perSecond ?? NaN), ">= 0.8"),
    ratio(
      "CPU in the database with dead rows ÷ without",
      pinned.databaseUs / first.databaseUs,
      "<= 2",
    ),
    ...(await besideBacklog(rig, plan, figures)),
  ];
}

async function besideBacklog({ nodes, pool }: Rig, plan: Plan, figures: Figures) {
  using worker = await startWorker(nodes.socketOf("worker"));
  await workUntil(worker, plan.rows / 10, 60_000);
  const small = "commit to start of a small tenant";
  for (let round = 0; round < 10 * plan.rounds; round++) {
    await delay(100 + ((round * 37) % 100));
    await pool.query(`select spillway.add('work', '{"isMarked": true}', tenant => 'small')`);
    const committedAtMs = Date.now();
    const startedAtMs = await eventually(async () => (await ask(worker)).markedAtMs[0]);
    figures.add(small, "spillway", "ms", startedAtMs - committedAtMs);
  }
  const ratios: BenchRatio[] = [ratio(`${small}, ms`, figures.median(small, "spillway"), "<= 200")];
  const stops = [
    ["work resumes after a kill of the primary", "SIGKILL", "<= 8"],
    ["work resumes in a rollout", "SIGTERM", "<= 2"],
  ] as const;
  for (const [name, signal, goal] of stops) {
    for (let round = 0; round < plan.rounds; round++) {
      const primary = await nodes.primaryOf("work");
      await ask(worker);
      await nodes.stop(primary, signal);
      let { count, longestGapMs } = await ask(worker);
      for (const from = count; count < from + 20 * slots; await delay(50)) {
        const seen = await ask(worker);
        count = seen.count;
        longestGapMs = Math.max(longestGapMs, seen.longestGapMs);
        if (longestGapMs > 60_000) throw new Error("the work has not resumed");
      }
      figures.add(name, "spillway", "s", longestGapMs / 1_000);
      await nodes.run(primary);
      await delay(plan.roundMs / 2);
    }
    ratios.push(ratio(`${name}, s`, figures.median(name, "spillway"), goal));
  }
  return ratios;
}

async function idle({ restMs }: Plan, figures: Figures) {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), "sw-bench-"))).path;
  const inJson = ({ spec }: Json): void => void (spec.contract = { json: "idle" });
  const plan = {
    programs: ["web", "worker"],
    manifests: [demandManifest(inJson), capabilityManifest(inJson)],
  };
  const checkouts = { before: buildRevision(baseline, folder), spillway: repository };
  const running = [];
  for (const [system, checkout] of [1, 2, 3].flatMap(() => Object.entries(checkouts))) {
    const quiet = (file: string, args: readonly string[]) => spawn(file, args, { stdio: "ignore" });
    const sidecars = await startSidecars(quiet, { ...plan, checkout });
    stack.defer(() => sidecars.close());
    running.push({ system, pids: sidecars.pids });
  }
  await delay(restMs);
  const name = "an idle sidecar without such a Demand";
  for (const { system, pids } of running) {
    const statuses = pids.map((pid) => readFileSync(`/proc/${pid}/status`, "utf8"));
    const kibibytes = statuses.map((it) => Number(/^RssAnon:\s+(\d+)/m.exec(it)?.[1]));
    figures.add(name, system, "MiB", kibibytes.reduce((a, b) => a + b) / pids.length / 1_024);
  }
  const share = figures.median(name, "spillway") / figures.median(name, "before");
  return [ratio(`${name}: memory ÷ before`, share, "<= 1.03")];
}
