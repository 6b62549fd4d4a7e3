/** `spillway up` with two producers and two workers of streams-program.ts, and what they log. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import {
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { stringify } from "yaml";
import { type RecordedProgram, readRunRecord } from "../../cli/up/state/run-record.ts";
import { stateFoldersIn } from "../../cli/up/state/state-folder.ts";
import { eventually } from "../support/eventually.ts";
import type { Json } from "../support/manifests.ts";
import { repository } from "../support/running-folder.ts";
import { checkHistory, type Findings, type History, type LogEntry } from "./streams-check.ts";

/** The queues and programs of the folder. */
export interface StreamsPlan {
  /** `spec.store` of each Demand, by its name. */
  readonly stores: Readonly<Record<string, "Memory" | "Postgres">>;
  /** The time between two adds of a producer to a Demand. */
  readonly pauseMs: number;
  readonly maxAttempts: number;
  /** A copy of streams-program.ts beside another SDK. @default the original */
  readonly program?: string;
  /** The main file of the sidecars. @default that of this checkout */
  readonly sidecarMain?: string;
  /** With `sidecarMain`: the built folder whose `spillway up` runs. @default this checkout */
  readonly upOf?: string;
  /** The database of the queues with `store: Postgres`. */
  readonly postgresUri?: string;
  /** The specs of further Demands of the producers, by their names. They get no load. */
  readonly idleDemands?: Readonly<Record<string, object>>;
}

type Queue = readonly [socketPath: string, demand: string];

/** A running folder. Its programs add jobs from their start until `check`. */
export class StreamsFolder {
  /** Has the logs. The caller removes it. */
  readonly folder = mkdtempSync(join(tmpdir(), "sw-"));
  readonly #demands: readonly string[];
  readonly #up: ChildProcess;
  readonly #ended: Promise<unknown>;

  constructor(plan: StreamsPlan) {
    this.#demands = Object.keys(plan.stores);
    this.#up = startUp(this.folder, plan);
    this.#ended = once(this.#up, "exit");
  }

  async stop(): Promise<void> {
    this.#up.kill("SIGTERM");
    await this.#ended;
  }

  async awaitLoad(): Promise<void> {
    const hasOutcome = () => this.entries().some(({ type }) => type === "outcome");
    await eventually(hasOutcome, { what: "the first outcome", intervalMs: 200 });
  }

  producerSockets(): string[] {
    const producers = this.replicas().filter(({ name }) => name === "producer");
    return producers.map(({ sidecar }) => sidecar.socketPath);
  }

  /** Ends the load, waits for every outcome, and judges the run. */
  async check(sidecarKills: History["sidecarKills"]): Promise<Findings> {
    writeFileSync(join(this.folder, "project/stop"), "");
    const sockets = this.producerSockets();
    const wrong: string[] = [];
    await this.#awaitBacklog(sockets).catch((error: unknown) => wrong.push(String(error)));
    const [socketPath = ""] = sockets;
    const entries = this.entries();
    const findings = await checkHistory({
      entries,
      sidecarKills,
      retained: await listEnds(this.#queuesAt(sockets)),
      endOf: async (id) => endOfJob(await get(socketPath, `/v1/jobs/${id}`)),
    });
    const output = readFileSync(join(this.folder, "up.log"), "utf8").split("\n");
    wrong.push(...output.filter((line) => /\berror\b|ended \(exit code/i.test(line)));
    return { counts: findings.counts, wrong: [...wrong, ...findings.wrong] };
  }

  /** The backlog grows with the number of kills, so only a wait without progress is a failure. */
  async #awaitBacklog(sockets: readonly string[]): Promise<void> {
    const entriesBefore = this.entries().length;
    try {
      await this.#awaitEnd(sockets);
    } catch (error) {
      if (this.entries().length === entriesBefore) throw error;
      await this.#awaitBacklog(sockets);
    }
  }

  /** Waits until the producers have all their outcomes, and no queue has an unfinished job. */
  async #awaitEnd(sockets: readonly string[]): Promise<void> {
    for (const socketPath of sockets) {
      const isLast = (it: LogEntry) => it.type === "finished" && it.socketPath === socketPath;
      const what = "the end of a producer";
      await eventually(() => this.entries().some(isLast), { what, intervalMs: 1_000 });
    }
    const isEmpty = async (): Promise<boolean> => {
      for (const [socketPath, demand] of this.#queuesAt(sockets)) {
        for (const state of ["delayed", "ready", "running"]) {
          const page = await get(socketPath, `/v1/demands/${demand}/jobs?state=${state}`);
          if (page.jobs.length > 0) return false;
        }
      }
      return true;
    };
    await eventually(isEmpty, { what: "the end of all jobs", intervalMs: 500 });
  }

  replicas(): readonly RecordedProgram[] {
    const record = readRunRecord(stateFoldersIn(this.folder)[0] ?? "");
    if (record === undefined) throw new Error("spillway up has ended");
    return record.programs;
  }

  entries(): LogEntry[] {
    const logs = join(this.folder, "project/logs");
    return readdirSync(logs).flatMap((name) => {
      const lines = readFileSync(join(logs, name), "utf8").split("\n").slice(0, -1);
      return lines.map((line) => JSON.parse(line) as LogEntry);
    });
  }

  /** Every producer's sidecar lists the whole queue, so the first is enough. */
  #queuesAt([socketPath = ""]: readonly string[]): Queue[] {
    return this.#demands.map((it) => [socketPath, it]);
  }
}

function startUp(folder: string, plan: StreamsPlan): ChildProcess {
  const { stores, program = join(import.meta.dirname, "streams-program.ts"), sidecarMain } = plan;
  const project = join(folder, "project");
  mkdirSync(join(project, "logs"), { recursive: true });
  const manifest = (kind: string, name: string, app: string, spec: object): string =>
    stringify({
      apiVersion: "spillway.dev/v1alpha1",
      kind,
      metadata: { name },
      spec: { contract: { json: name }, selector: { matchLabels: { app } }, ...spec },
    });
  const manifests = Object.entries(stores).flatMap(([name, store]) => [
    manifest("Demand", name, "producer", {
      desiredProviders: 2,
      store,
      lease: { duration: "2s" },
      retry: { maxAttempts: plan.maxAttempts, backoff: { max: "200ms" } },
      // PostgreSQL has no such limits.
      retention: store === "Postgres" ? {} : { maxJobs: 1_000_000, maxBytes: "1Gi" },
    }),
    manifest("Capability", name, "worker", { concurrency: 16 }),
  ]);
  for (const [name, spec] of Object.entries(plan.idleDemands ?? {})) {
    manifests.push(manifest("Demand", name, "producer", spec));
  }
  const apps = ["producer", "worker"].map((name) => ({
    name,
    labels: { app: name },
    replicas: 2,
    command: [process.execPath, program, name, String(plan.pauseMs), ...Object.keys(stores)],
  }));
  writeFileSync(join(project, "manifests.yaml"), manifests.join("---\n"));
  if (plan.postgresUri) writeFileSync(join(project, "db.uri"), plan.postgresUri, { mode: 0o600 });
  const postgres = plan.postgresUri && { uriFile: "db.uri" };
  writeFileSync(join(project, "apps.yaml"), stringify({ postgres, apps }));
  const output = openSync(join(folder, "up.log"), "a");
  const runUp = join(plan.upOf ?? repository, "test/support/run-up.ts");
  const args =
    sidecarMain === undefined
      ? [join(repository, "dist/cli/main.js"), "up", project]
      : [runUp, project, "--", process.execPath, sidecarMain];
  return spawn(process.execPath, args, {
    env: {
      ...process.env,
      XDG_RUNTIME_DIR: folder,
      XDG_STATE_HOME: join(folder, "state"),
      // Most of the CPU time goes into starting processes.
      NODE_COMPILE_CACHE: join(folder, "cache"),
    },
    stdio: ["ignore", output, output],
  });
}

/** The end of each job that a queue of any pod has. */
async function listEnds(queues: readonly Queue[]): Promise<Map<string, string>> {
  const ends = new Map<string, string>();
  for (const [socketPath, demand] of queues) {
    for (let query: string | undefined = ""; query !== undefined;) {
      const page = await get(socketPath, `/v1/demands/${demand}/jobs?limit=1000${query}`);
      for (const job of page.jobs) ends.set(job.id, endOfJob(job));
      query = page.next && `&cursor=${encodeURIComponent(page.next)}`;
    }
  }
  return ends;
}

/** A job's result, or its code, or its state if it is unfinished. */
export function endOfJob({ outcome, state, code }: Json): string {
  return outcome?.result ?? (outcome?.system ?? outcome?.error)?.code ?? state ?? code;
}

/** Asks a sidecar. */
export async function get(socketPath: string, path: string): Promise<Json> {
  const [response] = await once(request({ socketPath, path }).end(), "response");
  return json(response);
}
