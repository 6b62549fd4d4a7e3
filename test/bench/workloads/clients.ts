/** The client library of each queue, behind one interface. */
import { join } from "node:path";
import type { PoolClient } from "pg";
import type { ConstructorOptions, WorkOptions } from "pg-boss";
import type * as Sdk from "../../../clients/typescript/index.ts";

export interface Job {
  readonly text: string;
  /** A payload of many small values. They cost much more to validate and to parse than `text`. */
  readonly records?: readonly object[];
  /** When its add was called, on the machine's monotonic clock. */
  readonly addedAtMs?: number;
  /** These three are those of floods.ts. */
  readonly trial?: number;
  readonly runMs?: number;
  readonly dies?: true;
  /** Spillway's worker adds so many jobs like this one in a batch. */
  readonly children?: number;
}

export type AddOptions = Pick<
  Sdk.JobOptions,
  "tenant" | "priority" | "uniqueKey" | "idempotencyKey" | "maxAttempts" | "cron" | "timeZone"
> & { readonly runAt?: Date };

export interface ClientSetup {
  /** A socket's path, or the URI of a server. */
  readonly address: string;
  readonly queues: readonly string[];
  /** The built checkout whose SDK is used. */
  readonly checkout?: string;
}

export interface Client {
  /** Adds the jobs with one call. graphile-worker takes no options. */
  add(
    queue: string,
    jobs: readonly [Job, ...Job[]],
    optionsOf?: (index: number) => AddOptions,
  ): Promise<unknown>;
  /** Adds a job in the open transaction of `sql`. */
  addInTransaction?(sql: PoolClient, queue: string, job: Job): Promise<unknown>;
  /** Removes the jobs that wait. */
  clear?(queue: string): Promise<unknown>;
  /** Works for all queues. @returns a function that stops the worker. */
  work(slots: number, run: (job: Job) => Promise<void>): Promise<() => Promise<unknown>>;
  /** Only Spillway has these two. */
  tenant?(queue: string, name: string): Sdk.Tenant;
  readonly sdk?: typeof Sdk;
}

/**
 * Numbers the jobs of each tenant from 1. As priorities, these make the tenants take turns in a
 * queue that knows no tenants. A job's own priority then counts for nothing.
 */
class Places {
  readonly #last = new Map<string, number>();

  next(tenant: string): number {
    const place = (this.#last.get(tenant) ?? 0) + 1;
    this.#last.set(tenant, place);
    return place;
  }

  clear(): void {
    this.#last.clear();
  }
}

async function spillway({ address, queues, checkout = "" }: ClientSetup): Promise<Client> {
  const sdk: typeof Sdk = await import(join(checkout, "dist/library/index.js"));
  sdk.config.useSidecar(address);
  const demands = new Map<string, Sdk.Demand<Job, void>>();
  const demandOf = (name: string) => {
    const demand = demands.get(name) ?? new sdk.Demand<Job, void>(name);
    demands.set(name, demand);
    return demand;
  };
  const fanOut = async (name: string, { children, ...child }: Job, context: Sdk.WorkContext) => {
    await context.batch("flood", demandOf(name), Array<Job>(children ?? 0).fill(child));
  };
  return {
    add: (name, jobs, optionsOf) =>
      jobs.length === 1
        ? demandOf(name).add(jobs[0], optionsOf?.(0))
        : demandOf(name).addMany(jobs, optionsOf && ((_, index) => optionsOf(index))),
    addInTransaction: (sql, name, job) => demandOf(name).addInTransaction(sql, job),
    tenant: (name, tenant) => demandOf(name).tenant(tenant),
    sdk,
    clear: (name) => demandOf(name).cancelMany({ all: true }),
    async work(concurrency, run) {
      const all = queues.map((name) => {
        const work = (job: Job, context: Sdk.WorkContext) =>
          job.children === undefined ? run(job) : fanOut(name, job, context);
        return new sdk.Capability({ name, json: name, concurrency }, work);
      });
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
    addInTransaction: (sql, name, job) =>
      sql.query("select graphile_worker.add_job($1, $2::json)", [name, JSON.stringify(job)]),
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
  settings: ConstructorOptions = {},
): Promise<Client> {
  const { PgBoss } = await import("pg-boss");
  const client = await new PgBoss({ connectionString: address, ...settings }).start();
  await client.createQueue(queue, { notify: settings.useListenNotify ?? false });
  const places = new Places();
  const fieldsOf = ({
    tenant = "",
    runAt,
    uniqueKey,
    idempotencyKey,
    maxAttempts,
  }: AddOptions) => ({
    group: { id: tenant },
    priority: -places.next(tenant),
    ...(runAt && { startAfter: runAt }),
    ...(uniqueKey && { singletonKey: `${tenant}/${uniqueKey}` }),
    ...(idempotencyKey && { id: idempotencyKey }),
    ...(maxAttempts && { retryLimit: maxAttempts - 1 }),
  });
  return {
    add: (name, jobs, addOptionsOf) =>
      client.insert(
        name,
        jobs.map((data, index) => ({ data, ...(addOptionsOf && fieldsOf(addOptionsOf(index))) })),
      ),
    addInTransaction: (sql, name, data) =>
      client.insert(name, [{ data }], {
        db: { executeSql: (text, values) => sql.query(text, values) },
      }),
    clear(name) {
      places.clear();
      return client.deleteQueuedJobs(name);
    },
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
  const places = new Places();
  const optsOf = ({ tenant = "", runAt, uniqueKey, idempotencyKey }: AddOptions) => ({
    priority: places.next(tenant),
    ...(runAt && { delay: Math.max(0, runAt.getTime() - Date.now()) }),
    ...(uniqueKey && { deduplication: { id: `${tenant}/${uniqueKey}` } }),
    ...(idempotencyKey && { jobId: idempotencyKey }),
  });
  return {
    add: (_, jobs, optionsOf) =>
      jobs.length === 1
        ? queue.add(name, jobs[0], optionsOf && optsOf(optionsOf(0)))
        : queue.addBulk(
            jobs.map((data, index) => ({
              name,
              data,
              ...(optionsOf && { opts: optsOf(optionsOf(index)) }),
            })),
          ),
    clear() {
      places.clear();
      return queue.drain(true);
    },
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
      { useListenNotify: true },
    ),
  // It fetches without a pause only while it knows of a backlog, so it counts every second.
  "pg-boss, groups": (setup: ClientSetup) =>
    boss(
      setup,
      (slots) => ({
        localConcurrency: slots,
        localGroupConcurrency: Math.floor(0.8 * slots),
        notifyPollingIntervalSeconds: 0.5,
        pollingIntervalSeconds: 0.5,
        burstWhenReadyExceeds: 1,
      }),
      {
        useListenNotify: true,
        superviseIntervalSeconds: 1,
        monitorIntervalSeconds: 1,
        queueCacheIntervalSeconds: 1,
      },
    ),
};

export type ClientName = keyof typeof clients;
