/** Replaces the sidecars of producers, workers and dedicated nodes one at a time, under load. */
import { copyFileSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { get, StreamsFolder } from "../../torture/streams-folder.ts";

const queues = {
  disk: { durability: "Disk" },
  replicated: { durability: "Replicated" },
  dedicated: { dedicated: { storage: "4Gi" } },
};

/** These programs outlive their sidecar, which acknowledges no add while it stops. */
const expected = /\.sidecar ended \(exit code 0\)| was refused: DRAINING$/;

/**
 * `spillway up` of this checkout is the operator, which is always upgraded first.
 * @param releases built folders. Everything starts with the first, whose SDK the programs keep.
 * @param count how many of the sidecars are replaced. @default all
 * @returns a sentence for each broken rule of streams-check.ts, and for each error in the log.
 */
export async function rollQueues(
  [first, ...later]: readonly [string, ...string[]],
  count?: number,
): Promise<string[]> {
  const program = join(first, "streams-program.ts");
  copyFileSync(join(import.meta.dirname, "../../torture/streams-program.ts"), program);
  // Node resolves the link when it starts, so a running sidecar keeps its release.
  const current = join(temporaryFolder(), "current");
  symlinkSync(first, current);
  const sidecarMain = join(current, "dist/sidecar/main.js");
  const running = new StreamsFolder({ queues, program, sidecarMain, pauseMs: 100, maxAttempts: 5 });
  try {
    await running.awaitLoad();
    await awaitHealth(running);
    for (const release of later) {
      symlinkSync(release, `${current}.new`);
      renameSync(`${current}.new`, current);
      for (const nodeId of alternatingOrder(running).slice(0, count)) {
        await restartSidecar(running, nodeId);
        await awaitHealth(running);
      }
    }
    const { wrong } = await running.check([]);
    return wrong.filter((line) => !expected.test(line));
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
 * Waits until both pairs are redundant, and new items of each Demand and producer have been done.
 */
async function awaitHealth(running: StreamsFolder): Promise<void> {
  const sockets = running.producerSockets();
  for (const demand of ["replicated", "dedicated"]) {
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
    const sources = entries.flatMap((it) =>
      it.type === "added" && it.sentAtMs > sinceMs && done.has(it.payload)
        ? `${it.demand} ${it.program}`
        : [],
    );
    return new Set(sources).size === sockets.length * Object.keys(queues).length;
  };
  await eventually(hasProgress, { what: "outcomes of new items", intervalMs: 500 });
}
