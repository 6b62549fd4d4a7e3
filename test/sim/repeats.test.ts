/**
 * The small size of the simulation of repeated adds. The real size:
 * `npm run sim -- repeats --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runRepeatsSimulation } from "./queues/repeats-scenario.ts";

test("no add is doubled or lost across restarts, hand-overs and failovers, in 12 seeds", () => {
  const results = Array.from({ length: 12 }, (_, index) => runRepeatsSimulation(index + 1));
  for (const { seed, violation, facts } of results) {
    expect(violation, `seed ${seed}`).toBeUndefined();
    expect(facts.restarts).toBeGreaterThan(0);
    expect(facts.found).toBeGreaterThan(0);
  }
  expect(new Set(results.map(({ facts }) => facts.durability)).size).toBe(3);
});

test.each([
  [67, "the only other pod was ending, and its sidecar has restarted since"],
  [213, "a hand-over begins while changes wait for the disk"],
])("seed %i, in which %s, has no violation", (seed) => {
  expect(runRepeatsSimulation(seed).violation).toBeUndefined();
});
