import { defineConfig } from "vitest/config";
import { SuiteReporter } from "../ci/suite-reporter.ts";

/** Files that leave the control plane as they found it, and share one. */
const sharing = [
  "agreement",
  "bad-manifests",
  "injection",
  "injection-guards",
  "injection-refusals",
  "noop-policy",
].map((name) => `test/cluster/${name}.test.ts`);

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    globalSetup: ["test/cluster/start.ts"],
    // A control plane is mostly idle, so two can run on two cores.
    maxWorkers: 2,
    testTimeout: 120_000,
    hookTimeout: 120_000,
    projects: [
      {
        extends: true,
        test: { name: "own", include: ["test/cluster/**/*.test.ts"], exclude: sharing },
      },
      // A process takes many of them, one after the other, and starts one control plane.
      { extends: true, test: { name: "shared", include: sharing, isolate: false } },
    ],
  },
});
