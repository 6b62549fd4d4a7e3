/**
 * The parts `endurance` and `endurance-keys` add and run jobs of 128 bytes at the highest rate for
 * ten minutes, on a default queue in memory. The second gives each job an idempotency key, and goes
 * on when their room is full. Both compare the fullest sidecar with its memory limit, and fail if a
 * sidecar has ended. The peak includes mapped files, so it is an upper bound.
 */
import { readFileSync } from "node:fs";
import { ratio } from "../report.ts";
import type { Part } from "../sessions/part.ts";
import { startSpillway } from "./queue-system.ts";
import type { Plan } from "./rounds.ts";

/** The default limit, without the 64 MiB that session tables may take. */
const limitMiB = 512;

function peakMiB(pid: number): number {
  return Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1_024;
}

export function endurance({ hasKeys }: { readonly hasKeys: boolean }): Part<Plan> {
  return async ({ share }, figures, progress) => {
    await using stack = new AsyncDisposableStack();
    const name = "spillway";
    const system = await startSpillway(stack, { name, store: "Memory", queues: { "queue-0": {} } });
    await system.ask("workIdly", { slots: 64 });
    const title = `the highest rate, ${hasKeys ? "with" : "without"} keys`;
    const durationMs = share ** 2 * 60_000;
    let peak = 0;
    for (let round = 1; round <= 10; round += 1) {
      const { jobs, refusedPages } = await system.ask("saturate", { durationMs, hasKeys });
      figures.add(title, name, "jobs/s", (1_000 * jobs) / durationMs);
      peak = Math.max(...system.pids.map(peakMiB));
      progress(`${round}/10: ${jobs} jobs, ${refusedPages} pages refused, ${peak.toFixed(0)} MiB`);
    }
    figures.add(`${title}: peak memory`, name, "MiB", peak);
    return [ratio(`${title}: peak memory ÷ limit`, peak / limitMiB, "<= 1")];
  };
}
