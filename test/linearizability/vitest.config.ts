import { defineConfig } from "vitest/config";
import { SuiteReporter } from "../ci/suite-reporter.ts";

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    include: ["test/linearizability/porcupine.test.ts"],
    testTimeout: 300_000,
  },
});
