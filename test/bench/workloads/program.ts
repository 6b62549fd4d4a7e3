/** `program.ts CLIENT SETUP` is a producer or a worker. It runs the commands of its parent. */
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { inspect } from "node:util";
import { eventually } from "../../support/eventually.ts";
import { atRate, type Rate } from "../sessions/load.ts";
import { type ClientName, type ClientSetup, clients, type Job } from "./clients.ts";
import { commitCommands } from "./commits.ts";
import { floodCommands, trialCommands } from "./floods.ts";
import { type ProviderPlan, shareProvider } from "./provider-load.ts";

/** One call adds at most this much. */
const page = { jobs: 1_000, bytes: 4e6 } as const;

const setup = JSON.parse(process.argv[3] ?? "") as ClientSetup;
const client = await clients[process.argv[2] as ClientName](setup);
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
const waitsMs: number[] = [];

/** Its JSON has this size. It is random, so that no store can compress it much. */
function jobOf(sizeBytes: number): Job {
  const length = sizeBytes - JSON.stringify({ text: "" }).length;
  return { text: randomBytes(length).toString("base64").slice(0, length) };
}

/** Like `jobOf`, but nearly all of it is records of about 100 bytes, with five fields each. */
function jobOfRecords(sizeBytes: number): Job {
  const records = Array.from({ length: Math.floor(sizeBytes / 102) }, (_, index) => ({
    id: 100_000 + index,
    name: randomBytes(6).toString("hex"),
    email: `${randomBytes(5).toString("hex")}@example.com`,
    isActive: index % 2 === 0,
    score: randomInt(100_000) / 100,
  }));
  const recordsBytes = JSON.stringify({ records }).length - "}".length;
  return { ...jobOf(sizeBytes - recordsBytes), records };
}

interface Backlog {
  readonly count: number;
  readonly sizeBytes: number;
  readonly hasRecords?: boolean | undefined;
  readonly tenants?: number | undefined;
  /** Each job has a new idempotency key. */
  readonly hasKeys?: boolean | undefined;
}

const commands = {
  ...floodCommands(client, setup.queues),
  ...trialCommands(client),
  ...commitCommands(client, setup.queues),

  shareProvider(plan: ProviderPlan) {
    if (client.sdk === undefined) throw new Error("Only Spillway has costs.");
    return shareProvider(client.sdk, setup.queues[0] ?? "", plan);
  },

  /** Adds jobs to the first queue, of `tenants` tenants in turn. @returns the jobs per second. */
  async fill({ count, sizeBytes, hasRecords, tenants, hasKeys }: Backlog) {
    let added = 0;
    const next = () => ({
      ...(tenants && { tenant: `tenant-${added++ % tenants}` }),
      ...(hasKeys && { idempotencyKey: randomUUID() }),
    });
    const optionsOf = tenants || hasKeys ? next : undefined;
    const job = hasRecords ? jobOfRecords(sizeBytes) : jobOf(sizeBytes);
    const startMs = nowMs();
    const pageJobs = Math.min(page.jobs, Math.ceil(page.bytes / sizeBytes));
    for (let left = count; left > 0; left -= pageJobs) {
      const others = Array<Job>(Math.min(left, pageJobs) - 1).fill(job);
      await client.add(setup.queues[0] ?? "", [job, ...others], optionsOf);
    }
    return (1_000 * count) / (nowMs() - startMs);
  },

  /**
   * Runs a new worker. Its jobs sleep for the times of `runsMs` in turn.
   * @returns the jobs per second after the first tenth.
   */
  async drain(backlog: { count: number; slots: number; runsMs?: readonly number[] | undefined }) {
    const { count, slots, runsMs } = backlog;
    const last = Promise.withResolvers<number>();
    const skipped = Math.ceil(count / 10);
    let started = 0;
    let ended = 0;
    let startMs = 0;
    const stop = await client.work(slots, async () => {
      if (runsMs !== undefined) await delay(runsMs[started++ % runsMs.length]);
      if (++ended === skipped) startMs = nowMs();
      if (ended === count) last.resolve(nowMs());
    });
    const endMs = await last.promise;
    await stop();
    return (1_000 * (count - skipped)) / (endMs - startMs);
  },

  /** Adds jobs as fast as the queue takes them. A refused page counts no job. */
  async saturate({ durationMs, hasKeys }: { durationMs: number; hasKeys: boolean }) {
    const pages = { added: 0, refused: 0 };
    for (const untilMs = nowMs() + durationMs; nowMs() < untilMs;) {
      try {
        await commands.fill({ count: page.jobs, sizeBytes: 128, hasKeys });
        pages.added += 1;
      } catch (error) {
        if (!inspect(error).includes("QUEUE_FULL")) throw error;
        pages.refused += 1;
        await delay(100);
      }
    }
    return { jobs: pages.added * page.jobs, refusedPages: pages.refused };
  },

  /** Starts a worker that stays, and does nothing with its jobs. */
  async workIdly({ slots }: { slots: number }): Promise<void> {
    await client.work(slots, async () => {});
  },

  /** Configures every other tenant. The rest are paused, and get a job each. */
  async manage({ tenants }: { tenants: number }): Promise<void> {
    const [queue = ""] = setup.queues;
    const all = Array.from({ length: tenants }, (_, index) => client.tenant?.(queue, `m-${index}`));
    const settings = { weight: 2, maxRunning: 10, rateLimit: { perSecond: 50 } };
    await Promise.all(
      all.map(async (it, index) => (index % 2 ? it?.configure(settings) : it?.pause())),
    );
    const others = Array<Job>(tenants / 2 - 1).fill(jobOf(128));
    await client.add(queue, [jobOf(128), ...others], (index) => ({ tenant: `m-${2 * index}` }));
  },

  /** Gives each tenant a job that its pause or its rate holds back. */
  async hold({ tenants, isPaused }: { tenants: number; isPaused: boolean }): Promise<void> {
    const [queue = ""] = setup.queues;
    const all = Array.from({ length: tenants }, (_, index) =>
      client.tenant?.(queue, `tenant-${index}`),
    );
    const rateLimit = { perSecond: 0.001, burst: 1 };
    await Promise.all(
      all.map(async (it) => (isPaused ? it?.pause() : it?.configure({ rateLimit }))),
    );
    await commands.fill({ count: (isPaused ? 1 : 2) * tenants, sizeBytes: 128, tenants });
  },

  /** Gives each tenant a schedule, in one of a few zones. */
  async schedule({ tenants, cron }: { tenants: number; cron: string }): Promise<void> {
    const zones = ["UTC", "Europe/Berlin", "America/New_York", "Asia/Tokyo"];
    const others = Array<Job>(tenants - 1).fill(jobOf(128));
    await client.add(setup.queues[0] ?? "", [jobOf(128), ...others], (index) => ({
      tenant: `tenant-${index}`,
      uniqueKey: "report",
      cron,
      timeZone: zones[index % zones.length] ?? "UTC",
    }));
  },

  /** Starts a worker that stays, and notes how long its jobs have waited. */
  async work({ slots }: { slots: number }): Promise<void> {
    await client.work(slots, async ({ addedAtMs }) => {
      if (addedAtMs !== undefined) waitsMs.push(nowMs() - addedAtMs);
    });
  },

  /** Adds single jobs to the first `queues` queues in turn. @returns the time of each add. */
  trickle({
    queues,
    tenant,
    ...rate
  }: Rate & { queues: number; tenant?: string }): Promise<number[]> {
    const job = jobOf(100);
    const optionsOf = tenant === undefined ? undefined : () => ({ tenant });
    return atRate(rate, (index) =>
      client.add(setup.queues[index % queues] ?? "", [{ ...job, addedAtMs: nowMs() }], optionsOf),
    );
  },

  /** @returns the times from add to start, when that many jobs have started. */
  async takeWaits({ count }: { count: number }): Promise<number[]> {
    await eventually(() => waitsMs.length >= count, { what: "the start of all jobs" });
    return waitsMs.splice(0);
  },
};

export type Commands = typeof commands;

process.on("disconnect", () => process.exit(0));
process.on("message", ({ name, input }: { name: keyof Commands; input: never }) => {
  void commands[name](input).then((output) => process.send?.(output ?? null));
});
process.send?.("ready");
