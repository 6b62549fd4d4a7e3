/** The floods of the part `tenants`, and the commands with which program.ts makes and runs them. */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { atRate, type Rate } from "../sessions/load.ts";
import type { AddOptions, Client, Job } from "./clients.ts";

/** A wait counts as at most this long, and so does that of a job that was refused. */
export const longestWaitMs = 2_000;

export const tenantCount = 1_000;

const quickMs = 10;

/** Equal jobs would end in step, and free their slots all at once. */
const varied = (meanMs: number): number => meanMs * (0.3 + 1.4 * Math.random());

/** In a flood that is due at once, the jobs of the small tenants have this delay. */
const smallDelayMs = 100;

/** The slowest system adds more delayed jobs in a millisecond. */
const addsPerMs = 5;

/** What Spillway's Demands have beyond their defaults. The rivals have only the first queue. */
export const floodQueues = {
  "queue-0": {},
  limited: { spec: { maxRunning: { perTenant: 6 } } },
  short: { memorySpec: { queue: { maxJobs: 200 } } },
  parents: { workerAdds: true },
} as const;

interface Flood {
  readonly count: number;
  /** In `parents`, one job adds the others in a batch. @default the first */
  readonly queue?: keyof typeof floodQueues;
  /** The mean. @default quickMs */
  readonly runMs?: number;
  /** @default 1 */
  readonly tenants?: number;
  readonly priority?: number;
  /** Before each small job it adds so many more. Its adds may be refused. */
  readonly refill?: number;
  /** Its jobs have idempotency keys, and fail their only attempt. */
  readonly dies?: true;
  /** Its jobs are due at the same moment, and the small tenants' are delayed too. */
  readonly isDue?: true;
  /** Its jobs have unique keys, and the small tenants use the same. */
  readonly hasUniqueKeys?: true;
}

export const floods = {
  alone: { count: 0 },
  "beside quick jobs": { count: 3_000 },
  "beside jobs that are 100 × slower": { count: 3_000, runMs: 100 * quickMs },
  "beside a higher priority": { count: 3_000, priority: 9 },
  "beside jobs that hang": { count: 3_000, runMs: 60_000, queue: "limited" },
  "beside a flood that fills the queue": { count: 3_000, queue: "short", refill: 50 },
  "beside jobs that die": { count: 3_000, dies: true },
  "beside a batch": { count: 3_000, queue: "parents" },
  "beside jobs that are due at once": { count: 10_000, isDue: true },
  "beside unique keys": { count: 10_000, hasUniqueKeys: true },
  "beside the backlogs of 1,000 tenants": { count: 5_000, tenants: tenantCount },
} as const satisfies Record<string, Flood>;

export type FloodName = keyof typeof floods;

/** One flood on one system. Trials have rising numbers. */
interface Trial {
  readonly trial: number;
  readonly name: FloodName;
}

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** The producer's commands. */
export function floodCommands(client: Client, queues: readonly string[]) {
  const queueOf = ({ queue }: Flood) => (queue && queues.includes(queue) ? queue : "queue-0");
  let smallJobs = 0;
  const addFlood = async (flood: Flood, trial: number, count: number, runAt?: Date) => {
    const { runMs = quickMs, tenants = 1, priority, dies } = flood;
    const job: Job = { text: "", trial, runMs, ...(dies && { dies }) };
    const optionsOf = (index: number): AddOptions => ({
      tenant: `large-${index % tenants}`,
      ...(priority !== undefined && { priority }),
      ...(dies && { idempotencyKey: randomUUID(), maxAttempts: 1 }),
      ...(runAt && { runAt }),
      ...(flood.hasUniqueKeys && { uniqueKey: `key-${index}` }),
    });
    const queue = queueOf(flood);
    const jobs: [Job, ...Job[]] =
      queue === "parents"
        ? [{ ...job, children: count }]
        : [job, ...Array<Job>(count - 1).fill(job)];
    await client.add(queue, jobs, optionsOf).catch((error: unknown) => {
      if (flood.refill === undefined) throw error;
    });
  };
  return {
    /** Adds the flood, and returns when it is due. */
    async flood({ trial, name, share }: Trial & { share: number }): Promise<void> {
      const flood: Flood = floods[name];
      const count = share * flood.count;
      const runAt = flood.isDue && new Date(Date.now() + count / addsPerMs);
      if (count > 0) await addFlood(flood, trial, count, runAt);
      if (runAt) await delay(Math.max(0, runAt.getTime() - Date.now() - smallDelayMs));
    },

    /** Adds single jobs of the small tenants in turn. @returns how many it has tried. */
    async addSmall({ trial, name, ...rate }: Trial & Rate): Promise<number> {
      const flood: Flood = floods[name];
      const delayMs = flood.isDue ? smallDelayMs : 0;
      const tries = await atRate(rate, async (index) => {
        if (flood.refill !== undefined) await addFlood(flood, trial, flood.refill);
        const job = { text: "", trial, runMs: quickMs, addedAtMs: nowMs() + delayMs };
        const options = {
          tenant: `small-${smallJobs++ % tenantCount}`,
          ...(flood.isDue && { runAt: new Date(Date.now() + delayMs) }),
          ...(flood.hasUniqueKeys && { uniqueKey: `key-${index}` }),
        };
        return client.add(queueOf(flood), [job], () => options).catch(() => undefined);
      });
      return tries.length;
    },

    async clear({ name }: Trial): Promise<void> {
      await client.clear?.(queueOf(floods[name]));
    },
  };
}

/** The worker's commands. */
export function trialCommands(client: Client) {
  const waitsMs: number[] = [];
  let endedTrial = 0;
  let ending = new AbortController();
  return {
    /** Starts a worker that stays. */
    async workInTrials({ slots }: { slots: number }): Promise<void> {
      await client.work(slots, async ({ trial = 0, runMs = 0, addedAtMs, dies }) => {
        if (trial <= endedTrial) return;
        if (addedAtMs !== undefined) waitsMs.push(Math.min(nowMs() - addedAtMs, longestWaitMs));
        await delay(varied(runMs), undefined, { signal: ending.signal }).catch(() => undefined);
        if (dies) throw new Error("It dies.");
      });
    },

    /** Waits for `count` small jobs, and lets all jobs of the trial return. @returns the waits. */
    async endTrial({ trial, count }: Trial & { count: number }): Promise<number[]> {
      const untilMs = nowMs() + smallDelayMs + longestWaitMs;
      while (waitsMs.length < count && nowMs() < untilMs) await delay(10);
      endedTrial = trial;
      ending.abort();
      ending = new AbortController();
      const seen = waitsMs.splice(0);
      return Array.from({ length: count }, (_, index) => seen[index] ?? longestWaitMs);
    },
  };
}
