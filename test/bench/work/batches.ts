/**
 * Question: how fast is a batch with its parent, beside a flow of BullMQ? Does a large one slow
 * down, fill the parent, or keep an urgent job out? How long does a bulk cancel take? And what
 * does all that cost a job that uses none of it?
 * Method: three programs with the SDK and real sidecars under `spillway up`: one adds, one runs the
 * parent, and one the children, which do nothing, 256 at once. The queue is replicated, with the
 * default limits. BullMQ has the same programs, and one Redis without a replica. The time is from
 * the add of the parent to its result. For the cancel, the queue may hold a tenth more than the
 * jobs that are cancelled, so that other adds have room. Plain jobs are added and drained by the
 * programs and sidecars of this checkout and of an earlier one, in turn.
 * Not measured: PostgreSQL, and children that work.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildRevision } from "../../support/releases.ts";
import { repository } from "../../support/running-folder.ts";
import { askChild, nextMessage } from "../children.ts";
import { withCpuTime } from "../cpu-time.ts";
import { type BenchOutcome, type BenchSize, ratio } from "../report.ts";
import { Figures } from "../sessions/part.ts";
import { startSidecars } from "../sidecars.ts";
import type { Command } from "./batches-program.ts";
import { bullSystem } from "./bull.ts";
import type { Command as PlainCommand } from "./replicated-program.ts";
import { concurrency, type Spawn } from "./system.ts";
import { awaitRoles, startReplicatedSidecars } from "./through-sidecars.ts";

const plans = {
  small: { rounds: 1, batch: 1_000, large: 5_000, cancelled: 2_000 },
  real: { rounds: 5, batch: 10_000, large: 1_000_000, cancelled: 100_000 },
} as const;

type Plan = (typeof plans)[BenchSize];
type Progress = (line: string) => void;

/** The last commit without kinds, checkpoints and batches. */
const baseline = "aab89761";

const system = "spillway, SDK, replicated";
const quiet: Spawn = (command, args) => spawn(command, args, { stdio: "ignore" });
const named = (count: number): string => count.toLocaleString("en");

function ask(program: ChildProcess, command: Command | PlainCommand): Promise<number> {
  return askChild(program, command, "a program");
}

export async function measureBatches(size: BenchSize, progress: Progress): Promise<BenchOutcome> {
  const plan = plans[size];
  const figures = new Figures();
  const ratios = [
    ...(await measureFanOut(plan, figures, progress)),
    ...(await measureCancel(plan, figures)),
    ...(await measurePlainJobs(plan, figures, progress)),
  ];
  return { rows: figures.rows, ratios };
}

async function startPrograms(stack: AsyncDisposableStack, queue: object = {}) {
  const names = ["web", "parent", "worker"];
  const manifest = (kind: string, name: string, apps: string[], spec: object) => ({
    ...{ apiVersion: "spillway.dev/v1alpha1", kind, metadata: { name } },
    spec: {
      contract: { json: name },
      selector: { matchExpressions: [{ key: "app", operator: "In", values: apps }] },
      ...spec,
    },
  });
  const manifests = [
    manifest("Demand", "parents", ["web", "parent"], { store: "Memory" }),
    manifest("Demand", "children", ["web", "parent"], { store: "Memory", queue }),
    manifest("Capability", "parents", ["parent"], {}),
    manifest("Capability", "children", ["worker"], { concurrency }),
  ];
  const sidecars = await startSidecars(quiet, { programs: names, manifests });
  stack.defer(() => sidecars.close());
  const redis = await bullSystem.prepare(quiet);
  stack.defer(() => redis.close());
  const start = async (index: number): Promise<ChildProcess> => {
    const args = [sidecars.socketPaths[index] ?? "", String(redis.setup.port)];
    const program = fork(new URL("./batches-program.ts", import.meta.url), args);
    stack.defer(() => void program.kill("SIGKILL"));
    await nextMessage(program, "a program");
    return program;
  };
  const [web, parent, worker, other] = await Promise.all([start(0), start(1), start(2), start(0)]);
  await ask(parent, { type: "parents" });
  await ask(worker, { type: "children" });
  const own = [web, parent, worker].map(({ pid = 0 }) => pid);
  const pids = { batch: [...own, ...sidecars.pids], flow: [...own, ...redis.pids] };
  return { web, parent, other, pids };
}

async function measureFanOut({ rounds, batch, large }: Plan, figures: Figures, progress: Progress) {
  await using stack = new AsyncDisposableStack();
  const { web, parent, other, pids } = await startPrograms(stack);
  const run = async (type: "batch" | "flow", count: number, isCounted = true) => {
    const { tookMs, cpuEachUs } = await withCpuTime(pids[type], async () => ({
      count,
      tookMs: await ask(web, { type, count }),
    }));
    const name = `a batch of ${named(count)}`;
    const of = type === "flow" ? "bullmq, flow" : system;
    if (isCounted) figures.add(name, of, "jobs/s", (1_000 * count) / tookMs);
    if (isCounted) figures.add(`${name}, CPU`, of, "µs/job", cpuEachUs);
  };
  // The first two rounds warm the processes up.
  for (let round = -1; round <= rounds; round += 1) {
    progress(`batches: round ${round} of ${rounds}`);
    for (const type of ["batch", "flow"] as const) await run(type, batch, round > 0);
  }
  progress(`a batch of ${named(large)}`);
  await ask(other, { type: "trickle", until: "done" });
  await run("batch", large);
  const urgentMs = await ask(other, { type: "rest" });
  const status = readFileSync(`/proc/${parent.pid}/status`, "utf8");
  const peakMiB = Number(/VmHWM:\s+(\d+) kB/.exec(status)?.[1]) / 1_024;
  const few = `a batch of ${named(batch)}`;
  const many = `a batch of ${named(large)}`;
  const rate = figures.median(few, system);
  return [
    ratio(`${few} ÷ a flow of BullMQ`, rate / figures.median(few, "bullmq, flow"), ">= 1"),
    ratio(`rate of ${many} ÷ ${few}`, figures.median(many, system) / rate, ">= 0.8"),
    ratio(`peak memory of the parent's program with ${many}, MiB`, peakMiB, "<= 200"),
    ratio("longest time to the result of an urgent add meanwhile, s", urgentMs / 1_000, "<= 1"),
  ];
}

async function measureCancel({ rounds, cancelled: count }: Plan, figures: Figures) {
  await using stack = new AsyncDisposableStack();
  const { web, other } = await startPrograms(stack, { maxJobs: Math.ceil(1.1 * count) });
  const cancel = `cancel ${named(count)} jobs`;
  const add = "longest other add meanwhile";
  for (let round = 0; round < Math.min(rounds, 3); round += 1) {
    await ask(web, { type: "fill", count });
    await ask(other, { type: "trickle", until: "added" });
    figures.add(cancel, system, "s", (await ask(web, { type: "cancel", count })) / 1_000);
    figures.add(add, system, "ms", await ask(other, { type: "rest" }));
  }
  return [
    ratio(`${cancel}, s`, figures.median(cancel, system), "<= 5"),
    ratio(`${add}, ms`, figures.median(add, system), "<= 250"),
  ];
}

async function measurePlainJobs({ rounds, batch }: Plan, figures: Figures, progress: Progress) {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), "spillway-before-")));
  const checkouts = { before: buildRevision(baseline, folder.path), [system]: repository };
  const cpu = "a plain job, CPU";
  const runs = new Map<string, () => Promise<number>>();
  for (const [name, checkout] of Object.entries(checkouts)) {
    const sidecars = await startReplicatedSidecars(quiet, 1, checkout);
    stack.defer(() => sidecars.close());
    const { forwarder } = await awaitRoles(sidecars);
    const start = async (index: number): Promise<ChildProcess> => {
      const args = [sidecars.socketPaths[index] ?? "", ...sidecars.demands];
      const program = fork(join(checkout, "test/bench/work/replicated-program.ts"), args);
      stack.defer(() => void program.kill("SIGKILL"));
      await nextMessage(program, "a program");
      return program;
    };
    const [worker, producer] = await Promise.all([start(0), start(1 + forwarder)]);
    const pids = [...sidecars.pids, worker.pid ?? 0, producer.pid ?? 0];
    const load = async () => {
      await ask(producer, { type: "fill", count: 2 * batch, keys: 1 });
      await ask(worker, { type: "drain", count: 2 * batch });
      return { count: 2 * batch };
    };
    runs.set(name, async () => (await withCpuTime(pids, load)).cpuEachUs);
  }
  for (let round = -1; round <= 2 * rounds; round += 1) {
    progress(`plain jobs: round ${round} of ${2 * rounds}`);
    for (const [name, run] of runs) {
      const us = await run();
      if (round > 0) figures.add(cpu, name, "µs/job", us);
    }
  }
  const share = figures.median(cpu, system) / figures.median(cpu, "before");
  return [ratio(`${cpu} ÷ before`, share, "<= 1.05")];
}
