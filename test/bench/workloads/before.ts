/**
 * The part `before` compares the rates of four kinds of backlog on both stores, and the memory of a
 * job that waits, with the checkout `BEFORE`. Without that it measures nothing. Two starts of one
 * build can differ by a tenth, so both checkouts start twice, the second time in reverse order.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { repository } from "../../support/running-folder.ts";
import { type BenchRatio, ratio } from "../report.ts";
import type { Figures, Part } from "../sessions/part.ts";
import { startSpillways } from "./queue-system.ts";
import { inRounds, type Plan } from "./rounds.ts";

type Store = "Memory" | "Postgres";

const small = { count: 15_000, sizeBytes: 128 } as const;

const backlogs = [
  { jobs: "plain jobs", ...small },
  { jobs: "the jobs of 1,000 tenants", ...small, tenants: 1_000 },
  { jobs: "jobs with idempotency keys", ...small, hasKeys: true },
  { jobs: "50 KB of records", count: 600, sizeBytes: 50_000, hasRecords: true },
] as const;

/** A round takes half a second, and the median of five differs by 15 % between two runs. */
const roundsFactor = 2;

const goalOf = (title: string) =>
  /^Postgres: drain of (plain|the jobs of)/.test(title) ? ">= 1.2" : ">= 0.9";

const titlesOf = (store: Store, jobs: string) =>
  [`${store}: bulk add of ${jobs}`, `${store}: drain of ${jobs}`] as const;

/** Starts both checkouts, and lets them take turns with each backlog. */
async function measureRates(store: Store, isOursLast: boolean, plan: Plan, figures: Figures) {
  await using stack = new AsyncDisposableStack();
  const systems = await startSpillways(stack, store, { isOursLast });
  const rounds = roundsFactor * plan.rounds;
  for (const { jobs, ...backlog } of backlogs) {
    const [add, drain] = titlesOf(store, jobs);
    const count = plan.share * backlog.count;
    await inRounds({ ...plan, rounds }, figures, systems, async (system, own) => {
      await system.measureRate(own, add, "fill", { ...backlog, count });
      await system.measureRate(own, drain, "drain", { count, slots: 64 });
    });
  }
}

export const before: Part<Plan> = async (plan, figures) => {
  const earlier = process.env["BEFORE"];
  if (!earlier) return [];
  const share = (title: string) =>
    figures.median(title, "spillway") / figures.median(title, "before");
  const ratios: BenchRatio[] = [];
  for (const store of ["Memory", "Postgres"] as const) {
    for (const isOursLast of [false, true]) await measureRates(store, isOursLast, plan, figures);
    const titles = backlogs.flatMap(({ jobs }) => titlesOf(store, jobs));
    ratios.push(...titles.map((it) => ratio(`${it} ÷ before`, share(it), goalOf(it))));
  }
  const memory = "memory of a plain job that waits";
  const script = join(import.meta.dirname, "job-heap.ts");
  for (const [name, checkout] of Object.entries({ spillway: repository, before: earlier })) {
    const bytes = execFileSync(process.execPath, ["--expose-gc", script, checkout]);
    figures.add(memory, name, "bytes", Number(bytes));
  }
  return [...ratios, ratio(`${memory} ÷ before`, share(memory), "<= 1.05")];
};
