/**
 * The part `features` times what a queue does besides plain adds and drains, through each interface
 * that has it, and in BullMQ and pg-boss. Each case runs at its size and at a tenth of it, and is
 * compared with a plain case through the same interface.
 *
 * All jobs belong to one tenant. Its 100,000 dead jobs do not fit into a default queue in memory,
 * so that has a higher `queue.maxJobs`, and its sidecars have no memory limit.
 * With PostgreSQL, an add with a unique key or a schedule ends before the primary has merged it.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { pythonPath } from "../../../support/python.ts";
import { askChild, nextMessage } from "../../children.ts";
import { idleCpuTimeUs } from "../../cpu-time.ts";
import { type BenchRatio, ratio } from "../../report.ts";
import type { Figures, Part } from "../../sessions/part.ts";
import { type QueueSystem, startRival, startSpillway } from "../queue-system.ts";
import { inRounds, type Plan } from "../rounds.ts";
import type { Command } from "./calls.ts";
import type { DriverName } from "./drivers.ts";

type Store = "Memory" | "Postgres";

interface Step {
  /** A step without a title only prepares the next. */
  readonly title?: string;
  readonly command: Command;
  /** The title of the plain case. */
  readonly plain?: string;
  /** The most time that an item should take, in items of the plain case. */
  readonly goal?: number;
  /** It changes nothing, so all interfaces can use the same jobs. */
  readonly isRead?: true;
}

/** Its steps run in order, on an empty queue. */
interface Trial {
  readonly count: number;
  readonly steps: readonly Step[];
}

const [bulkAdd, singleAdds, drain] = ["bulk add", "single adds", "add and drain"];

const addCount = 5_000;

const trialOf = (count: number, ...steps: Step[]): Trial => ({ count, steps });
const addWith = (what: string, command: Command, count = addCount): Trial =>
  trialOf(count, { title: `bulk add ${what}`, command, plain: bulkAdd, goal: 2 });

const trials: readonly Trial[] = [
  trialOf(addCount, { title: bulkAdd, command: "add" }),
  addWith("with idempotency keys", "addIdempotent"),
  addWith("with unique keys", "addUnique"),
  addWith("with a cost", "addCostly"),
  addWith("of schedules", "addSchedules", 10_000),
  trialOf(addCount, { title: singleAdds, command: "addSingly" }),
  trialOf(
    10_000,
    { title: "configure tenants", command: "configure", plain: singleAdds, goal: 2 },
    { command: "unconfigure" },
  ),
  trialOf(addCount, { title: drain, command: "addAndDrain" }),
  trialOf(10_000, { title: "batch and its results", command: "batch", plain: drain, goal: 2 }),
  trialOf(
    100_000,
    { command: "addDead" },
    { title: "list", command: "list", plain: bulkAdd, goal: 2, isRead: true },
    { title: "redrive", command: "redrive", plain: bulkAdd, goal: 4 },
    { title: "erase", command: "erase", plain: bulkAdd, goal: 4 },
  ),
];

/** These run in the worker's pod. */
const workerCommands: readonly Command[] = ["addAndDrain", "batch", "addDead"];

interface Program {
  readonly child: ChildProcess;
  readonly commands: readonly Command[];
}

interface Programs {
  readonly producer: Program;
  readonly worker: Program;
}

/** One interface of a system. */
interface Caller {
  readonly name: string;
  readonly system: QueueSystem;
  readonly own: Programs;
  /** They run the steps without a title. */
  readonly helpers: Programs;
}

export const features: Part<Plan> = async (plan, figures, progress) => {
  const ratios: BenchRatio[] = [];
  for (const store of ["Memory", "Postgres"] as const) {
    await using stack = new AsyncDisposableStack();
    const callers = await startCallers(stack, store);
    // Otherwise the plain cases, which come first, would run before the code is compiled.
    for (const { own } of callers) await ask(own, "add", plan.share * addCount);
    for (const trial of trials) {
      const titled = trial.steps.filter(({ title }) => title !== undefined);
      const able = callers.filter(({ own }) =>
        titled.every(({ command }) => own.producer.commands.includes(command)),
      );
      progress(`${store}: ${titled.map(({ title }) => title).join(", ")}`);
      const run = { store, trial, callers: able };
      await measureTrial(plan, figures, run);
      ratios.push(...ratiosOf(plan, figures, run));
    }
  }
  return ratios;
};

interface Run {
  readonly store: Store;
  readonly trial: Trial;
  readonly callers: readonly Caller[];
}

function caseOf(store: Store, title: string, count: number): string {
  return `${store}: ${title}, ${count.toLocaleString("en")}`;
}

function ratiosOf({ share }: Plan, { rows }: Figures, { store, trial, callers }: Run) {
  const count = share * trial.count;
  const ratios: BenchRatio[] = [];
  for (const { name } of callers.filter(({ system }) => system.name === "spillway")) {
    const rate = (title = "", at: number) =>
      rows.find((it) => it.case === caseOf(store, title, at) && it.system === name)?.median;
    for (const { title, plain, goal = 0 } of trial.steps) {
      const [usual, large] = [rate(title, count / 10), rate(title, count)];
      const plainRate = rate(plain, share * addCount);
      const subject = `${store}, ${name}: time of ${title}`;
      if (usual === undefined) continue;
      if (large) ratios.push(ratio(`${subject} ÷ at a tenth`, usual / large, "<= 1.5"));
      if (plainRate === undefined) continue;
      ratios.push(ratio(`${subject} ÷ ${plain}`, plainRate / (large ?? usual), `<= ${goal}`));
    }
  }
  return ratios;
}

/**
 * The full size has one round, because all cases together take minutes. For the same reason, only
 * one interface of each system changes the largest backlog. The others would only repeat its calls.
 */
async function measureTrial(plan: Plan, figures: Figures, run: Run): Promise<void> {
  const { trial, callers } = run;
  const count = plan.share * trial.count;
  const isLong = trial.steps.some(({ isRead }) => isRead);
  const usual = isLong
    ? { ...plan, warmRounds: 0, rounds: 1 }
    : { ...plan, warmRounds: Math.min(plan.warmRounds, 1), rounds: Math.min(plan.rounds, 3) };
  await inRounds(usual, figures, callers, (it, own) =>
    measureSteps(own, { ...run, callers: [it] }, count / 10),
  );
  for (const group of Map.groupBy(callers, (it) => (isLong ? it.system : it)).values()) {
    await measureSteps(figures, { ...run, callers: group }, count);
  }
}

/** The first caller runs all steps, and the others those that only read. */
async function measureSteps(figures: Figures, { store, trial, callers }: Run, count: number) {
  const [first] = callers;
  if (first === undefined) return;
  await clear(first);
  for (const { title, command, isRead } of trial.steps) {
    if (title === undefined) {
      await ask(first.helpers, command, count);
      // The plans of pg-boss depend on statistics.
      if (first.name === "pg-boss") await first.system.analyze();
      continue;
    }
    for (const { name, system, own } of isRead ? callers : [first]) {
      const pids = [own.producer, own.worker].map(({ child }) => child.pid ?? 0);
      const cpuUs = () => system.cpuUs.all + idleCpuTimeUs(pids);
      const [beforeUs, startMs] = [cpuUs(), performance.now()];
      await ask(own, command, count);
      const perSecond = (1_000 * count) / (performance.now() - startMs);
      const benchCase = caseOf(store, title, count);
      figures.add(benchCase, name, "items/s", perSecond);
      figures.add(`${benchCase}, CPU`, name, "µs/item", (cpuUs() - beforeUs) / count);
    }
  }
}

async function clear({ system, helpers }: Caller): Promise<void> {
  const isOwn = system.name === "spillway";
  // An erasure would wait for all merges. The primary is busy with the first of these rows.
  const unmerged =
    "select row_id from spillway.jobs where state = 'unmerged' order by 1 offset 1000";
  if (isOwn) await system.query(`delete from spillway.jobs where row_id in (${unmerged})`);
  await ask(helpers, "clear", 0);
  // A tombstone slows every statement of its Demand, and most Demands have none.
  if (isOwn) await system.query("delete from spillway.tombstones");
}

/** @throws {Error} unless the command has handled that many items. */
async function ask(programs: Programs, command: Command, count: number): Promise<void> {
  const { child } = programs[workerCommands.includes(command) ? "worker" : "producer"];
  const handled = await askChild<number>(child, { command, count }, command);
  if (handled !== count) throw new Error(`${command} has handled ${handled} of ${count} items`);
}

async function startCallers(stack: AsyncDisposableStack, store: Store): Promise<Caller[]> {
  const queue = { workerAdds: true, memorySpec: { queue: { maxJobs: 120_000 } } } as const;
  const plan = { name: "spillway", store, queues: { "queue-0": queue } };
  const system = await startSpillway(stack, { ...plan, hasDefaultLimit: store === "Postgres" });
  const helpers = await startPrograms(stack, "TypeScript", system.addresses);
  const callers: Caller[] = [{ name: "TypeScript", system, own: helpers, helpers }];
  const database = { producer: system.databaseUri, worker: system.databaseUri };
  for (const name of [
    "Python",
    "HTTP",
    ...(store === "Postgres" ? ["SQL" as const] : []),
  ] as const) {
    const own = await startPrograms(stack, name, name === "SQL" ? database : system.addresses);
    callers.push({ name, system, own, helpers });
  }
  const name = store === "Memory" ? "bullmq" : "pg-boss";
  const rival = await startRival(stack, name);
  const own = await startPrograms(stack, name, rival.addresses);
  return [...callers, { name, system: rival, own, helpers: own }];
}

async function startPrograms(
  stack: AsyncDisposableStack,
  name: DriverName | "Python",
  addresses: QueueSystem["addresses"],
): Promise<Programs> {
  const [program, file] =
    name === "Python" ? [pythonPath(), "driver.py"] : [process.execPath, "drivers.ts"];
  const start = async (address: string): Promise<Program> => {
    const child = spawn(program, [join(import.meta.dirname, file), name, address], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      env: { ...process.env, NODE_OPTIONS: "--disable-warning=ATTEMPT_FAILED" },
    });
    stack.defer(() => void child.kill("SIGKILL"));
    return { child, commands: await nextMessage(child, name) };
  };
  return { producer: await start(addresses.producer), worker: await start(addresses.worker) };
}
