/** Replaces the sidecars of producers and workers one at a time, under load. */
import { copyFileSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { get, StreamsFolder } from "../../torture/streams-folder.ts";
import { KeptKeys, keyedDemand } from "./kept-keys.ts";
import { ShopDatabase } from "./shop-database.ts";
import { addSleeper, checkSleeper } from "./sleeping-jobs.ts";

const stores = { replicated: "Memory", postgres: "Postgres" } as const;

type DemandName = keyof typeof stores;

interface RollOptions {
  /** How many of the sidecars are replaced. @default all */
  readonly count?: number;
  /** The Demands that get load. Each also has a sleeping job. */
  readonly demands: readonly DemandName[];
}

const expected = [
  // The release before cannot read hashed keys, so it knows only those of retained jobs.
  /^release 2 has forgotten ended-/,
  /\.sidecar ended \(exit code 0\)/,
  // These programs outlive their sidecar, which acknowledges no add while it stops.
  / was refused: DRAINING$/,
  // A busy machine makes a connection time out. `awaitHealth` notices if that lasts.
  /the database cannot be used .* (cannot be reached \(timeout\)|is slow)/,
  // A load that waits for a migration of its view fails once, and is repeated.
  /the database cannot be used .* SQLSTATE 42804/,
  // This is only a warning, although its reason has the word "error". A busy machine causes it.
  / warn .* code=TRANSPORT_LOST reason="Session closed with error code 2"/,
];

/**
 * The operator is that of this checkout, because it is always upgraded first. With a database it is
 * that of the first release, because a newer `spillway up` would migrate the schema at once. Each
 * release's SQL runs before its sidecars start, while an application adds jobs in its transactions.
 * @param releases built folders. Everything starts with the first, whose SDK the programs keep.
 * @returns a sentence for each broken rule of streams-check.ts, sleeping-jobs.ts and kept-keys.ts,
 *   and for each error in the log.
 */
export async function rollQueues(
  [first, ...later]: readonly [string, ...string[]],
  { count, demands }: RollOptions,
): Promise<string[]> {
  const program = join(first, "streams-program.ts");
  copyFileSync(join(import.meta.dirname, "../../torture/streams-program.ts"), program);
  // Node resolves the link when it starts, so a running sidecar keeps its release.
  const current = join(temporaryFolder(), "current");
  symlinkSync(first, current);
  const sidecarMain = join(current, "dist/sidecar/main.js");
  const database = demands.includes("postgres") ? await ShopDatabase.start(first) : undefined;
  const running = new StreamsFolder({
    stores: Object.fromEntries(demands.map((name) => [name, stores[name]])),
    upOf: first,
    ...(database && { postgresUri: database.sidecarsUri }),
    program,
    sidecarMain,
    pauseMs: 100,
    maxAttempts: 5,
    idleDemands: keyedDemand,
  });
  try {
    await running.awaitLoad();
    await awaitHealth(running, demands);
    const sleepers = await Promise.all(demands.map((name) => addSleeper(running, name)));
    const refused: string[] = [];
    const keys = new KeptKeys(running);
    for (const [index, release] of later.entries()) {
      await keys.add(index);
      refused.push(...((await database?.migrateUnderLoad(release)) ?? []));
      symlinkSync(release, `${current}.new`);
      renameSync(`${current}.new`, current);
      for (const nodeId of alternatingOrder(running).slice(0, count)) {
        await restartSidecar(running, nodeId);
        await awaitHealth(running, demands);
      }
      refused.push(...(await keys.forgotten(index + 1)));
    }
    const { wrong } = await running.check([]);
    for (const sleeper of sleepers) wrong.push(...(await checkSleeper(running, sleeper)));
    return [...refused, ...wrong].filter((line) => !expected.some((it) => it.test(line)));
  } catch (error) {
    const log = readFileSync(join(running.folder, "up.log"), "utf8").slice(-10_000);
    throw new Error(`${String(error)}. The log ends with:\n${log}`, { cause: error });
  } finally {
    await running.stop();
    rmSync(running.folder, { recursive: true });
  }
}

/** The first replica of each kind goes first, so that all kinds have both versions at once. */
function alternatingOrder(running: StreamsFolder): string[] {
  const replicas = running.replicas().toSorted((one, other) => one.replica - other.replica);
  return replicas.map(({ nodeId }) => nodeId);
}

async function restartSidecar(running: StreamsFolder, nodeId: string): Promise<void> {
  const sidecar = () => running.replicas().find((it) => it.nodeId === nodeId)?.sidecar;
  const before = await eventually(() => sidecar()?.process?.pid);
  process.kill(before, "SIGTERM");
  const responds = async (): Promise<boolean> => {
    const { process: now, socketPath = "" } = sidecar() ?? {};
    if (now === undefined || now.pid === before) return false;
    return (await get(socketPath, "/v1/demands")).demands !== undefined;
  };
  await eventually(responds, { what: `the next sidecar of ${nodeId}`, intervalMs: 100 });
}

/**
 * Waits until each pair is redundant, new jobs of each Demand and producer have been done, and each
 * worker has had one.
 */
async function awaitHealth(running: StreamsFolder, demands: readonly DemandName[]): Promise<void> {
  const sockets = running.producerSockets();
  for (const demand of ["keyed", ...demands.filter((it) => it === "replicated")]) {
    const isRedundant = async (): Promise<boolean> => {
      const views = await Promise.all(sockets.map((it) => get(it, `/v1/demands/${demand}`)));
      return views.every(({ replication }) => replication?.isRedundant === true);
    };
    await eventually(isRedundant, { what: `a backup of ${demand}`, intervalMs: 100 });
  }
  const sinceMs = Date.now();
  const hasProgress = (): boolean => {
    const entries = running.entries();
    const done = new Set(entries.flatMap((it) => (it.type === "outcome" ? it.payload : [])));
    const added = entries.flatMap((it) =>
      it.type === "added" && it.sentAtMs > sinceMs && done.has(it.payload) ? it : [],
    );
    const sources = new Set(added.map((it) => `${it.demand} ${it.program}`));
    const payloads = new Set(added.map(({ payload }) => payload));
    const workers = new Set(
      entries.flatMap((it) =>
        it.type === "delivered" && payloads.has(it.payload) ? it.program : [],
      ),
    );
    const workerCount = running.replicas().length - sockets.length;
    return sources.size === sockets.length * demands.length && workers.size === workerCount;
  };
  await eventually(hasProgress, { what: "outcomes of new jobs", intervalMs: 500 });
}
