/** A short run of the work simulation. The full run is `npm run sim -- work --seeds 2000`. */
import { expect, test } from "vitest";
import { runExtremesSimulation } from "./work/extremes-scenario.ts";
import { runWorkSimulation } from "./work/scenario.ts";

test.each([41, 42, 43, 44, 45, 46])(
  "queues and workers violate no invariant in seed %i",
  (seed) => {
    expect(runWorkSimulation(seed).violation).toBeUndefined();
  },
);

test("queues and workers violate no invariant through the faults of 40 seeds", () => {
  const facts = {
    kills: 0,
    breaks: 0,
    crashes: 0,
    shared: 0,
    late: 0,
    contested: 0,
    spares: 0,
    passes: 0,
  };
  for (let seed = 1; seed <= 40; seed++) {
    const result = runWorkSimulation(seed);
    expect(result.violation, `seed ${String(seed)}`).toBeUndefined();
    facts.kills += result.facts.kills;
    facts.breaks += result.facts.breaks;
    facts.crashes += result.facts.crashes;
    facts.shared += result.facts.shared;
    facts.late += result.facts.late;
    facts.contested += result.facts.contested;
    facts.spares += result.facts.spares;
    facts.passes += result.facts.passes;
  }
  expect(facts.kills).toBeGreaterThan(40);
  expect(facts.breaks).toBeGreaterThan(40);
  expect(facts.crashes).toBeGreaterThan(40);
  // Turns of several inputs, and turns in which inputs meet what is due.
  expect(facts.shared).toBeGreaterThan(4_000);
  expect(facts.late).toBeGreaterThan(400);
  expect(facts.contested).toBeGreaterThan(400);
  expect(facts.spares).toBeGreaterThan(20);
  expect(facts.passes).toBeGreaterThan(20);
});

// Without the cap on a worker's credit, this seed stalls.
test("work goes on with settings at the ends of their ranges", () => {
  expect(runExtremesSimulation(31).violation).toBeUndefined();
});

test("the same seed gives the same run", () => {
  const first = runWorkSimulation(7);
  const second = runWorkSimulation(7);
  expect(second).toEqual(first);
});
