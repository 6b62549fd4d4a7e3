/**
 * Real sidecars for a benchmark, started by `spillway up`. The programs of the folder only sleep:
 * the benchmark's own processes connect to their sockets.
 */
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { stringify } from "yaml";
import { readRunRecord } from "../../cli/up/state/run-record.ts";
import { eventually } from "../support/eventually.ts";
import type { Json } from "../support/manifests.ts";
import { type FolderStatus, repository, runCli } from "../support/running-folder.ts";
import type { Spawn } from "./work/system.ts";

/** The contents of the folder that `spillway up` runs, and its flags. */
export interface SidecarsPlan {
  /** One sidecar for each name. Its program has the label `app: NAME`. */
  readonly programs: readonly string[];
  readonly manifests: readonly Json[];
  /** Further arguments of `spillway up`. @default [] */
  readonly flags?: readonly string[];
  /** The address of the database, for Demands with `store: Postgres`. */
  readonly postgresUri?: string | undefined;
  /** The built checkout whose command runs. @default this one */
  readonly checkout?: string | undefined;
  /** Imitates the memory limit that the operator gives a sidecar. It excludes `flags`. */
  readonly hasDefaultLimit?: boolean;
}

/** The limits that Node and V8 derive from a container with 576 MiB. */
const defaultLimitFlags = [
  "--max-old-space-size=288",
  "--max-semi-space-size=16",
  "--import=data:text/javascript,process.constrainedMemory=()=>576*2**20",
];

/** Running sidecars. `close` stops them and removes their folder. */
export interface Sidecars {
  readonly folder: string;
  /** In the order of `programs`. */
  readonly socketPaths: readonly string[];
  /** Of all sidecars, including those that stand for relief pods. */
  readonly pids: readonly number[];
  close(): Promise<void>;
}

/**
 * Starts the sidecars and waits until all programs run. The CLI must have been built.
 * @throws {Error} when they have not started within a minute.
 */
export async function startSidecars(spawn: Spawn, plan: SidecarsPlan): Promise<Sidecars> {
  const { programs, postgresUri, checkout = repository } = plan;
  const manifests = hasStores(checkout) ? plan.manifests : plan.manifests.map(withoutStore);
  const folder = mkdtempSync(join(tmpdir(), "sw-bench-"));
  const command = ["sleep", "3600"];
  const apps = programs.map((name) => ({ name, labels: { app: name }, command }));
  const postgres = postgresUri === undefined ? undefined : { uriFile: "db.uri" };
  if (postgresUri !== undefined) writeFileSync(join(folder, "db.uri"), postgresUri);
  writeFileSync(join(folder, "apps.yaml"), stringify({ apps, postgres }));
  writeFileSync(join(folder, "resources.yaml"), manifests.map((it) => stringify(it)).join("---\n"));
  const up = spawn(process.execPath, upArguments(folder, plan));
  const exited = once(up, "exit");
  const close = async (): Promise<void> => {
    up.kill("SIGTERM");
    await exited;
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    return { ...(await eventually(() => startedIn(folder, programs), startup)), close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The baselines of some benchmarks are older than the field, and keep their queues in memory. */
function hasStores(checkout: string): boolean {
  return /^ +store:$/m.test(readFileSync(join(checkout, "crds/demands.spillway.dev.yaml"), "utf8"));
}

function withoutStore(manifest: Json): Json {
  return { ...manifest, spec: { ...manifest.spec, store: undefined } };
}

function upArguments(folder: string, plan: SidecarsPlan): string[] {
  const { flags = [], checkout = repository, hasDefaultLimit } = plan;
  if (!hasDefaultLimit) return [join(checkout, "dist/cli/main.js"), "up", folder, ...flags];
  const sidecar = [process.execPath, ...defaultLimitFlags, join(checkout, "dist/sidecar/main.js")];
  return [join(checkout, "test/support/run-up.ts"), folder, "--", ...sidecar];
}

/** The running sidecars by the names of their programs. It is much cheaper than the CLI. */
export function sidecarPids({ socketPaths }: Sidecars): Map<string, number | undefined> {
  const programs = readRunRecord(dirname(socketPaths[0] ?? ""))?.programs ?? [];
  return new Map(programs.map(({ name, sidecar }) => [name, sidecar.process?.pid]));
}

const startup = { what: "the start of the sidecars", intervalMs: 1_000 };

function startedIn(folder: string, names: readonly string[]): Omit<Sidecars, "close"> {
  const { stdout, stderr } = runCli(["status", folder, "--json"]);
  if (stdout === "") throw new Error(stderr);
  const { programs } = JSON.parse(stdout) as FolderStatus;
  const socketPaths = names.map((name) => {
    const program = programs.find((it) => it.name === name && it.pid !== null);
    if (program === undefined) throw new Error(`${name} has not started`);
    return program.sidecar.socketPath;
  });
  const pids = programs.map(({ name, sidecar }) => {
    if (sidecar.pid === null) throw new Error(`the sidecar of ${name} has not started`);
    return sidecar.pid;
  });
  return { folder, socketPaths, pids };
}
