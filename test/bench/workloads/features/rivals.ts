/**
 * The nearest features of BullMQ and pg-boss. Neither has costs or settings of tenants, and where
 * Spillway erases a tenant, they delete all jobs that wait.
 */
import { randomUUID } from "node:crypto";
import type { JobsOptions } from "bullmq";
import type { JobInsert } from "pg-boss";
import {
  countdown,
  cron,
  type Driver,
  inPages,
  pageJobs,
  queue,
  request,
  singly,
  slots,
} from "./calls.ts";

export async function bullmq(url: string): Promise<Driver> {
  const { FlowProducer, Queue, Worker } = await import("bullmq");
  const connection = { url };
  const jobs = new Queue(queue, { connection });
  const flows = new FlowProducer({ connection });
  const job = { name: queue, queueName: queue, data: request };
  const adding = (optionsOf: () => JobsOptions) => (count: number) =>
    inPages(count, (page) => jobs.addBulk(page.map(() => ({ ...job, opts: optionsOf() }))));
  const add = adding(() => ({}));
  const drain = async (count: number, result: () => number) => {
    const { promise, tick } = countdown(count);
    const work = async () => (tick(), result());
    const worker = new Worker(queue, work, { connection, concurrency: slots });
    await add(count);
    return promise.finally(() => worker.close());
  };
  return {
    add,
    addIdempotent: adding(() => ({ jobId: randomUUID() })),
    addUnique: adding(() => ({ deduplication: { id: randomUUID() } })),
    addSchedules: (count) =>
      singly(count, () => jobs.upsertJobScheduler(randomUUID(), { pattern: cron }, job)),
    addAndDrain: (count) => drain(count, () => 1),
    addDead: (count) =>
      drain(count, () => {
        throw new Error("The benchmark rejects every job.");
      }),
    async batch(length) {
      const { promise, resolve } = Promise.withResolvers<number>();
      const worker = new Worker(
        queue,
        async (it) => {
          if (it.name === "parent") resolve(Object.keys(await it.getChildrenValues()).length);
          return 1;
        },
        { connection, concurrency: slots },
      );
      await flows.add({ ...job, name: "parent", children: Array.from({ length }, () => job) });
      return promise.finally(() => worker.close());
    },
    list: (count) => inPages(count, (page) => jobs.getFailed(page[0], page.at(-1))),
    redrive: () => jobs.retryJobs().then(() => jobs.getWaitingCount()),
    erase: (count) => jobs.drain().then(() => count),
    clear: () => jobs.obliterate({ force: true }).then(() => 0),
  };
}

export async function boss(connectionString: string): Promise<Driver> {
  const { PgBoss } = await import("pg-boss");
  const client = await new PgBoss({ connectionString, useListenNotify: true }).start();
  const [unique, dead, parents] = ["unique", "dead", "parents"];
  await client.createQueue(unique, { policy: "short" });
  await client.createQueue(dead);
  await client.createQueue(parents, { notify: true });
  const adding = (name: string, fieldsOf: () => JobInsert) => (count: number) =>
    inPages(count, (page) =>
      client.insert(
        name,
        page.map(() => ({ data: request, ...fieldsOf() })),
      ),
    );
  const add = adding(queue, () => ({}));
  const options = {
    batchSize: slots,
    notifyPollingIntervalSeconds: 0.5,
    pollingIntervalSeconds: 0.5,
    burstWhenBatchFull: true,
  };
  const list = async (name: string) => {
    for (let count = 0, after: string | undefined; ;) {
      const page = await client.findJobs(name, { limit: pageJobs, after });
      count += page.length;
      if (page.length < pageJobs) return count;
      after = page.at(-1)?.id;
    }
  };
  return {
    add,
    addIdempotent: adding(queue, () => ({ id: randomUUID() })),
    addUnique: adding(unique, () => ({ singletonKey: randomUUID() })),
    addSchedules: (count) =>
      singly(count, (it) => client.schedule(queue, cron, request, { key: `key-${it}` })),
    async addAndDrain(count) {
      const { promise, tick } = countdown(count);
      await client.work(queue, options, async (jobs) => jobs.forEach(tick));
      await add(count);
      return promise.finally(() => client.offWork(queue));
    },
    addDead: adding(dead, () => ({})),
    async batch(length) {
      const { promise, resolve } = Promise.withResolvers<number>();
      await client.work(queue, options, async () => 1);
      await client.work(parents, options, async () => resolve(await list(queue)));
      const dependsOn = Array.from({ length }, (_, it) => `child-${it}`);
      const children = dependsOn.map((ref) => ({ ref, name: queue, data: request }));
      await client.flow([...children, { ref: "parent", name: parents, dependsOn }]);
      return promise.finally(() => Promise.all([queue, parents].map((it) => client.offWork(it))));
    },
    list: () => list(dead),
    redrive: (limit) => client.redrive(dead, { limit, destination: queue }),
    erase: () => client.deleteQueuedJobs(queue),
    async clear() {
      await client.deleteAllJobs();
      await client.getDb().executeSql("delete from pgboss.schedule");
      return 0;
    },
  };
}
