/**
 * Question: how fast does Celery drain tasks of 10 ms through the SQS listener, beside Redis?
 * Method: the same Celery, with the settings of docs/jobs/keep-your-framework.md and two worker
 * processes, which is its default on two cores. The brokers take turns. The queue is replicated in
 * two sidecars, while Redis has no replica. The CPU time is that of the worker and the broker.
 * Not measured: sending, results, or the start of the worker.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { installApp } from "../../frameworks/install.ts";
import { pythonApp, startSqsSidecars, variablesOf } from "../../frameworks/sqs-page.ts";
import { eventually } from "../../support/eventually.ts";
import { cpuTimeUs } from "../cpu-time.ts";
import { benchOf } from "../parts.ts";
import { ratio } from "../report.ts";
import type { Figures } from "../sessions/part.ts";
import { startRedis } from "../sessions/redis.ts";

const plans = { small: { rounds: 1, tasks: 300 }, real: { rounds: 3, tasks: 5_000 } };
type Plan = (typeof plans)["real"];

interface Broker {
  readonly name: string;
  readonly pids: readonly number[];
  readonly variables: (program: "web" | "worker") => object;
}

export const runBench = benchOf<Plan>({ drain }, plans);

async function drain({ rounds, tasks }: Plan, figures: Figures, progress: (line: string) => void) {
  await using stack = new AsyncDisposableStack();
  const app = await installApp(pythonApp);
  const sidecars = stack.adopt(await startSqsSidecars("celery"), (it) => it.close());
  const redis = await startRedis((port, data) => ["--port", String(port), "--dir", data]);
  stack.defer(() => redis.close());
  const onRedis = { CELERY_BROKER_URL: `redis://127.0.0.1:${redis.setup.port}` };
  const brokers: Broker[] = [
    {
      name: "spillway",
      pids: sidecars.pids,
      variables: (it) => variablesOf("Celery", sidecars.ports[it]),
    },
    { name: "redis-server", pids: redis.pids, variables: () => onRedis },
  ];
  const name = "tasks of 10 ms";
  for (let round = 0; round < rounds; round++) {
    for (const broker of round % 2 === 0 ? brokers : brokers.toReversed()) {
      const { perSecond, workerUs, brokerUs } = await measure(app, broker, tasks);
      progress(`round ${round + 1}, ${broker.name}: ${perSecond.toFixed(1)} tasks/s`);
      figures.add(name, broker.name, "tasks/s", perSecond);
      figures.add(`${name}, CPU of the worker`, broker.name, "µs/task", workerUs);
      figures.add(`${name}, CPU of the broker`, broker.name, "µs/task", brokerUs);
    }
  }
  const value = figures.median(name, "spillway") / figures.median(name, "redis-server");
  return [ratio(`${name}: Celery on Spillway ÷ on Redis`, value, ">= 0.8")];
}

async function measure(app: string, broker: Broker, tasks: number) {
  const python = (program: "web" | "worker", args: string) =>
    spawn(join(app, ".venv/bin/python"), ["-B", "-Wignore", ...args.split(" ")], {
      cwd: import.meta.dirname,
      env: { PYTHONPATH: app, ...broker.variables(program) },
      stdio: ["ignore", "pipe", "inherit"],
    });
  const [code] = await once(python("web", `tasks.py ${tasks}`), "exit");
  if (code !== 0) throw new Error(`sending to ${broker.name} has failed`);
  const worker = python("worker", "-m celery -A tasks --quiet worker --concurrency 2");
  const exited = once(worker, "exit");
  let done = 0;
  worker.stdout.on("data", (chunk: Buffer) => (done += chunk.length));
  const sampleAt = async (count: number) => {
    await eventually(() => done >= count, { timeoutMs: 600_000, intervalMs: 20 });
    const children = execFileSync("pgrep", ["-P", String(worker.pid)], { encoding: "utf8" });
    const workerUs = cpuTimeUs(`${children}${worker.pid}`.split("\n").map(Number));
    return { atMs: performance.now(), done, workerUs, brokerUs: cpuTimeUs(broker.pids) };
  };
  try {
    const first = await sampleAt(1);
    const last = await sampleAt(tasks);
    const count = last.done - first.done;
    return {
      perSecond: (1_000 * count) / (last.atMs - first.atMs),
      workerUs: (last.workerUs - first.workerUs) / count,
      brokerUs: (last.brokerUs - first.brokerUs) / count,
    };
  } finally {
    worker.kill();
    await exited;
  }
}
