/**
 * A short run of the simulation of a queue in PostgreSQL. The full run is
 * `npm run sim -- postgres --seeds 3000`.
 */
import { expect, test } from "vitest";
import { runPostgresSimulation } from "./postgres/scenario.ts";

test("a queue in PostgreSQL survives the rollouts, faults and late commits of 15 seeds", () => {
  const totals = { adds: 0, faults: 0, terms: 0, cancels: 0 };
  for (let seed = 1; seed <= 15; seed++) {
    const { violation, facts } = runPostgresSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.adds).toBeGreaterThan(1_500);
  expect(totals.faults).toBeGreaterThan(50);
  expect(totals.terms).toBeGreaterThan(50);
  expect(totals.cancels).toBeGreaterThan(50);
});
