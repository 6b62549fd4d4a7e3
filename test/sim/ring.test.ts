/**
 * The small sizes of the ring's simulations. The real size:
 * `npm run sim -- sessions --seeds 10000`.
 */
import { expect, test } from "vitest";
import { runCopiesSimulation } from "./ring/copies-scenario.ts";
import { runRingSimulation } from "./ring/scenario.ts";

test("6 seeds of deaths and moves lose no answered write", () => {
  const facts = { deaths: 0, moves: 0, reads: 0 };
  for (let seed = 1; seed <= 6; seed++) {
    const result = runRingSimulation(seed);
    expect(result.violation, `seed ${String(seed)}`).toBeUndefined();
    facts.deaths += result.facts.deaths;
    facts.moves += result.facts.moves;
    facts.reads += result.facts.reads;
  }
  expect(facts.deaths).toBeGreaterThan(60);
  expect(facts.moves).toBeGreaterThan(8);
  expect(facts.reads).toBeGreaterThan(3_000);
});

test("the same seed gives the same run", () => {
  expect(runRingSimulation(7)).toEqual(runRingSimulation(7));
});

test("3 seeds of deaths, moves and broken lists leave no copy older than its keeper says", () => {
  const facts = { deaths: 0, moves: 0, copies: 0 };
  for (let seed = 1; seed <= 3; seed++) {
    const result = runCopiesSimulation(seed);
    expect(result.violation, `seed ${String(seed)}`).toBeUndefined();
    expect(result.facts.fresh).toBeGreaterThan(0.5);
    facts.deaths += result.facts.deaths;
    facts.moves += result.facts.moves;
    facts.copies += result.facts.copies;
  }
  expect(facts.deaths).toBeGreaterThan(5);
  expect(facts.moves).toBeGreaterThan(5);
  expect(facts.copies).toBeGreaterThan(10_000);
});
