/**
 * The default queue beside BullMQ, whose Redis has no replica, no TLS and no disk. Jobs are JSON.
 * The part `slots` drains jobs that sleep. The part `sizes` adds and drains jobs that do nothing.
 * Their payload is one string, or small records. With `BEFORE`, it also compares the two checkouts.
 */
import { type BenchRatio, ratio } from "../report.ts";
import type { Figures, Part } from "../sessions/part.ts";
import { measurePickup, type QueueSystem, startRival, startSpillways } from "./queue-system.ts";
import { addRoundTrip } from "./round-trip.ts";
import { inRounds, type Plan } from "./rounds.ts";

/** The mean is 17 ms. The longest outlasts the time for which a leased job may wait for a slot. */
const varyingMs = [4, 12, 2, 30, 7, 1, 18, 5, 80, 9];

const sleeps = [
  { title: "+1 ms: jobs of 10 ms, one slot", slots: 1, runsMs: [10], count: 80 },
  { title: "+1 ms: jobs of 1 to 80 ms, one slot", slots: 1, runsMs: varyingMs, count: 60 },
  { title: "+1 ms: jobs of 1 to 80 ms, 8 slots", slots: 8, runsMs: varyingMs, count: 400 },
] as const;

const backlogs = [
  { size: "128 bytes", sizeBytes: 128, count: 15_000 },
  { size: "5 KB", sizeBytes: 5_000, count: 5_000 },
  { size: "50 KB", sizeBytes: 50_000, count: 1_000 },
  { size: "50 KB of records", sizeBytes: 50_000, count: 1_000, hasRecords: true },
] as const;

async function start(stack: AsyncDisposableStack): Promise<QueueSystem[]> {
  return [...(await startSpillways(stack, "Memory")), await startRival(stack, "bullmq")];
}

function besideBullMq(figures: Figures, title: string, least: number) {
  const share = figures.median(title, "spillway") / figures.median(title, "bullmq");
  return ratio(`${title} ÷ BullMQ`, share, `>= ${least}`);
}

function besideBefore(figures: Figures, title: string) {
  const share = figures.median(title, "spillway") / figures.median(title, "before");
  return ratio(`${title} ÷ before`, share, ">= 0.9");
}

export const slots: Part<Plan> = async (plan, figures) => {
  await using stack = new AsyncDisposableStack();
  const systems = await start(stack);
  // Jobs that sleep are too few to warm the processes up.
  for (const system of systems) {
    await system.ask("fill", { count: plan.share * 10_000, sizeBytes: 128 });
    await system.ask("drain", { count: plan.share * 10_000, slots: 4 });
  }
  stack.use(await addRoundTrip(1, figures));
  await inRounds({ ...plan, warmRounds: 0 }, figures, systems, async (system, own) => {
    for (const { title, ...backlog } of sleeps) {
      const count = plan.share * backlog.count;
      await system.ask("fill", { count, sizeBytes: 128 });
      await system.measureRate(own, title, "drain", { ...backlog, count });
    }
  });
  for (const system of systems) await system.ask("work", { slots: 64 });
  const title = "+1 ms, 150 a second: pickup latency";
  await measurePickup(
    plan,
    figures,
    150,
    systems.map((system) => ({ system, title })),
  );
  return [besideBullMq(figures, sleeps[0].title, 1)];
};

export const sizes: Part<Plan> = async (plan, figures) => {
  await using stack = new AsyncDisposableStack();
  const systems = await start(stack);
  const ratios: BenchRatio[] = [];
  for (const { size, ...backlog } of backlogs) {
    const count = plan.share * backlog.count;
    const titles = { add: `bulk add of ${size}`, drain: `drain of ${size}` };
    await inRounds(plan, figures, systems, async (system, own) => {
      await system.measureRate(own, titles.add, "fill", { ...backlog, count });
      await system.measureRate(own, titles.drain, "drain", { count, slots: 16 });
    });
    if (!process.env["BEFORE"]) continue;
    ratios.push(besideBefore(figures, titles.add), besideBefore(figures, titles.drain));
  }
  return [besideBullMq(figures, "drain of 50 KB", 0.7), ...ratios];
};
