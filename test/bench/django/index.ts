/**
 * Question: how fast do Django's tasks drain from a queue in PostgreSQL, beside the database
 * backend django-tasks-db?
 * Method: one server with its default settings, so that commits are flushed. The systems take
 * turns, each with two new worker processes and the same backlog. A task counts once the database
 * has its result. The CPU time is that of the workers, the database and Spillway's two sidecars.
 * A process of django-tasks-db runs one task at a time, so the goals are for one slot. Django's
 * default makes it reconnect for each task, so one case has persistent connections. Its log of each
 * task is turned off, because Spillway's worker has none by default.
 * Not measured: enqueueing, the start of a worker, or a database on another machine.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../support/eventually.ts";
import { PostgresNodes } from "../../integration/postgres/postgres-nodes.ts";
import { PostgresServer, postgresPassword } from "../../support/postgres-server.ts";
import { pythonPath } from "../../support/python.ts";
import { cpuTimeUs } from "../cpu-time.ts";
import { benchOf } from "../parts.ts";
import { ratio } from "../report.ts";
import type { Figures } from "../sessions/part.ts";

const plans = {
  small: { rounds: 1, backlog: 5_000, warmMs: 0, roundMs: 1_000 },
  real: { rounds: 3, backlog: 20_000, warmMs: 8_000, roundMs: 2_000 },
};
type Plan = (typeof plans)["real"];

const cases = {
  "an empty task": {},
  "one query": { QUERY: "select 1" },
  "one query, persistent connections": { QUERY: "select 1", CONN_MAX_AGE: "600" },
};

const call = { args: ["x".repeat(100)], kwargs: {} };
const request = JSON.stringify({ task: "tasks.work", ...call, priority: 0, run_after: null });
const rivalTable = "django_tasks_database_dbtaskresult";

/** `fill` writes the rows that `enqueue` would, in a fraction of the time. */
const rival = {
  name: "django-tasks-db",
  backend: "django_tasks_db.DatabaseBackend",
  command: "db_worker --no-startup-delay --verbosity 0",
  sidecars: [] as string[],
  fill: `insert into ${rivalTable} select copy.* from
    (select gen_random_uuid() id, clock_timestamp() enqueued_at from generate_series(1, $1)) own,
    jsonb_populate_record(null::${rivalTable}, (select row from sample) || to_jsonb(own)) copy`,
  count: `select count(*) filter (where status = 'READY')::int ready,
    count(*) filter (where status = 'SUCCESSFUL')::int done from ${rivalTable}`,
};
type System = typeof rival;

const spillway = (name: string, slots: number): System => ({
  name,
  backend: "spillway.django.Backend",
  command: `spillway_worker --concurrency ${slots}`,
  sidecars: ["web", "worker"],
  fill: `select count(spillway.add('default', '${request}', kind => 'tasks.work'))
    from generate_series(1, $1)`,
  count: `select count(*) filter (where state = 'ready')::int ready,
    count(*) filter (where state = 'done')::int done from spillway.jobs`,
});
const oneSlot = spillway("spillway, 1 slot in each process", 1);
const eightSlots = spillway("spillway, 8 slots in each process", 8);

export const runBench = benchOf<Plan>({ drain }, plans);

async function drain(plan: Plan, figures: Figures, progress: (line: string) => void) {
  await using stack = new AsyncDisposableStack();
  const rig = await start(stack);
  // Only the sidecars have a compiler that must warm up.
  if (plan.warmMs > 0) await measure(rig, oneSlot, {}, { ...plan, roundMs: plan.warmMs });
  const systems = [rival, oneSlot, eightSlots];
  for (let round = 0; round < plan.rounds; round++) {
    for (const [name, env] of Object.entries(cases)) {
      progress(`round ${round + 1}: ${name}`);
      for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
        const { perSecond, cpuUs, shares, hasRunDry } = await measure(rig, system, env, plan);
        progress(`  ${system.name}, µs/task: ${shares}`);
        if (hasRunDry) throw new Error("the backlog is too short for this machine: raise it");
        figures.add(name, system.name, "tasks/s", perSecond);
        figures.add(`${name}, CPU`, system.name, "µs/task", cpuUs);
      }
    }
  }
  return Object.keys(cases).map((name) => {
    const value = figures.median(name, oneSlot.name) / figures.median(name, rival.name);
    return ratio(`${name}: 1 slot ÷ ${rival.name}`, value, ">= 2");
  });
}

async function start(stack: AsyncDisposableStack) {
  const python = pythonPath();
  const server = stack.adopt(await PostgresServer.start({}), (it) => it.remove());
  const nodes = await PostgresNodes.start({
    nodes: { web: server.uriOf(await server.createDatabase("shop")), worker: undefined },
    demands: { default: {} },
    concurrency: 16,
  });
  stack.defer(() => nodes.remove());
  await nodes.primaryOf("default");
  const manage = (system: System, args: readonly string[], env = {}) =>
    spawn(python, ["-m", "django", ...args], {
      cwd: import.meta.dirname,
      stdio: ["ignore", "pipe", "inherit"],
      env: {
        ...process.env,
        DJANGO_SETTINGS_MODULE: "settings",
        BACKEND: system.backend,
        SPILLWAY_SOCKET: nodes.socketOf("worker"),
        PGHOST: "127.0.0.1",
        PGPORT: String(server.port),
        PGUSER: "postgres",
        PGPASSWORD: postgresPassword,
        ...env,
      },
    });
  const enqueue = `import tasks; tasks.work.enqueue(*${JSON.stringify(call.args)})`;
  for (const args of [["migrate"], ["shell", "-c", enqueue]]) {
    const [code] = await once(manage(rival, args), "exit");
    if (code !== 0) throw new Error(`Django's command ${args[0]} has failed`);
  }
  const pool = server.poolOf("shop");
  await pool.query(`create table sample as select to_jsonb(it) as row from ${rivalTable} it`);
  return { server, nodes, pool, manage };
}

type Rig = Awaited<ReturnType<typeof start>>;

async function measure(rig: Rig, system: System, env: object, plan: Plan) {
  const { server, nodes, pool } = rig;
  const count = async () => (await pool.query(system.count)).rows[0];
  await pool.query(system.fill, [plan.backlog - (await count()).ready]);
  await pool.query(`vacuum analyze spillway.jobs, ${rivalTable}`);
  await using stack = new AsyncDisposableStack();
  const workers = [1, 2].map(() => rig.manage(system, system.command.split(" "), env));
  const exits = Promise.all(workers.map((it) => once(it, "exit")));
  stack.defer(async () => {
    for (const worker of workers) worker.kill();
    await exits;
  });
  const haveBegun = () => workers.every((it) => it.stdout.readableLength > 0);
  await eventually(haveBegun, { what: "the first task of each worker" });
  await delay(plan.roundMs / 10);
  const sample = async () => ({
    atMs: performance.now(),
    workers: cpuTimeUs(workers.map((it) => it.pid ?? 0)),
    sidecars: cpuTimeUs(system.sidecars.map((it) => nodes.pidOf(it))),
    database: server.cpuMs() * 1_000,
    ...(await count()),
  });
  const before = await sample();
  await delay(plan.roundMs);
  const after = await sample();
  const done = after.done - before.done;
  if (done === 0) throw new Error(`${system.name} has finished no task`);
  const roles = ["workers", "sidecars", "database"];
  const byRole = roles.map((role) => ({ role, us: (after[role] - before[role]) / done }));
  return {
    perSecond: (done * 1_000) / (after.atMs - before.atMs),
    cpuUs: byRole.reduce((sum, it) => sum + it.us, 0),
    shares: byRole.map(({ role, us }) => `${role} ${Math.round(us)}`).join(", "),
    hasRunDry: after.ready === 0,
  };
}
