/** Runs the scenarios in `spillway.testing`, except those that need an unsupported feature. */
import { beforeAll } from "vitest";
import { lackedBy } from "../../scenarios/differences.ts";
import { testScenarios } from "../../scenarios/subjects.ts";
import { hasPython, needsPython } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { PythonDrivers } from "./python-driver.ts";

skipUnless(hasPython(), needsPython)("in Python's test mode", () => {
  let python: PythonDrivers;

  beforeAll(() => {
    python = new PythonDrivers([]);
    return () => python.close();
  });

  testScenarios({
    lacks: ["sql", "restart", ...lackedBy("python-test-mode")],
    async open(setup) {
      const driver = await python.open(setup);
      return {
        driver,
        nowEpochMs: () => python.nowEpochMs,
        wait: (durationMs) => driver.call("wait", durationMs),
        close: () => driver.close(),
      };
    },
  });
});
