/** The small size of `npm run sim -- membership --seeds 10000`. */
import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { membershipBreaks } from "./breaks/membership-breaks.ts";
import { runMembershipSimulation } from "./membership/scenario.ts";

test("relief nodes agree on every epoch, and finish each change, through crashes and lost disks", () => {
  const results = Array.from({ length: 20 }, (_, seed) => runMembershipSimulation(seed));
  expect(results.flatMap(({ violation }) => violation ?? [])).toEqual([]);
  expect(results.reduce((sum, { facts }) => sum + facts.epochs, 0)).toBeGreaterThan(100);
  expect(results.reduce((sum, { facts }) => sum + facts.wipes, 0)).toBeGreaterThan(20);
});

test.each(membershipBreaks)("$checker detects $name", ({ name, checker, firstSeed = 1 }) => {
  const flags = ["--break", name, "--seed", String(firstSeed), "--seeds", "50"];
  const { stdout } = spawnSync(process.execPath, ["test/sim/main.ts", "membership", ...flags]);
  expect(String(stdout)).toContain(`: ${checker}: `);
});
