/**
 * The small size of the simulation of queues that outlive their pods. The real size:
 * `npm run sim -- queues --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runQueuesSimulation } from "./queues/scenario.ts";

test("rollouts and crashes of producers from 20 seeds lose no item and interrupt no work", () => {
  const facts = { stops: 0, cuts: 0, crashes: 0, items: 0 };
  for (let seed = 1; seed <= 20; seed++) {
    const result = runQueuesSimulation(seed);
    expect(result.violation, `seed ${String(seed)}`).toBeUndefined();
    facts.stops += result.facts.stops;
    facts.cuts += result.facts.cuts;
    facts.crashes += result.facts.crashes;
    facts.items += result.facts.items;
  }
  expect(facts.stops).toBeGreaterThan(80);
  expect(facts.cuts).toBeGreaterThan(3);
  expect(facts.crashes).toBeGreaterThan(10);
  expect(facts.items).toBeGreaterThan(5_000);
});

test.each([
  [82, "a pod is taken for lost twice in a minute"],
  [1_657, "the pod that was to go on ends first"],
  [2_901, "a pod takes a queue, is cut off before it says so, and gives it on"],
])("seed %i, in which %s, has no violation", (seed) => {
  expect(runQueuesSimulation(seed).violation).toBeUndefined();
});
