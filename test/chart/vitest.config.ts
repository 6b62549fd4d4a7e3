import { defineConfig } from "vitest/config";
import { SuiteReporter } from "../ci/suite-reporter.ts";

/** Files that install the chart on an API server. All others look at what it renders. */
const installing = ["accepted", "checked", "hook", "lifecycle", "limited-namespace"].map(
  (name) => `test/chart/helm/${name}.test.ts`,
);

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    // A control plane is mostly idle, so two can run on two cores.
    maxWorkers: 2,
    testTimeout: 120_000,
    // Several installations before a test, each with definitions to be made and removed.
    hookTimeout: 300_000,
    projects: [
      { extends: true, test: { name: "installed", include: installing } },
      {
        extends: true,
        test: { name: "rendered", include: ["test/chart/**/*.test.ts"], exclude: installing },
      },
    ],
  },
});
