/**
 * Kills the programs and sidecars of `spillway up` while the SDK adds and works through its
 * streams. Two producers and two workers share one Demand of each durability. Each of the eight
 * processes is killed on a schedule of its own, so a kill also meets the recovery from another.
 * Producers are killed only under load, and their sidecars only while `Replicated` is redundant.
 * streams-check.ts says what must hold.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { stringify } from "yaml";
import { stableUptimeMs } from "../../cli/up/supervise/restart-policy.ts";
import {
  type ProcessIdentity,
  type RecordedProgram,
  readRunRecord,
} from "../../cli/up/state/run-record.ts";
import { stateFoldersIn } from "../../cli/up/state/state-folder.ts";
import { eventually } from "../support/eventually.ts";
import type { Json } from "../support/manifests.ts";
import { repository } from "../support/running-folder.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { checkHistory, type Findings, type LogEntry } from "./streams-check.ts";

/** What was counted. */
export interface StreamsReport extends Findings {
  /** By victim, such as `producer sidecar`. */
  readonly kills: ReadonlyMap<string, number>;
  /** Has the logs. It is removed unless something is wrong. */
  readonly folder: string;
}

const durabilities = { disk: "Disk", memory: "Memory", replicated: "Replicated" } as const;
const demands = Object.keys(durabilities);

/** Runs a campaign. */
export async function tortureStreams(kills: number, seed: number): Promise<StreamsReport> {
  const folder = mkdtempSync(join(tmpdir(), "sw-"));
  const up = await startUp(folder);
  const ended = once(up, "exit");
  const campaign = new Campaign(folder, new SeededRandom(seed));
  let findings: Findings;
  try {
    await campaign.awaitLoad();
    await campaign.kill(kills);
    findings = await campaign.check();
  } catch (error) {
    findings = { counts: new Map(), wrong: [String(error)] };
  }
  up.kill("SIGTERM");
  await ended;
  if (findings.wrong.length === 0) await rm(folder, { recursive: true });
  return { ...findings, kills: campaign.kills, folder };
}

async function startUp(folder: string): Promise<ChildProcess> {
  const project = join(folder, "project");
  mkdirSync(join(project, "logs"), { recursive: true });
  const manifest = (kind: string, name: string, app: string, spec: object): string =>
    stringify({
      apiVersion: "spillway.dev/v1alpha1",
      kind,
      metadata: { name },
      spec: { contract: { json: name }, selector: { matchLabels: { app } }, ...spec },
    });
  const manifests = Object.entries(durabilities).flatMap(([name, durability]) => [
    manifest("Demand", name, "producer", {
      desiredProviders: 2,
      queue: { durability },
      lease: { duration: "2s" },
      retry: { maxAttempts: 100, backoff: { max: "200ms" } },
      retention: { maxItems: 1_000_000, maxBytes: "1Gi" },
    }),
    manifest("Capability", name, "worker", { concurrency: 16 }),
  ]);
  const apps = ["producer", "worker"].map((name) => ({
    name,
    labels: { app: name },
    replicas: 2,
    command: [process.execPath, join(import.meta.dirname, "streams-program.ts"), name, ...demands],
  }));
  await writeFile(join(project, "manifests.yaml"), manifests.join("---\n"));
  await writeFile(join(project, "apps.yaml"), stringify({ apps }));
  const output = openSync(join(folder, "up.log"), "a");
  return spawn(process.execPath, [join(repository, "dist/cli/main.js"), "up", project], {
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

class Campaign {
  readonly kills = new Map<string, number>();
  readonly #folder: string;
  readonly #random: SeededRandom;
  readonly #killed = new Set<string>();
  readonly #sidecarKills: { socketPath: string; atMs: number }[] = [];

  constructor(folder: string, random: SeededRandom) {
    this.#folder = folder;
    this.#random = random;
  }

  async awaitLoad(): Promise<void> {
    const hasOutcome = () => this.#entries().some(({ type }) => type === "outcome");
    await eventually(hasOutcome, { what: "the first outcome", intervalMs: 200 });
  }

  async kill(count: number): Promise<void> {
    const dueAtMs = new Map<string, number>();
    let lastKillMs = Date.now();
    for (; this.#killed.size < count; await delay(100)) {
      if (Date.now() - lastKillMs > 60_000) throw new Error("no process has come back");
      for (const replica of this.#replicas()) {
        for (const part of ["program", "sidecar"] as const) {
          const target = (part === "program" ? replica : replica.sidecar).process;
          if (target === undefined || this.#killed.size === count) continue;
          const [key, victim] = [keyOf(target), `${replica.name} ${part}`];
          if (!dueAtMs.has(key)) dueAtMs.set(key, Date.now() + this.#lifeMs(victim));
          if (this.#killed.has(key) || Date.now() < (dueAtMs.get(key) ?? 0)) continue;
          if (replica.name === "producer" && !(await this.#prepareKill(replica, part))) continue;
          process.kill(target.pid, "SIGKILL");
          lastKillMs = Date.now();
          const { socketPath } = replica.sidecar;
          if (part === "sidecar") this.#sidecarKills.push({ socketPath, atMs: lastKillMs });
          this.#killed.add(key);
          this.kills.set(victim, (this.kills.get(victim) ?? 0) + 1);
        }
      }
    }
  }

  /** @returns false while the producer is idle, or `Replicated` would not survive the kill. */
  async #prepareKill(
    { process: program, sidecar }: RecordedProgram,
    part: string,
  ): Promise<boolean> {
    if (program === undefined || this.#killed.has(keyOf(program))) return false;
    const log = statSync(join(this.#folder, `project/logs/${program.pid}`), {
      throwIfNoEntry: false,
    });
    if (log === undefined || log.size === 0 || Date.now() - log.mtimeMs > 200) return false;
    // A program gets the time to repeat its adds.
    const sinceMs = Date.now() - 6_000;
    const { socketPath: own } = sidecar;
    if (part === "program") {
      return !this.#sidecarKills.some((it) => it.socketPath === own && it.atMs > sinceMs);
    }
    const sentAtMs = Date.now();
    const sockets = this.#producerSockets();
    const views = sockets.map((it) => get(it, "/v1/demands/replicated").catch(() => undefined));
    const roles = (await Promise.all(views)).map((it) => it?.replication);
    const isPrimary = (it: Json): boolean => it?.role === "primary" && it.isRedundant === true;
    if (!roles.some(isPrimary) || !roles.some((it) => it?.role === "backup")) return false;
    // While one sidecar stalls, the other may give up the backup that it has just reported.
    if (Date.now() - sentAtMs > 300) return false;
    // See `startProxy` in streams-program.ts.
    process.kill(program.pid, "SIGWINCH");
    await delay(200 * this.#random.next() + 50);
    return true;
  }

  #producerSockets(): string[] {
    const producers = this.#replicas().filter(({ name }) => name === "producer");
    return producers.map(({ sidecar }) => sidecar.socketPath);
  }

  async check(): Promise<Findings> {
    await writeFile(join(this.#folder, "project/stop"), "");
    const sockets = this.#producerSockets();
    const wrong: string[] = [];
    await this.#awaitBacklog(sockets).catch((error: unknown) => wrong.push(String(error)));
    const [socketPath = ""] = sockets;
    const entries = this.#entries();
    const findings = await checkHistory({
      entries,
      sidecarKills: this.#sidecarKills,
      retained: await listEnds(sockets),
      endOf: async (ticket) => endOfItem(await get(socketPath, `/v1/items/${ticket}`)),
    });
    const output = readFileSync(join(this.#folder, "up.log"), "utf8").split("\n");
    wrong.push(...output.filter((line) => /\berror\b|ended \(exit code/i.test(line)));
    return { counts: findings.counts, wrong: [...wrong, ...findings.wrong] };
  }

  /** The backlog grows with the number of kills, so only a wait without progress is a failure. */
  async #awaitBacklog(sockets: readonly string[]): Promise<void> {
    const entriesBefore = this.#entries().length;
    try {
      await this.#awaitEnd(sockets);
    } catch (error) {
      if (this.#entries().length === entriesBefore) throw error;
      await this.#awaitBacklog(sockets);
    }
  }

  /** Waits until the producers have all their outcomes, and no queue has an unfinished item. */
  async #awaitEnd(sockets: readonly string[]): Promise<void> {
    for (const socketPath of sockets) {
      const isLast = (it: LogEntry) => it.type === "finished" && it.socketPath === socketPath;
      const what = "the end of a producer";
      await eventually(() => this.#entries().some(isLast), { what, intervalMs: 1_000 });
    }
    const isEmpty = async (): Promise<boolean> => {
      for (const [socketPath, demand] of queuesAt(sockets)) {
        for (const state of ["delayed", "ready", "leased"]) {
          const page = await get(socketPath, `/v1/demands/${demand}/items?state=${state}`);
          if (page.items.length > 0) return false;
        }
      }
      return true;
    };
    await eventually(isEmpty, { what: "the end of all items", intervalMs: 500 });
  }

  /** `spillway up` restarts a process ever later unless it has lived for some time, so most do. */
  #lifeMs(victim: string): number {
    const isShort = victim !== "producer program" && this.#random.next() < 0.4;
    return isShort
      ? 1_000 + 6_000 * this.#random.next()
      : stableUptimeMs + 1_000 * this.#random.next();
  }

  #replicas(): readonly RecordedProgram[] {
    const record = readRunRecord(stateFoldersIn(this.#folder)[0] ?? "");
    if (record === undefined) throw new Error("spillway up has ended");
    return record.programs;
  }

  #entries(): LogEntry[] {
    const logs = join(this.#folder, "project/logs");
    return readdirSync(logs).flatMap((name) => {
      const lines = readFileSync(join(logs, name), "utf8").split("\n").slice(0, -1);
      return lines.map((line) => JSON.parse(line) as LogEntry);
    });
  }
}

/** A pid alone may be used again. */
function keyOf(identity: ProcessIdentity): string {
  return JSON.stringify(identity);
}

/** With Memory and Disk, a list covers only the pod that is asked. */
function queuesAt(sockets: readonly string[]): (readonly [socketPath: string, demand: string])[] {
  return sockets.flatMap((socketPath) => demands.map((demand) => [socketPath, demand] as const));
}

/** The end of each item that a queue of any pod has. */
async function listEnds(sockets: readonly string[]): Promise<Map<string, string>> {
  const ends = new Map<string, string>();
  for (const [socketPath, demand] of queuesAt(sockets)) {
    for (let query: string | undefined = ""; query !== undefined; ) {
      const page = await get(socketPath, `/v1/demands/${demand}/items?limit=1000${query}`);
      for (const item of page.items) ends.set(item.ticket, endOfItem(item));
      query = page.next && `&cursor=${encodeURIComponent(page.next)}`;
    }
  }
  return ends;
}

function endOfItem({ outcome, state, code }: Json): string {
  return outcome?.result ?? (outcome?.system ?? outcome?.error)?.code ?? state ?? code;
}

async function get(socketPath: string, path: string): Promise<Json> {
  const [response] = await once(request({ socketPath, path }).end(), "response");
  return json(response);
}
