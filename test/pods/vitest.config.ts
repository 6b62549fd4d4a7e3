import { defineConfig } from "vitest/config";
import { SuiteReporter } from "../ci/suite-reporter.ts";
import { AuditLast } from "./audit-last.ts";

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    include: ["test/pods/**/*.test.ts"],
    globalSetup: ["test/pods/start.ts"],
    setupFiles: ["test/pods/use-rig.ts"],
    // One cluster for all files, and two cores carry one file at a time.
    fileParallelism: false,
    sequence: { sequencer: AuditLast },
    // These limits only stop tests that hang. Promises of time are measured by their own tests.
    testTimeout: 360_000,
    hookTimeout: 360_000,
  },
});
