/**
 * Queues in PostgreSQL, with JSON jobs of 128 bytes and a worker with 64 slots. Each system has a
 * server of its own. The part `postgres` adds a backlog in pages of 1,000 jobs, drains it, and
 * then adds single jobs at a rate. The part `demands` adds those to one queue or to 100 in turn,
 * and then all systems idle.
 * Spillway's slots are per queue, while graphile-worker's are shared. Few are ever busy.
 */
import { setTimeout as delay } from "node:timers/promises";
import { ratio } from "../report.ts";
import type { Part } from "../sessions/part.ts";
import { measurePickup, startRival, startSpillways } from "./queue-system.ts";
import { addRoundTrip } from "./round-trip.ts";
import { inRounds, type Plan } from "./rounds.ts";

const slots = 64;
const rivals = [
  "graphile-worker",
  "graphile-worker, batches",
  "pg-boss",
  "pg-boss, batches",
] as const;

/** The slower systems get a smaller backlog. */
const backlogs: Readonly<Record<string, number>> = { "graphile-worker": 4_000, "pg-boss": 320 };

/** By default each slot of pg-boss takes one job in two seconds, so it cannot sustain much more. */
const perSecond = 25;
const pickup = `PostgreSQL, +1 ms, ${perSecond} a second: pickup latency`;

/** A Demand looks for new rows less often after a minute without work. */
const rests = [
  { title: "idle CPU in the first minute", afterMs: 15_000, forMs: 30_000 },
  { title: "idle CPU", afterMs: 35_000, forMs: 30_000 },
] as const;

export const postgres: Part<Plan> = async (plan, figures) => {
  await using stack = new AsyncDisposableStack();
  const systems = await startSpillways(stack, "Postgres");
  for (const name of rivals) systems.push(await startRival(stack, name));
  const add = "PostgreSQL: bulk add";
  const drain = "PostgreSQL: drain";
  await inRounds(plan, figures, systems, async (system, own) => {
    const count = plan.share * (backlogs[system.name] ?? 20_000);
    await system.measureRate(own, add, "fill", { count, sizeBytes: 128 });
    await system.analyze();
    await system.measureRate(own, drain, "drain", { count, slots });
  });
  stack.use(await addRoundTrip(1, figures));
  for (const system of systems) await system.ask("work", { slots });
  await measurePickup(
    plan,
    figures,
    perSecond,
    systems.map((system) => ({ system, title: pickup })),
  );
  const share = (title: string, rival: string): number =>
    figures.median(title, "spillway") / figures.median(title, rival);
  const cpu = `${drain}, CPU in the database`;
  const besideBefore = () => [
    ratio(`${add} ÷ before`, share(add, "before"), ">= 0.9"),
    ratio(`${drain} ÷ before`, share(drain, "before"), ">= 1.2"),
  ];
  return [
    ...(process.env["BEFORE"] ? besideBefore() : []),
    ratio(`${add} ÷ pg-boss`, share(add, "pg-boss, batches"), ">= 1"),
    ratio(`${drain} ÷ pg-boss`, share(drain, "pg-boss, batches"), ">= 1"),
    ratio(`${drain} ÷ graphile-worker's default`, share(drain, "graphile-worker"), ">= 3.5"),
    ratio(`${cpu} ÷ graphile-worker's default`, share(cpu, "graphile-worker"), "<= 0.15"),
  ];
};

export const demands: Part<Plan> = async (plan, figures, progress) => {
  await using stack = new AsyncDisposableStack();
  const cases = [];
  for (const queues of [1, 100]) {
    const systems = await startSpillways(stack, "Postgres", { queueCount: queues });
    systems.push(await startRival(stack, "graphile-worker", queues));
    for (const system of systems) await system.ask("work", { slots });
    cases.push(...systems.map((system) => ({ system, queues })));
  }
  const titleOf = (title: string, queues: number): string =>
    `${title} with ${queues === 1 ? "one Demand" : `${queues} Demands`}`;
  {
    await using _ = await addRoundTrip(1, figures);
    const titled = cases.map((it) => ({ ...it, title: titleOf(pickup, it.queues) }));
    await measurePickup(plan, figures, perSecond, titled);
  }
  progress("a rest");
  for (const { title, afterMs, forMs } of rests) {
    await delay(plan.share * afterMs);
    const measuring = cases.map(async ({ system, queues }) => {
      const beforeUs = system.cpuUs.all;
      await delay(plan.share * forMs);
      const millicores = (system.cpuUs.all - beforeUs) / (plan.share * forMs);
      figures.add(titleOf(`PostgreSQL: ${title}`, queues), system.name, "millicores", millicores);
    });
    await Promise.all(measuring);
  }
  const growth = (title: string, end = "") => {
    const of = (queues: number) => figures.median(titleOf(title, queues) + end, "spillway");
    return ratio(`${titleOf(title, 100)} ÷ with one`, of(100) / of(1), "<= 3");
  };
  return [growth(pickup, ", p50"), ...rests.map(({ title }) => growth(`PostgreSQL: ${title}`))];
};
