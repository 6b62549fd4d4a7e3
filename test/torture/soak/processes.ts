/** Finds and kills the processes that `spillway up` runs for the soak. */
import { readRunRecord, type RunRecord } from "../../../cli/up/state/run-record.ts";
import { stateFoldersIn } from "../../../cli/up/state/state-folder.ts";
import { eventually } from "../../support/eventually.ts";
import { get } from "../streams-folder.ts";
import type { SampledBuild } from "./sampled-build.ts";
import { demandsOf, stores } from "./workload.ts";

const patiently = { intervalMs: 1_000, timeoutMs: 180_000 };

export function recordOf(build: SampledBuild): RunRecord {
  const record = readRunRecord(stateFoldersIn(build.folder)[0] ?? "");
  if (record === undefined) throw new Error("spillway up has ended");
  return record;
}

export function pidsOf(build: SampledBuild): Map<string, number | undefined> {
  const { up, programs } = recordOf(build);
  const pids = new Map<string, number | undefined>([["up", up.pid]]);
  for (const { name, replica, role, sidecar, process: program } of programs) {
    pids.set(`sidecar ${name}-${replica}`, sidecar.process?.pid);
    if (role === "front") pids.set(`program ${name}-${replica}`, program?.pid);
  }
  return pids;
}

/** Signals a process, and waits until another has replaced it. */
export async function restart(build: SampledBuild, name: string, signal: NodeJS.Signals) {
  const options = { what: `the restart of ${name}`, ...patiently };
  const pid = await eventually(() => pidsOf(build).get(name), options);
  process.kill(pid, signal);
  await eventually(() => (pidsOf(build).get(name) ?? pid) !== pid, options);
}

/**
 * Waits until each queue has a primary, and each queue in memory a backup. Any one sidecar may be
 * killed then. The backup is asked too, because a primary learns late that it has lost one.
 * @returns the name of the primary of each Demand.
 */
export function recoveredPrimaries(build: SampledBuild): Promise<Map<string, string>> {
  const look = async () => {
    const primaries = new Map<string, string>();
    for (const [name, store] of Object.entries(stores)) {
      for (const demand of demandsOf(name)) {
        const pods = await replicationOf(build, demand);
        const [primary, ...others] = pods.filter((it) => it.role === "primary");
        const hasBackup = pods.some((it) => it.role === "backup" && it.term === primary?.term);
        const isSafe = store === "Postgres" || (primary?.isRedundant === true && hasBackup);
        if (primary === undefined || others.length > 0 || !isSafe) {
          throw new Error(`${demand} has ${JSON.stringify(pods)}`);
        }
        primaries.set(demand, primary.name);
      }
    }
    return primaries;
  };
  return eventually(look, { what: "the recovery of the queues", ...patiently });
}

function replicationOf(build: SampledBuild, demand: string) {
  const fronts = recordOf(build).programs.filter(({ role }) => role === "front");
  return Promise.all(
    fronts.map(async ({ name, replica, sidecar }) => {
      const { replication } = await get(sidecar.socketPath, `/v1/demands/${demand}`);
      const { role, term, isRedundant } = replication ?? {};
      return { name: `sidecar ${name}-${replica}`, role, term, isRedundant };
    }),
  );
}
