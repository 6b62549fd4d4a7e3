/**
 * The part `features` times what a queue does besides plain adds and drains, through each interface
 * that has it, and in BullMQ and pg-boss. Each case runs at its size and at a tenth of it, and is
 * compared with a plain case through the same interface.
 *
 * All jobs belong to one tenant, which may have only 8/9 of a queue. So `queue.maxJobs` is raised.
 * With PostgreSQL, an add with a unique key or a schedule ends before the primary has merged it.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { pythonPath } from "../../../support/python.ts";
import { askChild, nextMessage } from "../../children.ts";
import { idleCpuTimeUs } from "../../cpu-time.ts";
import { type BenchRatio, ratio } from "../../report.ts";
import { Figures, type Part } from "../../sessions/part.ts";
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
}

/** Its steps run in order, on an empty queue. */
interface Trial {
  readonly count: number;
  readonly steps: readonly Step[];
}

const [bulkAdd, singleAdds, drain] = ["bulk add", "single adds", "add and drain"];

const trialOf = (step: Step): Trial => ({ count: 10_000, steps: [step] });
const addWith = (what: string, command: Command): Trial =>
  trialOf({ title: `bulk add ${what}`, command, plain: bulkAdd, goal: 2 });

const trials: readonly Trial[] = [
  trialOf({ title: bulkAdd, command: "add" }),
  addWith("with idempotency keys", "addIdempotent"),
  addWith("with unique keys", "addUnique"),
  addWith("with a cost", "addCostly"),
  addWith("of schedules", "addSchedules"),
  trialOf({ title: singleAdds, command: "addSingly" }),
  {
    count: 10_000,
    steps: [
      { title: "configure tenants", command: "configure", plain: singleAdds, goal: 2 },
      { command: "unconfigure" },
    ],
  },
  trialOf({ title: drain, command: "addAndDrain" }),
  trialOf({ title: "batch and its results", command: "batch", plain: drain, goal: 2 }),
  {
    count: 100_000,
    steps: [
      { command: "addDead" },
      { title: "list", command: "list", plain: bulkAdd, goal: 2 },
      { title: "redrive", command: "redrive", plain: bulkAdd, goal: 4 },
      { title: "erase", command: "erase", plain: bulkAdd, goal: 4 },
    ],
  },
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
    for (const trial of trials) {
      const titled = trial.steps.filter(({ title }) => title !== undefined);
      const able = callers.filter(({ own }) =>
        titled.every(({ command }) => own.producer.commands.includes(command)),
      );
      progress(`${store}: ${titled.map(({ title }) => title).join(", ")}`);
      await measureTrial(plan, figures, { store, trial, callers: able });
      for (const { name } of able.filter((it) => it.system.name === "spillway")) {
        const count = plan.share * trial.count;
        const plainCount = plan.share * 10_000;
        for (const { title = "", plain, goal = 0 } of titled) {
          const rate = (of: string, at: number) => figures.median(caseOf(store, of, at), name);
          const growth = rate(title, count / 10) / rate(title, count);
          const subject = `${store}, ${name}: time of ${title}`;
          ratios.push(ratio(`${subject} ÷ at a tenth of the size`, growth, "<= 1.5"));
          if (plain === undefined) continue;
          const gap = rate(plain, plainCount) / rate(title, count);
          ratios.push(ratio(`${subject} ÷ ${plain}`, gap, `<= ${goal}`));
        }
      }
    }
  }
  return ratios;
};

function caseOf(store: Store, title: string, count: number): string {
  return `${store}: ${title}, ${count.toLocaleString("en")}`;
}

/** The large size has one round, because all of them together take minutes. */
async function measureTrial(
  plan: Plan,
  figures: Figures,
  { store, trial, callers }: { store: Store; trial: Trial; callers: readonly Caller[] },
): Promise<void> {
  const measure = async (caller: Caller, own: Figures, count: number) => {
    const { name, system, helpers } = caller;
    await ask(helpers, "clear", 0);
    const pids = Object.values(caller.own).map(({ child }: Program) => child.pid ?? 0);
    const cpuUs = () => system.cpuUs.all + idleCpuTimeUs(pids);
    for (const { title, command } of trial.steps) {
      if (title === undefined) {
        await ask(helpers, command, count);
        // The plans of pg-boss depend on statistics.
        if (system.name === "pg-boss") await system.analyze();
        continue;
      }
      const [beforeUs, startMs] = [cpuUs(), performance.now()];
      await ask(caller.own, command, count);
      const perSecond = (1_000 * count) / (performance.now() - startMs);
      own.add(caseOf(store, title, count), name, "items/s", perSecond);
      own.add(`${caseOf(store, title, count)}, CPU`, name, "µs/item", (cpuUs() - beforeUs) / count);
    }
  };
  const count = plan.share * trial.count;
  const isShort = trial.count <= 10_000;
  const usual = {
    ...plan,
    warmRounds: isShort ? plan.warmRounds : 0,
    rounds: Math.min(plan.rounds, isShort ? 3 : 1),
  };
  await inRounds(usual, figures, callers, (it, own) => measure(it, own, count / 10));
  for (const caller of callers) await measure(caller, figures, count);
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
  const system = await startSpillway(stack, plan);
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
