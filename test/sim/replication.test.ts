/**
 * The small size of the simulation of one queue for a whole Demand. The real size:
 * `npm run sim -- replication --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runReplicationSimulation } from "./replication/scenario.ts";

test("a replicated queue keeps its promises through the rollouts and faults of 25 seeds", () => {
  const totals = { adds: 0, stops: 0, faults: 0, moves: 0, interrupted: 0 };
  for (let seed = 1; seed <= 25; seed++) {
    const { violation, facts } = runReplicationSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.adds).toBeGreaterThan(3_000);
  expect(totals.stops).toBeGreaterThan(200);
  expect(totals.faults).toBeGreaterThan(50);
  expect(totals.moves).toBeGreaterThan(80);
  expect(totals.interrupted).toBeGreaterThan(0);
});

test("the same seed gives the same run", () => {
  expect(runReplicationSimulation(2)).toEqual(runReplicationSimulation(2));
});
