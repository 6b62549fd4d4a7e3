/** A short version of `npm run sim -- valkey --seeds 10000`. */
import { expect, test } from "vitest";
import { runValkeySimulation } from "./sessions/scenario.ts";

test.each([7, 9])("sessions in a Valkey keep their promises in seed %i", (seed) => {
  expect(runValkeySimulation(seed).violation).toBeUndefined();
});

test("with a Valkey, sessions are linearizable except for 5 s after it has lost data", () => {
  for (const seed of [1, 2, 3, 4, 6, 8, 13]) {
    const { violation, facts } = runValkeySimulation(seed);
    expect(violation, `seed ${seed}`).toBeUndefined();
    expect(facts.hits).toBeGreaterThan(100);
  }
});

test.each([
  ["emptied", 0],
  ["failover", 5],
  ["podLosesServer", 10],
])("calls wait no longer than promised after the Valkey fault %s", (fault, seed) => {
  const { violation, facts } = runValkeySimulation(seed);
  expect(facts.single?.fault).toBe(fault);
  expect(violation).toBeUndefined();
});
