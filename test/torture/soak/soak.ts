/**
 * Looks for faults that come with time. Two producers, two workers and three relief processes run
 * under `spillway up`, on a build whose counters begin just below 2^32 (edits.ts). One producer,
 * one worker and that worker's sidecar are restarted again and again. Early in the run, primaries
 * and PostgreSQL are killed too, and all of `up` stops and starts once. Nothing else may end. The
 * processes that last through the second half are sampled. The database is the last release's.
 * checker.ts and tenant-checker.ts check the samples, the journal and the tables.
 */
import { appendFileSync, mkdtempDisposableSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { baseRevision, buildRevision } from "../../support/releases.ts";
import { socketCall } from "../../support/socket-client.ts";
import { Application } from "./application.ts";
import { firstCount, soakBreaks } from "./edits.ts";
import { pidsOf, recordOf, recoveredPrimaries, restart } from "./processes.ts";
import { writeEarlierProject, writeProject } from "./project.ts";
import { SampledBuild } from "./sampled-build.ts";
import { grownTables, checkTenants, stayingTenants, summary } from "./tenant-checker.ts";
import { type Entry, checkActivities, checkGrowth, loggedErrors, missingJobs } from "./checker.ts";
import { stores, files, longPushes, newTask, type Task, tenantsAtOnce } from "./workload.ts";

export interface SoakOptions {
  readonly minutes: number;
  readonly hasBreaks: boolean;
  readonly print: (line: string) => void;
}

interface Run {
  readonly build: SampledBuild;
  readonly application: Application;
  readonly server: PostgresServer;
}

/** Each happens once in every tenth of a long run, so that what it leaks looks like growth. */
const restarts = [
  ["program restarted-producer-0", "SIGKILL"],
  ["program restarted-worker-0", "SIGKILL"],
  ["sidecar restarted-worker-0", "SIGTERM"],
  ["program restarted-producer-0", "SIGTERM"],
  ["sidecar restarted-worker-0", "SIGKILL"],
] as const;

/** In turn, the primary of each of these Demands is killed, and then PostgreSQL. */
const faults = ["replicated-tenants", "postgres-tenants", "PostgreSQL"] as const;

const database = "soak";

/** A short run is judged while caches still fill, so it finds only large leaks. */
function planOf(minutes: number) {
  return minutes < 15
    ? {
        rounds: 10,
        roundsPerRestart: 2,
        faults: { rounds: 3, perRound: 1 },
        allowed: { heapKiB: 512, buffersKiB: 512, descriptors: 5 },
      }
    : {
        rounds: 50,
        roundsPerRestart: 1,
        faults: { rounds: 18, perRound: 2 },
        allowed: { heapKiB: 128, buffersKiB: 128, descriptors: 0 },
      };
}

/** @returns what went wrong. */
export async function soak(options: SoakOptions): Promise<string[]> {
  const { minutes, hasBreaks, print } = options;
  await using stack = new AsyncDisposableStack();
  const build = stack.use(new SampledBuild(hasBreaks ? soakBreaks : []));
  print(`The samples and logs are in ${build.results}`);
  const server = stack.adopt(await PostgresServer.start(), (it) => it.remove());
  await server.poolOf().query(`create database ${database}`);
  const application = stack.use(new Application(build));
  const run = { build, application, server };
  if (!hasBreaks) await addInLastRelease(run);
  await migrate(server);
  await writeProject(build, server.uriOf(database));
  await startLoad(run);
  for (const store of Object.keys(stores)) {
    const addLong = () => addOverHttp(application, `${store}-pushed`, newTask("hang"));
    await Promise.all(Array.from({ length: longPushes }, addLong));
  }
  const linesWithCrashes = await sampleAndKill(run, options);
  const lateMs = Date.now() - (minutes * 60_000) / 3;
  writeFileSync(join(build.results, files.stop), "");
  const leftovers = await leftoversAfterBacklog(build, server);
  const entries = journalOf(build);
  const acknowledged = entries.filter((it) => it.type === "acknowledged");
  const failed = entries.filter((it) => it.type === "activity" && it.error !== undefined);
  print(`${acknowledged.length} jobs were acknowledged, and ${failed.length} calls have failed`);
  const ofTenants = entries.filter((it) => it.type === "tenant");
  const expected = { stores: Object.keys(stores), leastTenants: tenantsAtOnce(minutes) };
  return [
    ...leftovers,
    ...checkTenants(ofTenants, expected, print),
    ...checkGrowth(build.samples, planOf(minutes).allowed, print),
    ...checkActivities(entries, lateMs),
    ...loggedErrors(application.log, linesWithCrashes),
  ];
}

/** The last release adds jobs that nobody takes before the upgrade. It saves none in memory. */
async function addInLastRelease({ build, application, server }: Run): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), "sw-base-"));
  writeEarlierProject(build, server.uriOf(database));
  await application.start(buildRevision(baseRevision, folder.path));
  for (let count = 0; count < 20; count += 1) {
    for (const act of ["plain", "fail", "steps", "batch"] as const) {
      const id = await addOverHttp(application, "postgres", newTask(act));
      const entry: Entry = { type: "acknowledged", store: "postgres", id };
      appendFileSync(join(build.results, files.journal), `${JSON.stringify(entry)}\n`);
    }
  }
  await application.stop();
}

async function migrate(server: PostgresServer): Promise<void> {
  const pool = server.poolOf(database);
  await pool.query(schemaSql());
  await pool.query("select setval('spillway.row_ids', $1)", [firstCount]);
  // Receipts would keep their rows for ten minutes after the last tenant has gone.
  await pool.query(`create or replace function spillway.receipt_until(i spillway.jobs)
    returns timestamptz language sql stable
    return case when i.receipt is not null then i.added_at + interval '40 seconds' end`);
}

/** A program that has written to the journal has loaded the probe. */
async function startLoad({ build, application }: Run): Promise<void> {
  await application.start();
  const readyAtMs = Date.now();
  const isWorking = (app: string) =>
    journalOf(build).some(
      (it) => it.type === "activity" && it.name.startsWith(app) && it.atMs >= readyAtMs,
    );
  const options = { what: "the start of the load", intervalMs: 500, timeoutMs: 180_000 };
  await eventually(() => isWorking("producer") && isWorking("worker"), options);
}

/** @returns the id of the task. */
async function addOverHttp(application: Application, demand: string, task: Task): Promise<string> {
  const call = {
    method: "POST",
    path: `/v1/demands/${demand}/jobs`,
    headers: { "content-type": "application/json", "idempotency-key": task.id },
    body: JSON.stringify(task),
  };
  const isAdded = async () => (await socketCall(application.producerSocket, call)).status < 300;
  await eventually(isAdded, { what: `an add to ${demand}`, intervalMs: 1_000 });
  return task.id;
}

/** @returns the length of the log when the queues had recovered from the last of `faults`. */
async function sampleAndKill(run: Run, { minutes, print }: SoakOptions): Promise<number> {
  const { build, application, server } = run;
  const plan = planOf(minutes);
  const tenantsPid = application.startTenants(minutes);
  await eventually(() => journalOf(build).some(({ type }) => type === "tenant"));
  const sampledNow = () => {
    const pids = pidsOf(build).set("program tenants", tenantsPid);
    for (const [name] of restarts) pids.delete(name);
    return pids;
  };
  let sampled = sampledNow();
  let linesWithCrashes = 0;
  let faultCount = 0;
  for (let round = 0; round < plan.rounds; round += 1) {
    const roundEnded = delay((minutes * 60_000) / plan.rounds);
    await scrapeMetrics(build);
    // One process at a time pauses for its collection.
    for (const [name, pid] of sampled) await build.sample(name, pid);
    if (round === plan.rounds / 5) {
      await application.stop();
      await startLoad(run);
      sampled = sampledNow();
      print("up has stopped and started");
    }
    while (faultCount < Math.min(round + 1, plan.faults.rounds) * plan.faults.perRound) {
      const startMs = Date.now();
      const fault = faults[faultCount++ % faults.length] ?? faults[0];
      const victim = await inflict(build, server, fault);
      await recoveredPrimaries(build);
      print(`${fault}: ${victim} was killed, and all recovered in ${Date.now() - startMs} ms`);
      if (sampled.has(victim)) sampled.set(victim, pidsOf(build).get(victim));
      linesWithCrashes = application.log.length;
    }
    if (round % plan.roundsPerRestart === 0) {
      const turn = (round / plan.roundsPerRestart) % restarts.length;
      const [name, signal] = restarts[turn] ?? restarts[0];
      const isPrimary = [...(await recoveredPrimaries(build)).values()].includes(name);
      if (isPrimary && round >= plan.rounds / 2) print(`${name} is a primary, and is spared`);
      else await restart(build, name, signal);
    }
    await roundEnded;
  }
  return linesWithCrashes;
}

/** @returns the name of what it has killed. */
async function inflict(
  build: SampledBuild,
  server: PostgresServer,
  fault: (typeof faults)[number],
): Promise<string> {
  const primary = (await recoveredPrimaries(build)).get(fault);
  if (primary !== undefined) {
    await restart(build, primary, "SIGKILL");
    return primary;
  }
  await server.crash();
  await delay(3_000);
  await server.resume();
  // The sidecars must first notice the crash, or they would seem to have recovered.
  await delay(3_000);
  return "the server";
}

/** Some series exist only once they are scraped. A sidecar that restarts does not respond. */
async function scrapeMetrics(build: SampledBuild): Promise<void> {
  const scrapes = recordOf(build).programs.map(async ({ sidecar: { admin } }) => {
    const signal = AbortSignal.timeout(10_000);
    await (await fetch(`http://127.0.0.1:${admin?.port}/metrics`, { signal })).text();
  });
  await Promise.allSettled(scrapes);
}

/**
 * Waits until all jobs have run, all tenants have gone, and their rows are deleted. It gives up
 * after 90 s without a change, which is twice as long as a lease or a row's receipt lasts.
 */
async function leftoversAfterBacklog(build: SampledBuild, server: PostgresServer) {
  let leftovers: string[] = [];
  for (let poll = 0, changedAt = 0; poll < 120 && poll - changedAt < 18; poll += 1) {
    await delay(5_000);
    const entries = journalOf(build);
    const staying = stayingTenants(entries.filter((it) => it.type === "tenant"));
    const found = [
      ...Object.keys(stores).flatMap((store) =>
        summary(`${store}: an acknowledged job was lost`, missingJobs(entries, store)),
      ),
      ...summary("a tenant could not leave", staying),
      ...grownTables(await rowsOf(server, "postgres-tenants")),
    ];
    if (found.length === 0) return found;
    if (found.join() !== leftovers.join()) changedAt = poll;
    leftovers = found;
  }
  return leftovers;
}

/** Counts the rows of a Demand in every table, so that a new table is covered too. */
async function rowsOf(server: PostgresServer, demand: string): Promise<Map<string, number>> {
  const pool = server.poolOf(database);
  const tables = await pool.query(`select table_name as name
    from information_schema.columns join information_schema.tables using (table_schema, table_name)
    where table_schema = 'spillway' and column_name = 'demand' and table_type = 'BASE TABLE'`);
  const counts = new Map<string, number>();
  for (const { name } of tables.rows) {
    const text = `select count(*)::int from spillway.${name}
      where demand = (select id from spillway.demands where name = $1)`;
    counts.set(name, (await pool.query(text, [demand])).rows[0].count);
  }
  if (counts.get("terms") !== 1) throw new Error(`the rows of ${demand} were not found`);
  return counts;
}

function journalOf(build: SampledBuild): Entry[] {
  const lines = readFileSync(join(build.results, files.journal), "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Entry);
}
