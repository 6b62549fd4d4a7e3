/** A short version of `npm run sim -- membership --seeds 10000`. */
import { expect, test } from "vitest";
import { runMembershipSimulation } from "./membership/scenario.ts";

test("relief nodes agree on every epoch, and finish each change, through crashes and lost disks", () => {
  const results = Array.from({ length: 20 }, (_, seed) => runMembershipSimulation(seed));
  expect(results.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(results.reduce((sum, { facts }) => sum + facts.epochs, 0)).toBeGreaterThan(100);
  expect(results.reduce((sum, { facts }) => sum + facts.wipes, 0)).toBeGreaterThan(20);
});
