/**
 * The small size of the simulation of a queue in a table. The real size:
 * `npm run sim -- table --seeds 3000`.
 */
import { expect, test } from "vitest";
import { runTableSimulation } from "./table/scenario.ts";

test("a queue in a table survives the rollouts, faults and late commits of 15 seeds", () => {
  const totals = { adds: 0, faults: 0, terms: 0, cancels: 0 };
  for (let seed = 1; seed <= 15; seed++) {
    const { violation, facts } = runTableSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.adds).toBeGreaterThan(1_500);
  expect(totals.faults).toBeGreaterThan(50);
  expect(totals.terms).toBeGreaterThan(50);
  expect(totals.cancels).toBeGreaterThan(50);
});
