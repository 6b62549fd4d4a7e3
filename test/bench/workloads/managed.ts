/**
 * The part `managed` drains plain jobs beside 10,000 managed tenants, and beside none. Half of
 * those have settings. The others are paused, and each of them has a job that waits.
 */
import { type BenchRatio, ratio } from "../report.ts";
import type { Part } from "../sessions/part.ts";
import { startSpillway } from "./queue-system.ts";
import { inRounds, type Plan } from "./rounds.ts";

export const managed: Part<Plan> = async (plan, figures) => {
  const ratios: BenchRatio[] = [];
  for (const store of ["Memory", "Postgres"] as const) {
    await using stack = new AsyncDisposableStack();
    const start = (name: string) =>
      startSpillway(stack, { name, store, queues: { "queue-0": {} } });
    const [alone, beside] = [await start("alone"), await start("beside managed tenants")];
    await beside.ask("manage", { tenants: plan.share * 10_000 });
    const titles = [`${store}: bulk add`, `${store}: drain`] as const;
    const count = plan.share * 20_000;
    // The median of five rounds differs by more than a tenth between two runs.
    await inRounds(
      { ...plan, rounds: 3 * plan.rounds },
      figures,
      [alone, beside],
      async (system, own) => {
        await system.measureRate(own, titles[0], "fill", { count, sizeBytes: 128 });
        await system.measureRate(own, titles[1], "drain", { count, slots: 64 });
      },
    );
    for (const title of titles) {
      const share = figures.median(title, beside.name) / figures.median(title, alone.name);
      ratios.push(ratio(`${title} ${beside.name} ÷ alone`, share, ">= 0.9"));
    }
  }
  return ratios;
};
