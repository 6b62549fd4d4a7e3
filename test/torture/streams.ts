/**
 * Kills the programs and sidecars of `spillway up` while the SDK adds and works through its
 * streams. Two producers and two workers share one Demand. Each of the eight
 * processes is killed on a schedule of its own, so a kill also meets the recovery from another.
 * Producers are killed only under load, and their sidecars only while the queue is redundant.
 * streams-check.ts says what must hold.
 */
import { statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { stableUptimeMs } from "../../cli/up/supervise/restart-policy.ts";
import type { ProcessIdentity, RecordedProgram } from "../../cli/up/state/run-record.ts";
import type { Json } from "../support/manifests.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import type { Findings } from "./streams-check.ts";
import { get, StreamsFolder } from "./streams-folder.ts";

/** What was counted. */
export interface StreamsReport extends Findings {
  /** By victim, such as `producer sidecar`. */
  readonly kills: ReadonlyMap<string, number>;
  /** Has the logs. It is removed unless something is wrong. */
  readonly folder: string;
}

/** Runs a campaign. */
export async function tortureStreams(kills: number, seed: number): Promise<StreamsReport> {
  const running = new StreamsFolder({
    pauseMs: 25,
    maxAttempts: 100,
    stores: { replicated: "Memory" },
  });
  const { folder } = running;
  const campaign = new Campaign(running, new SeededRandom(seed));
  let findings: Findings;
  try {
    await running.awaitLoad();
    await campaign.kill(kills);
    findings = await running.check(campaign.sidecarKills);
  } catch (error) {
    findings = { counts: new Map(), wrong: [String(error)] };
  }
  await running.stop();
  if (findings.wrong.length === 0) await rm(folder, { recursive: true });
  return { ...findings, kills: campaign.kills, folder };
}

class Campaign {
  readonly kills = new Map<string, number>();
  readonly sidecarKills: { socketPath: string; atMs: number }[] = [];
  readonly #running: StreamsFolder;
  readonly #random: SeededRandom;
  readonly #killed = new Set<string>();

  constructor(running: StreamsFolder, random: SeededRandom) {
    this.#running = running;
    this.#random = random;
  }

  async kill(count: number): Promise<void> {
    const dueAtMs = new Map<string, number>();
    let lastKillMs = Date.now();
    for (; this.#killed.size < count; await delay(100)) {
      if (Date.now() - lastKillMs > 60_000) throw new Error("no process has come back");
      for (const replica of this.#running.replicas()) {
        for (const part of ["program", "sidecar"] as const) {
          const target = (part === "program" ? replica : replica.sidecar).process;
          if (target === undefined || this.#killed.size === count) continue;
          const key = keyOf(target);
          const victim = `${replica.name} ${part}`;
          if (!dueAtMs.has(key)) dueAtMs.set(key, Date.now() + this.#lifeMs(victim));
          if (this.#killed.has(key) || Date.now() < (dueAtMs.get(key) ?? 0)) continue;
          if (replica.name === "producer" && !(await this.#prepareKill(replica, part))) continue;
          process.kill(target.pid, "SIGKILL");
          lastKillMs = Date.now();
          const { socketPath } = replica.sidecar;
          if (part === "sidecar") this.sidecarKills.push({ socketPath, atMs: lastKillMs });
          this.#killed.add(key);
          this.kills.set(victim, (this.kills.get(victim) ?? 0) + 1);
        }
      }
    }
  }

  /** @returns false while the producer is idle, or a queue in memory would not survive the kill. */
  async #prepareKill(
    { process: program, sidecar }: RecordedProgram,
    part: string,
  ): Promise<boolean> {
    if (program === undefined || this.#killed.has(keyOf(program))) return false;
    const log = statSync(join(this.#running.folder, `project/logs/${program.pid}`), {
      throwIfNoEntry: false,
    });
    if (log === undefined || log.size === 0 || Date.now() - log.mtimeMs > 200) return false;
    // A program gets the time to repeat its adds.
    const sinceMs = Date.now() - 6_000;
    const { socketPath: own } = sidecar;
    if (part === "program") {
      return !this.sidecarKills.some((it) => it.socketPath === own && it.atMs > sinceMs);
    }
    const sentAtMs = Date.now();
    const sockets = this.#running.producerSockets();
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

  /** `spillway up` restarts a process ever later unless it has lived for some time, so most do. */
  #lifeMs(victim: string): number {
    const isShort = victim !== "producer program" && this.#random.next() < 0.4;
    return isShort
      ? 1_000 + 6_000 * this.#random.next()
      : stableUptimeMs + 1_000 * this.#random.next();
  }
}

/** A pid alone may be used again. */
function keyOf(identity: ProcessIdentity): string {
  return JSON.stringify(identity);
}
