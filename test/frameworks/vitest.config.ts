import { defineConfig } from "vitest/config";
import { SuiteReporter } from "../ci/suite-reporter.ts";

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    include: ["test/frameworks/*.test.ts"],
    globalSetup: ["test/support/build-once.ts"],
    setupFiles: ["test/support/state-home.ts"],
    fileParallelism: false,
    // These limits only stop tests that hang. The first run of an application also installs it.
    testTimeout: 180_000,
    hookTimeout: 900_000,
  },
});
