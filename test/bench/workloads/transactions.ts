/**
 * The part `transactions` adds each job in a transaction of its own, and measures the time from the
 * call of the commit to the start of the job. First it adds to one queue at a rate, and commits at
 * once or 20 ms later. Then Spillway idles for a minute, and adds one job to each of 30 other
 * Demands. Each of those is the producer's first add to its Demand.
 */
import { setTimeout as delay } from "node:timers/promises";
import { quantile } from "../quantile.ts";
import { ratio } from "../report.ts";
import { Figures, type Part } from "../sessions/part.ts";
import type { Times } from "./commits.ts";
import { type QueueSystem, startRival, startSpillways } from "./queue-system.ts";
import { addRoundTrip } from "./round-trip.ts";
import { inRounds, type Plan, warmUpMs } from "./rounds.ts";

const perSecond = 25;
const idleDemands = 30;
/** The pickup latency, as a multiple of that with `BEFORE`. */
const goal = "<= 1.1";
const rivals = ["graphile-worker, batches", "pg-boss, batches"] as const;

const busy = `PostgreSQL, +1 ms, ${perSecond} transactions a second`;
const quick = { title: `${busy}: pickup after the commit`, holdMs: 0 };
const slow = { title: `${busy} of 20 ms: pickup after the commit`, holdMs: 20 };
const idle = "PostgreSQL, +1 ms, after an idle minute: pickup after the commit";

export const transactions: Part<Plan> = async (plan, figures, progress) => {
  await using stack = new AsyncDisposableStack();
  const queueCount = 1 + plan.share * idleDemands;
  const spillways = await startSpillways(stack, "Postgres", { queueCount });
  const systems = [...spillways];
  for (const name of rivals) systems.push(await startRival(stack, name));
  for (const system of systems) await system.ask("noteStarts", { slots: 64 });
  stack.use(await addRoundTrip(1, figures));
  const warmUp = { ...quick, durationMs: warmUpMs(plan) };
  await Promise.all(systems.map((it) => measureAtRate(it, new Figures(), warmUp)));
  await inRounds({ ...plan, warmRounds: 0 }, figures, systems, async (system, own) => {
    for (const it of [quick, slow]) {
      await measureAtRate(system, own, { ...it, durationMs: plan.share * 3_000 });
    }
  });
  progress("an idle minute");
  await delay(plan.share * 62_000);
  const measuring = spillways.map(async (system) => {
    const commits = await system.ask("commitToOthers", { uri: system.databaseUri });
    for (const ms of await waitsMsOf(system, commits)) figures.add(idle, system.name, "ms", ms);
  });
  await Promise.all(measuring);
  if (spillways.length === 1) return [];
  const share = (title: string) =>
    figures.median(title, "spillway") / figures.median(title, "before");
  return [
    ...[quick, slow].map(({ title }) => ratio(`${title} ÷ before`, share(`${title}, p50`), goal)),
    ratio(`${idle} ÷ before`, share(idle), goal),
  ];
};

async function measureAtRate(
  system: QueueSystem,
  figures: Figures,
  { title, ...load }: { title: string; holdMs: number; durationMs: number },
): Promise<void> {
  const beforeUs = system.cpuUs.all;
  const commits = await system.ask("commitAtRate", { uri: system.databaseUri, perSecond, ...load });
  const waitsMs = await waitsMsOf(system, commits);
  figures.add(`${title}, p50`, system.name, "ms", quantile(waitsMs, 0.5));
  figures.add(`${title}, p99`, system.name, "ms", quantile(waitsMs, 0.99));
  const cpuUs = (system.cpuUs.all - beforeUs) / commits.length;
  figures.add(`${title}, CPU`, system.name, "µs/job", cpuUs);
}

async function waitsMsOf(system: QueueSystem, commits: Times): Promise<number[]> {
  const startsMs = new Map(await system.ask("takeStarts", { count: commits.length }));
  return commits.map(([addedAtMs, commitAtMs]) => (startsMs.get(addedAtMs) ?? NaN) - commitAtMs);
}
