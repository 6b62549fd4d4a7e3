/**
 * Question: how many items per second go the whole way (added, pulled by another process, result
 * recorded and back at the producer), and how long does one take, beside the queues that people use
 * for it: NATS JetStream with memory storage, BullMQ over Redis, and Celery over Redis?
 * Method: a producer's and a worker's process for each system, 128-byte requests and results, 1, 64
 * and 256 items in flight, up to 256 at once at the worker. The rows "SDK" and "HTTP" are programs
 * with real sidecars, as in a pod. In the row "HTTP" the producer makes one request for each item,
 * and the worker completes its items with its next pull. The rows "Python" have real sidecars too.
 * In "Python threads" and "celery", one thread adds one item at a time. In "Python add_many" and
 * "celery, group", it adds all items in flight with one call, and waits for all their results.
 * The rows "embedded" are the engine alone. Every system is warmed up in each case. Rounds visit
 * the systems in turn, so that a slow moment meets all of them, and the medians are reported. CPU
 * time is that of all processes of a system: programs, and sidecars or the server. All of this runs
 * once wherever the scheduler puts it, and once on one core.
 * Then: how much slower are items that outlive their process, at the highest rate that each system
 * reaches, beside JetStream with files? In the real size also: what do 100,000 waiting items cost?
 * The part `replicated` compares the default, `Replicated`, on three pods with JetStream on three
 * servers and with BullMQ on one Redis, which has no replica. Then it runs replicated.ts. The part
 * `python` compares the Python client with Celery, and `general` is everything else. Their rows
 * measure `Memory`, unless they name `Disk`.
 * Not asked: several workers, real networks.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { askChild, nextMessage } from "../children.ts";
import { withCpuTime } from "../cpu-time.ts";
import { partsOf } from "../parts.ts";
import { type BenchOutcome, type BenchRow, type BenchSize, ratio, summarise } from "../report.ts";
import { bullSystem } from "./bull.ts";
import type { DepthFigures } from "./depth-process.ts";
import { foreignSystems } from "./python.ts";
import { measureManyDemands, measureReplicated } from "./replicated.ts";
import type { RunAnswer, RunRequest } from "./process.ts";
import type { ForeignSystem, Setup, Spawn, WorkSystem } from "./system.ts";
import { durableSystems, replicatedSystems, systems } from "./systems.ts";

const script = fileURLToPath(new URL("./process.ts", import.meta.url));
const depthScript = fileURLToPath(new URL("./depth-process.ts", import.meta.url));
const flights = [1, 64, 256];
/** With more in flight, waits for a file take no time from others. */
const durableFlights = [...flights, 1_024];

/** `small` only shows that the benchmark runs. */
const plans: Readonly<Record<BenchSize, { rounds: number; durationMs: number; warmUpMs: number }>> =
  {
    small: { rounds: 3, durationMs: 250, warmUpMs: 200 },
    real: { rounds: 7, durationMs: 1_000, warmUpMs: 5_000 },
  };

const embedded = "spillway, embedded";
const onOneCore = [embedded, "nats jetstream", "bullmq"];
const allSystems: Readonly<Record<string, WorkSystem | ForeignSystem>> = {
  ...systems,
  ...foreignSystems,
  ...durableSystems,
  ...replicatedSystems,
};

/** Where the processes run. */
type Placement = "free" | "one core";

/** A running system. */
interface Running {
  readonly name: string;
  readonly producer: ChildProcess;
  /** Of all its processes. */
  readonly pids: readonly number[];
  close(): Promise<void>;
}

/** Runs the benchmark. */
export const runBench = partsOf({
  general: runGeneral,
  python: runPython,
  replicated: runReplicated,
  many: measureManyDemands,
});

async function runPython(size: BenchSize, progress: (line: string) => void): Promise<BenchOutcome> {
  const names = namesOf(foreignSystems, progress);
  const rows = await measure({ size, placement: "free", names, flights }, progress);
  return {
    rows: rows.map((row) => ({ ...row, case: `Python, ${row.case}` })),
    ratios: programRatios(rows),
  };
}

async function runReplicated(
  size: BenchSize,
  progress: (line: string) => void,
): Promise<BenchOutcome> {
  const names = namesOf({ ...replicatedSystems, bullmq: bullSystem }, progress);
  const rates = await measure(
    { size, placement: "free", names, flights: [64], warmUps: 3 },
    progress,
  );
  const rate = (system: string): number => rateOf(rates, caseName(64, "free"), system);
  const places = { "the primary": "the leader", "a forwarder": "a follower" };
  const goals = Object.entries(places).flatMap(([ours, theirs]) => {
    const own = rate(`spillway, SDK, Replicated, at ${ours}`);
    const jetStream = rate(`nats jetstream, 3 replicas, at ${theirs}`);
    return [
      ratio(`Replicated at ${ours} ÷ jetstream with 3 replicas`, own / jetStream, ">= 0.7"),
      ratio(`Replicated at ${ours} ÷ bullmq`, own / rate("bullmq"), ">= 2"),
    ];
  });
  const { rows, ratios } = await measureReplicated(size, progress);
  return {
    rows: [...rates.map((row) => ({ ...row, case: `replicated, ${row.case}` })), ...rows],
    ratios: [...goals.filter(({ value }) => !Number.isNaN(value)), ...ratios],
  };
}

async function runGeneral(
  size: BenchSize,
  progress: (line: string) => void,
): Promise<BenchOutcome> {
  const names = namesOf(systems, progress);
  const canPin = spawnSync("taskset", ["-c", "0", "true"]).status === 0;
  if (!canPin) progress("taskset is missing (util-linux): the runs on one core are left out");
  const placements: readonly Placement[] = canPin ? ["free", "one core"] : ["free"];
  const rows: BenchRow[] = [];
  for (const placement of placements) {
    // Only the engine is compared on one core.
    const some = placement === "free" ? names : names.filter((name) => onOneCore.includes(name));
    rows.push(...(await measure({ size, placement, names: some, flights }, progress)));
  }
  const ratios = [...programRatios(rows), ...placements.flatMap((it) => embeddedRatios(rows, it))];
  const large = await measureLarge(size, names, progress);
  rows.push(...large.rows);
  ratios.push(...large.ratios);
  const durable = namesOf(durableSystems, progress);
  const plan = { size, placement: "free", names: durable, flights: durableFlights } as const;
  const lasting = await measure(plan, progress);
  rows.push(...lasting);
  ratios.push(...durableRatios(lasting));
  if (size === "small") return { rows, ratios };
  progress("100,000 waiting items");
  return { rows, ratios: [...ratios, ...depthRatios()] };
}

/** Requests and results of 1 MiB. The ratio of the rates is that of the bytes a second. */
async function measureLarge(
  size: BenchSize,
  all: readonly string[],
  progress: (line: string) => void,
) {
  const [ours, rival] = ["spillway, SDK", "nats jetstream"];
  const names = all.filter((name) => name === ours || name === rival);
  const plan = { size, placement: "free", names, flights: [8], sizeBytes: 1_048_576 } as const;
  const measured = await measure(plan, progress);
  const rate = (system: string): number => rateOf(measured, caseName(8, "free"), system);
  const goal = ratio(`SDK ÷ ${rival}, 1 MiB, 8 in flight`, rate(ours) / rate(rival), ">= 0.7");
  return {
    rows: measured.map((row) => ({ ...row, case: `1 MiB, ${row.case}` })),
    ratios: Number.isNaN(goal.value) ? [] : [goal],
  };
}

/** What 100,000 waiting items cost. */
function depthRatios() {
  const told = execFileSync(process.execPath, [depthScript], { encoding: "utf8" });
  const { residentBytes, addRatios, grantRatios } = JSON.parse(told) as DepthFigures;
  const median = (values: readonly number[]): number =>
    summarise({ case: "", system: "", unit: "" }, values).median;
  return [
    ratio("memory with 100,000 items of 1 KiB, MiB", residentBytes / 1_048_576, "<= 512"),
    ratio("an add with 100,000 waiting ÷ with 1,000", median(addRatios), "<= 2"),
    ratio("a grant with 100,000 waiting ÷ with 1,000", median(grantRatios), "<= 2"),
  ];
}

function namesOf(some: typeof allSystems, progress: (line: string) => void): string[] {
  return Object.entries(some).flatMap(([name, system]) => {
    const missing = system.missing();
    if (missing !== undefined) progress(`${name} is left out: ${missing}`);
    return missing === undefined ? [name] : [];
  });
}

async function measure(
  plan: {
    readonly size: BenchSize;
    readonly placement: Placement;
    readonly names: readonly string[];
    readonly flights: readonly number[];
    readonly sizeBytes?: number;
    /** How often each case is run before the rounds. @default 1 */
    readonly warmUps?: number;
  },
  progress: (line: string) => void,
): Promise<BenchRow[]> {
  const { size, placement, names } = plan;
  const { rounds, durationMs, warmUpMs } = plans[size];
  const all: Running[] = [];
  const rows = new Rows();
  try {
    for (const name of names) all.push(await startSystem(name, placement, plan.sizeBytes));
    // Each case takes other paths, and a sidecar's compiler needs about 10 s of load in all.
    for (const inFlight of plan.flights.toReversed()) {
      const request = { inFlight, durationMs: warmUpMs * (plan.warmUps ?? 1) };
      for (const { producer } of all) await run(producer, request);
    }
    for (let round = 1; round <= rounds; round += 1) {
      progress(`${placement}: round ${String(round)} of ${String(rounds)}`);
      for (const inFlight of plan.flights) {
        for (const { name, producer, pids } of all) {
          const answer = await withCpuTime(pids, () => run(producer, { inFlight, durationMs }));
          rows.add(caseName(inFlight, placement), name, answer);
        }
      }
    }
  } finally {
    await Promise.all(all.map((running) => running.close()));
  }
  return rows.summary();
}

/** Figures of single runs, by case and system. */
class Rows {
  readonly #rows = new Map<
    string,
    { row: { case: string; system: string; unit: string }; values: number[] }
  >();

  add(benchCase: string, system: string, answer: RunAnswer & { readonly cpuEachUs: number }): void {
    this.#add({ case: benchCase, system, unit: "items/s" }, answer.perSecond);
    this.#add({ case: `${benchCase}, CPU`, system, unit: "µs/item" }, answer.cpuEachUs);
    if (answer.trip === undefined) return;
    this.#add({ case: `${benchCase}, p50`, system, unit: "ms" }, answer.trip.medianMs);
    this.#add({ case: `${benchCase}, p99`, system, unit: "ms" }, answer.trip.p99Ms);
  }

  summary(): BenchRow[] {
    const all = [...this.#rows.values()];
    const cases = [...new Set(all.map(({ row }) => row.case))];
    return cases.flatMap((each) =>
      all.filter(({ row }) => row.case === each).map(({ row, values }) => summarise(row, values)),
    );
  }

  #add(row: { case: string; system: string; unit: string }, value: number): void {
    const key = `${row.case}|${row.system}`;
    const known = this.#rows.get(key) ?? { row, values: [] };
    known.values.push(value);
    this.#rows.set(key, known);
  }
}

function caseName(inFlight: number, placement: Placement): string {
  return `${String(inFlight)} in flight, ${placement}`;
}

async function startSystem(
  name: string,
  placement: Placement,
  sizeBytes?: number,
): Promise<Running> {
  const system = allSystems[name];
  if (system === undefined) throw new Error(`no system ${name}`);
  const [program = "", ...first] =
    "command" in system ? system.command() : [process.execPath, ...nodeFlags(), script];
  const children: ChildProcess[] = [];
  const prepared = await system.prepare(spawnOn(placement, "ignore"));
  const close = async (): Promise<void> => {
    for (const child of children) child.kill("SIGKILL");
    await prepared.close();
  };
  const start = async (...args: string[]): Promise<[ChildProcess, Setup]> => {
    const child = spawnOn(placement, "ipc")(program, [...first, name, ...args]);
    children.push(child);
    return [child, await nextMessage<Setup>(child, name)];
  };
  try {
    const setup = JSON.stringify({ ...prepared.setup, sizeBytes });
    const [producer, address] = await start("produce", setup);
    await start("provide", setup, JSON.stringify(address));
    producer.send("ready");
    await nextMessage(producer, name);
    const pids = [...children.map(({ pid = 0 }) => pid), ...prepared.pids];
    return { name, producer, pids, close };
  } catch (error) {
    await close();
    throw error;
  }
}

function spawnOn(placement: Placement, channel: "ipc" | "ignore"): Spawn {
  return (program, args) => {
    const pinned = placement === "one core";
    const [command, rest] = pinned
      ? ["taskset", ["-c", "0", program, ...args]]
      : [program, [...args]];
    const stdout = channel === "ipc" ? "inherit" : "ignore";
    return spawn(command, rest, { stdio: ["ignore", stdout, stdout, channel] });
  };
}

/** Flags of the own Node, for example `--cpu-prof`, go on to the measured processes. */
function nodeFlags(): string[] {
  return process.execArgv;
}

function run(producer: ChildProcess, request: RunRequest): Promise<RunAnswer> {
  return askChild(producer, request, "a producer");
}

/** @returns the throughput of programs with sidecars, divided by that of each installed rival. */
function programRatios(rows: readonly BenchRow[]) {
  const goals = [
    ["SDK", 64, "nats jetstream", ">= 1"],
    ["SDK", 64, "bullmq", ">= 4"],
    ["SDK", 1, "bullmq", ">= 1"],
    ["HTTP", 64, "bullmq", ">= 1.5"],
    ["Python asyncio", 64, "celery", ">= 3"],
    ["Python threads", 64, "celery", ">= 3"],
    ["Python add_many", 64, "celery", ">= 3"],
    ["Python add_many", 64, "celery, group", ">= 3"],
  ] as const;
  return goals
    .map(([client, inFlight, rival, goal]) => {
      const name = caseName(inFlight, "free");
      const value = rateOf(rows, name, `spillway, ${client}`) / rateOf(rows, name, rival);
      return ratio(`${client} ÷ ${rival}, ${name}`, value, goal);
    })
    .filter(({ value }) => !Number.isNaN(value));
}

/** @returns the throughput of the embedded engine, divided by that of each installed rival. */
function embeddedRatios(rows: readonly BenchRow[], placement: Placement) {
  const goals = { "nats jetstream": ">= 6", bullmq: ">= 20" } as const;
  const rate = (inFlight: number, system: string): number =>
    rateOf(rows, caseName(inFlight, placement), system);
  return Object.entries(goals).flatMap(([rival, goal]) =>
    [64, 256]
      .map((inFlight) => ({ inFlight, value: rate(inFlight, embedded) / rate(inFlight, rival) }))
      .filter(({ value }) => !Number.isNaN(value))
      .map(({ inFlight, value }) =>
        ratio(`embedded ÷ ${rival}, ${caseName(inFlight, placement)}`, value, goal),
      ),
  );
}

/** How much slower items are that outlive their process, each system at its highest rate. */
function durableRatios(rows: readonly BenchRow[]) {
  const highest = (system: string): number =>
    Math.max(...durableFlights.map((it) => rateOf(rows, caseName(it, "free"), system)));
  const disk = highest(`${embedded}, Disk`) / highest("nats jetstream, file");
  const name = "embedded Disk ÷ nats jetstream, file, highest rates";
  return Number.isNaN(disk) ? [] : [ratio(name, disk, ">= 2")];
}

function rateOf(rows: readonly BenchRow[], name: string, system: string): number {
  return rows.find((row) => row.case === name && row.system === system)?.median ?? Number.NaN;
}
