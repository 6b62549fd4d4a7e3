/**
 * The scenarios say what a queue does, as a program sees it through a public client. Each has a
 * Demand and a worker of its own, and runs on every store. If stores differ, repair one, or add the
 * difference to differences.ts.
 */
import { describe, test } from "vitest";
import { keys } from "./keys.ts";
import { outcomes } from "./outcomes.ts";
import { runScenario, type Target } from "./rig/scenario.ts";

export const subjects = [outcomes, keys];

/** Declares a test for each scenario that the target can run. */
export function testScenarios(target: Target): void {
  for (const subject of subjects) {
    const scenarios = subject.scenariosFor(target);
    if (scenarios.length === 0) continue;
    describe(subject.name, () => {
      for (const it of scenarios) test(it.title, () => runScenario(it, target));
    });
  }
}
