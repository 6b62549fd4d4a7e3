/** The client library of each queue, behind one interface. */
import { join } from "node:path";
import type { WorkOptions } from "pg-boss";
import type * as Sdk from "../../../clients/typescript/index.ts";

export interface Job {
  readonly text: string;
  /** When its add was called, on the machine's monotonic clock. */
  readonly addedAtMs?: number;
}

export interface ClientSetup {
  /** A socket's path, or the URI of a server. */
  readonly address: string;
  readonly queues: readonly string[];
  /** The built checkout whose SDK is used. */
  readonly checkout?: string;
}

interface Client {
  /** Adds the jobs with one call. */
  add(queue: string, jobs: readonly [Job, ...Job[]]): Promise<unknown>;
  /** Works for all queues. @returns a function that stops the worker. */
  work(slots: number, run: (job: Job) => Promise<void>): Promise<() => Promise<unknown>>;
}

async function spillway({ address, queues, checkout = "" }: ClientSetup): Promise<Client> {
  const sdk: typeof Sdk = await import(join(checkout, "dist/library/index.js"));
  sdk.CML.Config.useSidecar(address);
  const demands = new Map<string, Sdk.Demand<Job, void>>();
  return {
    add(name, jobs) {
      const demand = demands.get(name) ?? new sdk.Demand<Job, void>(name);
      demands.set(name, demand);
      return jobs.length === 1 ? demand.add(jobs[0]) : demand.addMany(jobs);
    },
    async work(concurrency, run) {
      const all = queues.map((name) => new sdk.Capability({ name, json: name, concurrency }, run));
      return () => Promise.all(all.map((it) => it.close()));
    },
  };
}

async function graphile({ address, queues }: ClientSetup, worker = {}): Promise<Client> {
  const { Logger, makeWorkerUtils, run: start } = await import("graphile-worker");
  const options = { connectionString: address, logger: new Logger(() => () => undefined) };
  const utils = await makeWorkerUtils(options);
  await utils.migrate();
  return {
    add: (identifier, jobs) =>
      jobs.length === 1
        ? utils.addJob(identifier, jobs[0])
        : utils.addJobs(jobs.map((payload) => ({ identifier, payload }))),
    async work(concurrency, run) {
      const task = (job: unknown) => run(job as Job);
      const taskList = Object.fromEntries(queues.map((name) => [name, task]));
      const runner = await start({ ...options, concurrency, taskList, preset: { worker } });
      return () => runner.stop();
    },
  };
}

async function boss(
  { address, queues: [queue = ""] }: ClientSetup,
  optionsOf = (slots: number): WorkOptions => ({ localConcurrency: slots }),
  notify = false,
): Promise<Client> {
  const { PgBoss } = await import("pg-boss");
  const client = await new PgBoss({ connectionString: address, useListenNotify: notify }).start();
  await client.createQueue(queue, { notify });
  return {
    add: (name, jobs) =>
      client.insert(
        name,
        jobs.map((data) => ({ data })),
      ),
    async work(slots, run) {
      await client.work<Job>(queue, optionsOf(slots), async (jobs) => {
        await Promise.all(jobs.map(({ data }) => run(data)));
      });
      return () => client.offWork(queue);
    },
  };
}

async function bullmq({ address, queues: [name = ""] }: ClientSetup): Promise<Client> {
  const { Queue, Worker } = await import("bullmq");
  const connection = { url: address };
  const queue = new Queue<Job>(name, { connection });
  return {
    add: (_, jobs) =>
      jobs.length === 1
        ? queue.add(name, jobs[0])
        : queue.addBulk(jobs.map((data) => ({ name, data }))),
    async work(concurrency, run) {
      const worker = new Worker<Job>(name, ({ data }) => run(data), { connection, concurrency });
      return () => worker.close();
    },
  };
}

/** "batches" are the fastest documented settings, in which a worker holds jobs that wait. */
export const clients = {
  spillway,
  bullmq,
  "graphile-worker": graphile,
  "graphile-worker, batches": (setup: ClientSetup) =>
    graphile(setup, { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }),
  "pg-boss": boss,
  "pg-boss, batches": (setup: ClientSetup) =>
    boss(
      setup,
      (batchSize) => ({
        batchSize,
        notifyPollingIntervalSeconds: 0.5,
        pollingIntervalSeconds: 0.5,
        burstWhenBatchFull: true,
      }),
      true,
    ),
};

export type ClientName = keyof typeof clients;
