/**
 * The part `tenants` measures the pickup latency of small tenants, alone and beside each flood of
 * floods.ts. A worker has 8 slots. 1,000 small tenants take turns to add a job of 3 to 17 ms.
 *
 * Spillway has its defaults, but `maxRunning.perTenant: 6` beside jobs that hang. The rivals have
 * no fair order, so their producer gives each job its place within its tenant as its priority.
 * pg-boss always limits a tenant to 6 slots, and BullMQ has such a limit only in its paid edition.
 * Neither they nor Spillway's PostgreSQL have a queue that can be full.
 *
 * Before that, Spillway drains jobs that do nothing, without a tenant and with 1,000.
 */
import { quantile } from "../quantile.ts";
import { type BenchRatio, ratio } from "../report.ts";
import { Figures, type Part } from "../sessions/part.ts";
import { type FloodName, floodQueues, floods, tenantCount } from "./floods.ts";
import { type QueueSystem, startRival, startSpillway } from "./queue-system.ts";
import { inRounds, type Plan } from "./rounds.ts";

const slots = 8;
const smallJobs = { perSecond: 40, durationMs: 1_000 } as const;

/** So a row has 320 small jobs, and each system gets as many before the first. */
const floodRounds = 8;

/** The latency that a flood of quick jobs may add, as a fraction of that with `BEFORE`. */
const goals = { Memory: "<= 0.35", Postgres: "<= 0.6" } as const;

const backlogs = [
  { title: "tenants: drain without a tenant", tenants: undefined },
  { title: "tenants: drain of 1,000 tenants", tenants: tenantCount },
] as const;

export const tenants: Part<Plan> = async (plan, figures, progress) => {
  await using stack = new AsyncDisposableStack();
  const systems: QueueSystem[] = [];
  const ratios: BenchRatio[] = [];
  for (const store of ["Memory", "Postgres"] as const) {
    await using own = new AsyncDisposableStack();
    const name = `spillway, ${store}`;
    const system = await startSpillway(own, { name, store, queues: { "queue-0": {} } });
    ratios.push(await measureDrains(plan, figures, system));
  }
  const checkout = process.env["BEFORE"];
  for (const store of ["Memory", "Postgres"] as const) {
    const common = { store, queues: floodQueues, slots };
    systems.push(await startSpillway(stack, { ...common, name: `spillway, ${store}` }));
    if (!checkout) continue;
    systems.push(await startSpillway(stack, { ...common, name: `before, ${store}`, checkout }));
  }
  systems.push(await startRival(stack, "bullmq"), await startRival(stack, "pg-boss, groups"));
  let trials = 0;
  const measure = (system: QueueSystem, own: Figures, name: FloodName) =>
    measureTrial(plan, own, system, { trial: ++trials, name });
  const rounds = { ...plan, warmRounds: 0, rounds: Math.ceil(plan.share * floodRounds) };
  for (const system of systems) await system.ask("workInTrials", { slots });
  await inRounds(rounds, new Figures(), systems, (system, own) =>
    measure(system, own, "beside quick jobs"),
  );
  for (const name of Object.keys(floods) as FloodName[]) {
    progress(name);
    await inRounds(rounds, figures, systems, (system, own) => measure(system, own, name));
  }
  return [...ratios, ...slowFloods(figures), ...(checkout ? addedWaits(figures) : [])];
};

function waitMs(figures: Figures, name: FloodName, system: string): number {
  return figures.median(`tenants: pickup latency ${name}, p50`, system);
}

function slowFloods(figures: Figures): BenchRatio[] {
  const ownMs = (name: FloodName) => waitMs(figures, name, "spillway, Postgres");
  return (["beside jobs that are due at once", "beside unique keys"] as const).map((name) => {
    const share = ownMs(name) / ownMs("beside quick jobs");
    return ratio(`tenants: the wait ${name} ÷ beside quick jobs, Postgres`, share, "<= 2");
  });
}

function addedWaits(figures: Figures): BenchRatio[] {
  const addedMs = (system: string) =>
    waitMs(figures, "beside quick jobs", system) - waitMs(figures, "alone", system);
  return Object.entries(goals).map(([store, goal]) => {
    const share = addedMs(`spillway, ${store}`) / addedMs(`before, ${store}`);
    return ratio(`tenants: what quick jobs add to the wait ÷ before, ${store}`, share, goal);
  });
}

async function measureDrains(plan: Plan, figures: Figures, system: QueueSystem) {
  const count = plan.share * 15_000;
  await inRounds(plan, figures, backlogs, async ({ title, tenants: many }, own) => {
    await system.ask("fill", { count, sizeBytes: 128, tenants: many });
    own.add(title, system.name, "jobs/s", await system.ask("drain", { count, slots: 64 }));
  });
  const [plain, named] = backlogs;
  const share = figures.median(named.title, system.name) / figures.median(plain.title, system.name);
  return ratio(`${named.title} ÷ without a tenant, ${system.name}`, share, ">= 0.8");
}

async function measureTrial(
  { share }: Plan,
  figures: Figures,
  system: QueueSystem,
  trial: { readonly trial: number; readonly name: FloodName },
): Promise<void> {
  await system.ask("flood", { ...trial, share });
  const durationMs = share * smallJobs.durationMs;
  const count = await system.ask("addSmall", { ...trial, ...smallJobs, durationMs });
  const waitsMs = await system.ask("endTrial", { ...trial, count });
  await system.ask("clear", trial);
  const title = `tenants: pickup latency ${trial.name}`;
  figures.add(`${title}, p50`, system.name, "ms", quantile(waitsMs, 0.5));
  figures.add(`${title}, longest`, system.name, "ms", Math.max(...waitsMs));
}
