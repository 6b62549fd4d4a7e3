/** A short run of the simulation of jobs. The full run is `npm run sim -- jobs --seeds 3000`. */
import { expect, test } from "vitest";
import { runJobsSimulation } from "./jobs/scenario.ts";

test("parents go on exactly when their children have ended, through the faults of 12 seeds", () => {
  const runs = Array.from({ length: 12 }, (_, index) => runJobsSimulation(index + 1));
  expect(runs.filter(({ violation }) => violation !== undefined)).toEqual([]);
  const least = {
    parents: 40,
    children: 100,
    fullPages: 10,
    stalls: 3,
    cancelled: 1,
    faults: 20,
    fencedPages: 5,
  };
  for (const name of Object.keys(least) as (keyof typeof least)[]) {
    const total = runs.reduce((sum, { facts }) => sum + facts[name], 0);
    expect(total, name).toBeGreaterThanOrEqual(least[name]);
  }
});
