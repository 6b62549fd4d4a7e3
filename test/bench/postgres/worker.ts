/** `worker.ts SYSTEM ADDRESS`: a worker with 64 slots that does nothing, and counts its items. */
import { slots } from "./systems.ts";

/** What the worker has seen. Each question resets all but `count`. */
export interface Seen {
  count: number;
  /** The longest time in which no item started. */
  longestGapMs: number;
  /** When each item with `isMarked` started, in Unix ms. */
  markedAtMs: number[];
}

const [system = "", address = ""] = process.argv.slice(2);
let seen: Seen = { count: 0, longestGapMs: 0, markedAtMs: [] };
let lastMs = Infinity;

function work(request?: { readonly isMarked?: boolean }): void {
  const nowMs = Date.now();
  seen.count += 1;
  seen.longestGapMs = Math.max(seen.longestGapMs, nowMs - lastMs);
  lastMs = nowMs;
  if (request?.isMarked === true) seen.markedAtMs.push(nowMs);
}

async function graphile(worker: object): Promise<unknown> {
  const { Logger, run } = await import("graphile-worker");
  const logger = new Logger(() => () => undefined);
  const options = { connectionString: address, concurrency: slots, logger };
  return run({ ...options, taskList: { work: () => work() }, preset: { worker } });
}

const starters: Readonly<Record<string, () => Promise<unknown>>> = {
  async spillway() {
    const { Capability, CML } = await import("../../../clients/typescript/index.ts");
    CML.Config.useSidecar(address);
    return new Capability("work", work);
  },
  "graphile-worker": () => graphile({}),
  "graphile-worker, batches": () =>
    graphile({ localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }),
  async "pg-boss, batches"() {
    const { PgBoss } = await import("pg-boss");
    const boss = await new PgBoss(address).start();
    const options = { batchSize: slots, pollingIntervalSeconds: 0.5, burstWhenBatchFull: true };
    return boss.work("work", options, async (jobs) => jobs.forEach(() => work()));
  },
  async bullmq() {
    const { createPostgresBackend, Worker } = await import("bullmq");
    const options = { connection: address, concurrency: slots };
    return new Worker("work", async () => work(), options, createPostgresBackend);
  },
};

await starters[system]?.();
process.on("disconnect", () => process.exit());
process.on("message", () => {
  process.send?.(seen);
  seen = { count: seen.count, longestGapMs: 0, markedAtMs: [] };
});
process.send?.("ready");
