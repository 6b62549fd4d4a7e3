/** A short run of the seeds of `work` and `queues` that are about retention and erasure. */
import { expect, test } from "vitest";
import { runRetentionSimulation } from "./retention/scenario.ts";

test.each(["own", "replicated"] as const)(
  "nothing goes before its time, and erased tenants stay erased, in 10 seeds of the %s queue",
  (queue) => {
    const totals = new Map<string, number>();
    for (let seed = 17; seed <= 170; seed += 17) {
      const { violation, facts } = runRetentionSimulation(seed, queue);
      expect(violation, `seed ${seed}`).toBeUndefined();
      for (const [name, count] of Object.entries(facts)) {
        totals.set(name, (totals.get(name) ?? 0) + count);
      }
    }
    for (const [name, total] of totals) expect(total, name).toBeGreaterThan(10);
  },
);
