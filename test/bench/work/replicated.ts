/**
 * Question: how long do adds wait when the primary of a replicated queue changes, and is the queue
 * fair and as fast with many tenants?
 * Method: three producer pods and a worker under `spillway up`, all with the SDK. Each producer
 * adds a job every 10 ms, except while its own sidecar is down, as its program would be. A
 * rollout sends SIGTERM to each sidecar in turn, and waits until the queue is redundant again. `up`
 * learns of a SIGKILL at once, so the primary is also frozen, which is what a lost node looks like.
 * For fairness, a forwarder adds the jobs while no worker runs.
 * With 50 Demands the same adds go to each in turn. The idle CPU time is that of the busiest
 * producer's sidecar, beside a second set of pods with one Demand, after the queues have spread.
 * Not measured: the operator and the API server, which add their delays to each change of the term.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import { eventually } from "../../support/eventually.ts";
import { askChild, nextMessage } from "../children.ts";
import { idleCpuTimeUs, withCpuTime } from "../cpu-time.ts";
import { type BenchOutcome, type BenchSize, ratio } from "../report.ts";
import { Figures } from "../sessions/part.ts";
import { sidecarPids } from "../sidecars.ts";
import type { Command } from "./replicated-program.ts";
import {
  awaitRoles,
  type ReplicatedSidecars,
  startReplicatedSidecars,
} from "./through-sidecars.ts";

const plans = {
  small: { rounds: 1, faultRounds: 1, jobs: 1_000, demands: 5, spreadMs: 0, idleMs: 3_000 },
  real: {
    rounds: 5,
    faultRounds: 2,
    jobs: 10_000,
    demands: 50,
    spreadMs: 180_000,
    idleMs: 20_000,
  },
} as const;

const system = "spillway, SDK, replicated";
/** Adds go on for this long before and after each fault. */
const calmMs = 1_000;

const faults = {
  rollout: "longest add during a rollout",
  SIGKILL: "longest add after a SIGKILL of the primary",
  SIGSTOP: "longest add while the primary is frozen",
} as const;

interface Pods {
  readonly sidecars: ReplicatedSidecars;
  readonly producers: readonly ChildProcess[];
  readonly worker: ChildProcess;
}

function ask(program: ChildProcess | undefined, command: Command): Promise<number> {
  if (program === undefined) throw new Error("there is no such pod");
  return askChild(program, command, "a program");
}

/** Starts the sidecars and their programs, and ends them after `measure`. */
async function withPods<T>(demands: number, measure: (pods: Pods) => Promise<T>): Promise<T> {
  const sidecars = await startReplicatedSidecars(
    (command, args) => spawn(command, args, { stdio: "ignore" }),
    demands,
  );
  const script = new URL("./replicated-program.ts", import.meta.url);
  const programs = sidecars.socketPaths.map((socketPath) =>
    fork(script, [socketPath, ...sidecars.demands], { execArgv: ["--no-warnings"] }),
  );
  try {
    await Promise.all(programs.map((it) => nextMessage(it, "a program")));
    const [worker = fail(), ...producers] = programs;
    return await measure({ sidecars, worker, producers });
  } finally {
    for (const program of programs) program.kill("SIGKILL");
    await sidecars.close();
  }
}

export async function measureManyDemands(
  size: BenchSize,
  progress: (line: string) => void,
): Promise<BenchOutcome> {
  const { faultRounds, demands, spreadMs, idleMs } = plans[size];
  const figures = new Figures();
  const many = `${system}, ${demands} Demands`;
  const idle = "idle CPU time of a sidecar";
  await withPods(demands, async (pods) => {
    await withPods(1, async (single) => {
      for (const { sidecars, worker, producers } of [pods, single]) {
        await awaitRoles(sidecars);
        await ask(worker, { type: "work" });
        for (const it of producers) await ask(it, { type: "fill", count: demands, keys: 1 });
      }
      progress("idle");
      await delay(spreadMs);
      const { primaries } = await awaitRoles(pods.sidecars);
      figures.add("most primaries at one of 3 pods", many, "", Math.max(...primaries));
      const [ofMany, ofOne] = await Promise.all([idleCpu(pods, idleMs), idleCpu(single, idleMs)]);
      progress(`primaries ${primaries.join(", ")}; ${ofMany} and ${ofOne} ms of CPU time a second`);
      figures.add(idle, many, "ms/s", ofMany);
      figures.add(idle, system, "ms/s", ofOne);
    });
    for (let round = 1; round <= faultRounds; round += 1) {
      progress(`faults with ${demands} Demands: round ${round} of ${faultRounds}`);
      for (const fault of ["rollout", "SIGKILL"] as const) {
        figures.add(faults[fault], many, "s", (await longestAddMs(pods, fault)) / 1_000);
      }
    }
  });
  const rows = figures.rows.map((row) => ({ ...row, case: `many Demands, ${row.case}` }));
  const worst = (name: string) => figures.rows.find((it) => it.case === name)?.max ?? Number.NaN;
  const idleRatio = figures.median(idle, many) / figures.median(idle, system);
  const ratios = [
    ratio(`${idle} with ${demands} Demands ÷ with one`, idleRatio, "<= 2"),
    ratio(`${demands} Demands: ${faults.rollout}, s`, worst(faults.rollout), "<= 3"),
    ratio(`${demands} Demands: ${faults.SIGKILL}, s`, worst(faults.SIGKILL), "<= 8"),
  ];
  return { rows, ratios };
}

/** @returns the CPU time of the busiest producer's sidecar, in ms for each second. */
async function idleCpu({ sidecars }: Pods, forMs: number): Promise<number> {
  const pids = sidecars.names.map((name) => sidecarPids(sidecars).get(name) ?? fail());
  const beforeUs = pids.map((pid) => idleCpuTimeUs([pid]));
  await delay(forMs);
  return Math.max(...pids.map((pid, at) => idleCpuTimeUs([pid]) - (beforeUs[at] ?? 0))) / forMs;
}

export async function measureReplicated(
  size: BenchSize,
  progress: (line: string) => void,
): Promise<BenchOutcome> {
  const { rounds, faultRounds, jobs } = plans[size];
  const figures = new Figures();
  const count = jobs.toLocaleString("en");
  const behind = `wait of a small tenant's job behind ${count} of another`;
  await withPods(1, async (pods) => {
    // Round 0 warms the sidecars up.
    for (let round = 0; round <= rounds; round += 1) {
      progress(`tenants: round ${round} of ${rounds}`);
      for (const keys of [1, jobs]) {
        const { eachUs, cpuEachUs } = await grantTime(pods, jobs, keys);
        const name = keys === 1 ? "a grant with one tenant" : `a grant with ${count} tenants`;
        if (round > 0) figures.add(name, system, "µs", eachUs);
        if (round > 0) figures.add(`${name}, CPU`, system, "µs", cpuEachUs);
      }
    }
    figures.add(behind, system, "grants", await smallTenantsWait(pods, jobs));
    await ask(pods.worker, { type: "work" });
    for (let round = 1; round <= faultRounds; round += 1) {
      progress(`faults: round ${round} of ${faultRounds}`);
      for (const fault of ["rollout", "SIGKILL", "SIGSTOP"] as const) {
        figures.add(faults[fault], system, "s", (await longestAddMs(pods, fault)) / 1_000);
      }
    }
  });
  const { rows } = figures;
  const worst = (name: string): number => rows.find((it) => it.case === name)?.max ?? Number.NaN;
  const many = `${count} tenants`;
  const one = "one tenant";
  const slowdown =
    figures.median(`a grant with ${many}`, system) / figures.median(`a grant with ${one}`, system);
  const ratios = [
    ratio(`${faults.rollout}, s`, worst(faults.rollout), "<= 2"),
    ratio(`${faults.SIGKILL}, s`, worst(faults.SIGKILL), "<= 8"),
    ratio(`${behind}, grants`, worst(behind), "<= 2"),
    ratio(`a grant with ${many} ÷ with one`, slowdown, "<= 2"),
  ];
  return { rows, ratios };
}

function fail(): never {
  throw new Error("a pod is missing");
}

/** The time between grants while a worker empties a full queue, and the sidecars' CPU time. */
async function grantTime({ sidecars, producers, worker }: Pods, count: number, keys: number) {
  const { forwarder } = await awaitRoles(sidecars);
  await ask(producers[forwarder], { type: "fill", count, keys });
  return withCpuTime(sidecars.pids, async () => {
    const tookMs = await ask(worker, { type: "drain", count });
    return { count, eachUs: (1_000 * tookMs) / count };
  });
}

/** @returns how many grants it takes from the small tenant's add up to and including its own. */
async function smallTenantsWait({ sidecars, producers, worker }: Pods, count: number) {
  const { forwarder } = await awaitRoles(sidecars);
  await ask(producers[forwarder], { type: "fill", count: count + 1, keys: 1 });
  await ask(worker, { type: "hold" });
  await ask(producers[forwarder], { type: "addSmall" });
  return ask(worker, { type: "release" });
}

async function longestAddMs({ sidecars, producers }: Pods, fault: keyof typeof faults) {
  const { primary } = await awaitRoles(sidecars);
  const waitsMs: number[] = [];
  for (const producer of producers) await ask(producer, { type: "trickle" });
  await delay(calmMs);
  for (const index of fault === "rollout" ? producers.keys() : [primary]) {
    const pidOf = () => sidecarPids(sidecars).get(sidecars.names[index] ?? "");
    const pid = pidOf() ?? fail();
    waitsMs.push(await ask(producers[index], { type: "rest" }));
    process.kill(pid, fault === "rollout" ? "SIGTERM" : fault);
    if (fault === "SIGSTOP") {
      await awaitRoles(sidecars, index).finally(() => process.kill(pid, "SIGKILL"));
    }
    await eventually(() => (pidOf() ?? pid) !== pid, { what: "a new sidecar", intervalMs: 200 });
    await awaitRoles(sidecars);
    // The SDK reconnects with a backoff, which is not a wait for the queue.
    await ask(producers[index], { type: "fill", count: sidecars.demands.length, keys: 1 });
    await ask(producers[index], { type: "trickle" });
    await delay(calmMs);
  }
  for (const producer of producers) waitsMs.push(await ask(producer, { type: "rest" }));
  return Math.max(...waitsMs);
}
