/**
 * Faults of a queue in PostgreSQL, on real sidecars and real servers. Each begins once all 20
 * Demands have resumed after the one before. The SQL table `orders` says which transactions have
 * committed.
 */
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../support/eventually.ts";
import { PostgresNodes } from "../integration/postgres/postgres-nodes.ts";
import { postgresPassword } from "../support/postgres-server.ts";
import * as history from "../support/queue-history.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import type { TcpProxy } from "../support/tcp-proxy.ts";
import { TorturedDatabase } from "./postgres-database.ts";
import { brokenKeys } from "./postgres-keys.ts";
import { demand, Load } from "./postgres-load.ts";
import { neighbours } from "./postgres-neighbours.ts";

const workers = ["worker-1", "worker-2"];
const slots = 4;
const maxRunning = 5;
const leaseMs = 8_000;

/** By then another pod has the term. */
const beyondTermMs = 7_500;

/** This long after the end of a fault, each Demand must have started a job that was added since. */
const maxStandstillMs = 15_000;

const spec = {
  desiredProviders: 2,
  maxRunning: { demand: maxRunning },
  lease: { duration: `${leaseMs}ms` },
  retry: { maxAttempts: 100, backoff: { max: "2s" } },
};

interface Victims {
  readonly nodes: PostgresNodes;
  readonly database: TorturedDatabase;
  readonly primary: string;
  /** Between the primary and the database. */
  readonly proxy: TcpProxy | undefined;
  /** The same for each pod. */
  readonly proxies: Readonly<Record<string, TcpProxy>>;
  /** Waits until some more jobs are done. */
  readonly progress: () => Promise<void>;
}

async function restart(nodes: PostgresNodes, names: string[], signal?: NodeJS.Signals) {
  await Promise.all(names.map((name) => nodes.stop(name, signal)));
  await Promise.all(names.map((name) => nodes.run(name)));
}

const faults: Readonly<Record<string, (victims: Victims) => Promise<void>>> = {
  async "the primary is killed"({ nodes, primary, progress }) {
    await nodes.stop(primary);
    await progress();
    await nodes.run(primary);
  },
  async "the primary's statements arrive late"({ database, proxy, progress }) {
    // With a backlog, the write that is held up has grants.
    await database.server.poolOf("shop").query(
      `with added as (
        insert into orders select gen_random_uuid() from generate_series(1, 150) returning key)
      select spillway.add($1, jsonb_build_object('key', key)) from added`,
      [demand],
    );
    await progress();
    await progress();
    proxy?.freeze(["toTarget"]);
    await delay(beyondTermMs + 1_500);
    proxy?.thaw();
  },
  "the primary stops": ({ nodes, primary }) => restart(nodes, [primary], "SIGTERM"),
  async "the primary freezes"({ nodes, primary }) {
    nodes.signal(primary, "SIGSTOP");
    await delay(beyondTermMs);
    nodes.signal(primary, "SIGCONT");
  },
  async "the database pauses"({ proxies }) {
    for (const it of Object.values(proxies)) it.freeze();
    await delay(beyondTermMs);
    for (const it of Object.values(proxies)) it.thaw();
  },
  async "the database crashes"({ database: { server } }) {
    await server.crash();
    await server.resume();
  },
  "all sidecars are killed": ({ nodes }) => restart(nodes, [...nodes.producers, ...workers]),
  "a synchronous replica is promoted": ({ database, progress }) => database.failOver(progress),
  async "the database is away for longer than a lease"({ database: { server } }) {
    await server.crash();
    await delay(leaseMs + 1_000);
    await server.resume();
  },
};

export interface PostgresPlan {
  readonly faults: number;
  readonly seed: number;
  /** Without the fence, the torture must fail. */
  readonly hasFence: boolean;
  /** With this damage, each of the three promises of unique keys must be reported as broken. */
  readonly hasBrokenKeys: boolean;
  /** One term is locked after a fault. Its Demand, and no other, must be reported as standing. */
  readonly hasLockedTerm: boolean;
  readonly print: (line: string) => void;
}

/** @returns whether every promise was kept. */
export async function torturePostgres(plan: PostgresPlan): Promise<boolean> {
  const database = await TorturedDatabase.start(plan.hasFence);
  if (plan.hasBrokenKeys) await database.server.poolOf("shop").query(brokenKeys);
  const ways = { a: await database.open("direct"), b: await database.open("PgBouncer") };
  const uris = { a: ways.a.uri, b: ways.b.uri, "worker-1": undefined, "worker-2": undefined };
  const demands = Object.fromEntries([demand, ...neighbours].map((it) => [it, spec]));
  const nodes = await PostgresNodes.start({ nodes: uris, demands, concurrency: slots });
  const load = new Load(nodes, new SeededRandom(plan.seed));
  const wrong: string[] = [];
  try {
    for (const it of Object.keys(demands)) await nodes.primaryOf(it);
    load.runNeighbours(() => database.server.poolOf("shop"), workers);
    for (const way of ["direct", "PgBouncer"] as const)
      load.addInSql((await database.open(way)).uri);
    for (const name of nodes.producers) load.addAt(name);
    for (let slot = 0; slot < 2 * slots; slot++) void load.workAt(workers[slot % 2] ?? "");
    await inflict(plan, { nodes, database, load, proxies: { a: ways.a.proxy, b: ways.b.proxy } });
    await load.stopAdding();
    await drain(database, plan.print);
  } catch (error) {
    wrong.push(String(error));
  }
  await load.stopAdding();
  load.stopWorking();
  wrong.push(...(await load.keyed.violations(database.server.poolOf("shop"))));
  const { rows } = await database.server.poolOf("shop").query("select key from orders");
  const notDone = await database.server.poolOf("shop").query(
    `select spillway.job_id(d.name, i.row_id, secret) as id, state
      from spillway.jobs i join spillway.demands d on d.id = i.demand
      where state not in ('done', 'merged') and code is distinct from 'SUPERSEDED'`,
  );
  for (const { id, state } of notDone.rows) {
    const stored = load.doneAtMs.has(id) ? ", although its result was stored" : "";
    wrong.push(`the job ${id} is ${state}${stored}`);
  }
  await nodes.remove();
  await database.remove();
  wrong.push(...violationsOf(load, new Set(rows.map(({ key }) => key)), nodes.log));
  for (const it of wrong.slice(0, 20)) plan.print(`wrong: ${it}`);
  const logFile = join(tmpdir(), `spillway-postgres-${process.pid}.log`);
  if (wrong.length > 0) writeFileSync(logFile, nodes.log);
  if (wrong.length > 0) plan.print(`The sidecars' log is ${logFile}`);
  const acknowledged = load.adds.filter(({ id }) => id !== undefined).length;
  plan.print(
    `${plan.faults} faults, ${acknowledged} adds acknowledged, ${load.rolledBack.size} rolled back, ` +
      `${load.leases.length} attempts, ${load.keyed.adds.length} adds with unique keys and ` +
      `${load.keyed.runs.length} attempts of theirs, ${wrong.length} wrong`,
  );
  return wrong.length === 0;
}

async function inflict(
  plan: PostgresPlan,
  parts: Pick<Victims, "nodes" | "database" | "proxies"> & { load: Load },
): Promise<void> {
  const { nodes, database, load, proxies } = parts;
  const progress = async (): Promise<void> => {
    const goal = load.doneAtMs.size + 15;
    await eventually(() => load.doneAtMs.size >= goal, { what: "progress" });
  };
  const all = Object.entries(faults);
  await progress();
  for (let number = 0; number < plan.faults; number++) {
    const [name, fault] = all[number % all.length] ?? [];
    const primary = await nodes.primaryOf(demand);
    const startMs = Date.now();
    await fault?.({ ...parts, primary, proxy: proxies[primary], progress });
    const unlock = plan.hasLockedTerm ? await database.lockTerm("documents-0") : undefined;
    const standstillMs = await resumption(load).finally(unlock);
    await progress();
    const way = primary === "b" ? "through PgBouncer" : "direct";
    const times = `${Date.now() - startMs} ms, all resumed ${standstillMs} ms after its end`;
    plan.print(`${number + 1}: ${name} (${way}), ${times}`);
  }
}

/** A busy machine leaves a backlog, which may take long. It must shrink until it is gone. */
async function drain({ server }: TorturedDatabase, print: PostgresPlan["print"]): Promise<void> {
  const text = "select count(*)::int from spillway.jobs where state < 'done'";
  const openRows = async (): Promise<number> =>
    (await server.poolOf("shop").query(text)).rows[0].count;
  print(`${await openRows()} rows are open after the last add`);
  for (let rows = await openRows(); rows > 0; rows = await openRows()) {
    const what = `the end of one of ${rows} open rows`;
    await eventually(async () => (await openRows()) < rows, { what, intervalMs: 500 });
  }
}

/** Call it at the end of a fault. @returns how long the last Demand has stood still. */
async function resumption(load: Load): Promise<number> {
  const endMs = Date.now();
  while (load.standingSince(endMs).length > 0) {
    if (Date.now() - endMs > maxStandstillMs) {
      const names = load.standingSince(endMs).join(", ");
      throw new Error(`${names} stood still for ${maxStandstillMs} ms after a fault had ended`);
    }
    await delay(50);
  }
  return Date.now() - endMs;
}

function violationsOf(load: Load, committed: ReadonlySet<string>, log: string): string[] {
  const seen = history.historyOf([...load.adds, ...load.leases]);
  const worked = new Set(seen.leases.flatMap(({ key, isWorked }) => (isWorked ? key : [])));
  const ofSql = new Set(seen.adds.flatMap(({ key, pod }) => (pod === "SQL" ? key : [])));
  const phantoms = seen.leases.filter(({ key }) => ofSql.has(key) && !committed.has(key));
  const late = seen.leases.filter((it) => it.fromMs > (load.doneAtMs.get(it.id) ?? Infinity));
  const isBug = (line: string) =>
    /"level":"(error|fatal)"/.test(line) && !/database cannot be used|node is alone/.test(line);
  return [
    ...[...committed]
      .filter((key) => !worked.has(key))
      .map((key) => `${key} was committed, and never done`),
    ...phantoms.map(({ key }) => `${key} ran, although its transaction did not commit`),
    ...late.map(({ key }) => `${key} ran again after its result was stored`),
    ...history.lostJobs(seen),
    ...history.keysWithTwoJobIds(seen),
    ...history.jobsOutOfOrder(seen),
    ...history.overlappingLeases(seen, maxRunning),
    ...log.split("\n").filter(isBug),
    ...(log.includes(postgresPassword) ? ["a sidecar has logged the password"] : []),
  ];
}
