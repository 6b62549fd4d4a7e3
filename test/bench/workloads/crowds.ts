/**
 * The part `crowds` measures how long a tenant's single jobs wait beside 10,000 other tenants.
 * Those are paused, or at their rate, or their schedules are all due in the same minute. Each has
 * one job or one schedule, and no job does any work.
 */
import { setTimeout as delay } from "node:timers/promises";
import { quantile } from "../quantile.ts";
import { type BenchRatio, ratio } from "../report.ts";
import type { Figures, Part } from "../sessions/part.ts";
import { type QueueSystem, startSpillway } from "./queue-system.ts";
import { inRounds, type Plan } from "./rounds.ts";

const crowd = 10_000;
const holds = ["paused", "at their rate"] as const;

export const crowds: Part<Plan> = async (plan, figures) => {
  const ratios: BenchRatio[] = [];
  const tenants = plan.share * crowd;
  for (const store of ["Memory", "Postgres"] as const) {
    await using stack = new AsyncDisposableStack();
    const start = async (name: string) => {
      const system = await startSpillway(stack, { name, store, queues: { "queue-0": {} } });
      await system.ask("work", { slots: 64 });
      return system;
    };
    const alone = await start("alone");
    const systems = [alone];
    for (const how of holds) {
      systems.push(await start(`beside tenants that are ${how}`));
      await systems.at(-1)?.ask("hold", { tenants, isPaused: how === "paused" });
    }
    const title = `${store}: pickup latency, p50`;
    await inRounds(plan, figures, systems, async (system, own) => {
      own.add(title, system.name, "ms", quantile(await waitsOf(system, plan.share * 2_000), 0.5));
    });
    for (const { name } of systems.slice(1)) {
      const share = figures.median(title, name) / figures.median(title, alone.name);
      ratios.push(ratio(`${title} ${name} ÷ alone`, share, "<= 2"));
    }
    ratios.push(await besideSchedules(figures, alone, store, tenants));
  }
  return ratios;
};

async function besideSchedules(
  figures: Figures,
  system: QueueSystem,
  store: string,
  tenants: number,
) {
  const title = `${store}: pickup latency, longest`;
  const name = "beside schedules that are due at once";
  const dueEpochMs = (Math.floor((Date.now() + 2 * tenants) / 60_000) + 1) * 60_000;
  await system.ask("schedule", {
    tenants,
    cron: `${new Date(dueEpochMs).getUTCMinutes()} * * * *`,
  });
  await delay(Math.max(0, dueEpochMs - 500 - Date.now()));
  const longestMs = Math.max(...(await waitsOf(system, 1_000 + tenants)));
  figures.add(title, name, "ms", longestMs);
  return ratio(`${title} ${name} ÷ 1 s`, longestMs / 1_000, "<= 1");
}

async function waitsOf(system: QueueSystem, durationMs: number): Promise<number[]> {
  const adds = await system.ask("trickle", {
    perSecond: 20,
    durationMs,
    queues: 1,
    tenant: "free",
  });
  return system.ask("takeWaits", { count: adds.length });
}
