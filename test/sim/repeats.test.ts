/**
 * A short run of the simulation of repeated adds. The full run is
 * `npm run sim -- repeats --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runRepeatsSimulation } from "./queues/repeats-scenario.ts";

test.each([13, 14])("no add is duplicated or lost in seed %i", (seed) => {
  expect(runRepeatsSimulation(seed).violation).toBeUndefined();
});

test("no add is duplicated or lost across lost connections, in 12 seeds", () => {
  const results = Array.from({ length: 12 }, (_, index) => runRepeatsSimulation(index + 1));
  for (const { seed, violation, facts } of results) {
    expect(violation, `seed ${seed}`).toBeUndefined();
    expect(facts.found).toBeGreaterThan(0);
  }
});
