/**
 * A short run of the simulation of a queue on the disks of dedicated pods. The full run is
 * `npm run sim -- dedicated --seeds 2000`.
 */
import { expect, test } from "vitest";
import { runDedicatedSimulation } from "./replication/scenario.ts";

test.each([26, 27, 28, 29])("a queue on two disks survives its faults in seed %i", (seed) => {
  expect(runDedicatedSimulation(seed).violation).toBeUndefined();
});

test("a queue on two disks survives the rollouts, crashes and torn writes of 25 seeds", {
  tags: "slow",
}, () => {
  const totals = { adds: 0, stops: 0, faults: 0, moves: 0, torn: 0 };
  for (let seed = 1; seed <= 25; seed++) {
    const { violation, facts } = runDedicatedSimulation(seed);
    expect(violation, `seed ${String(seed)}`).toBeUndefined();
    for (const name of Object.keys(totals) as (keyof typeof totals)[]) totals[name] += facts[name];
  }
  expect(totals.adds).toBeGreaterThan(2_000);
  expect(totals.stops).toBeGreaterThan(50);
  expect(totals.faults).toBeGreaterThan(50);
  expect(totals.moves).toBeGreaterThan(50);
  expect(totals.torn).toBeGreaterThan(5);
});
