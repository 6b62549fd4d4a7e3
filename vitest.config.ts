import { configDefaults, defineConfig } from "vitest/config";
import { SuiteReporter } from "./test/ci/suite-reporter.ts";

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    globalSetup: ["test/support/build-once.ts"],
    setupFiles: ["test/support/property-setup.ts"],
    // The tests are written for two cores. More workers make them time out.
    maxWorkers: 2,
    // These limits only stop tests that hang. Promises of time are measured by their own tests.
    testTimeout: 180_000,
    hookTimeout: 120_000,
    // Run in the order of their names: the long files first, then the many short ones fill both cores.
    projects: [
      {
        extends: true,
        test: {
          name: "programs",
          include: ["test/**/*.test.ts"],
          // Those of a cluster have scripts: npm run test:cluster, test:chart, test:pods.
          exclude: [
            ...configDefaults.exclude,
            "test/unit/**",
            "test/cluster/**",
            "test/chart/**",
            "test/pods/**",
            // They need PHP and more: npm run test:frameworks.
            "test/frameworks/**",
            // It needs Go: npm run test:porcupine.
            "test/linearizability/porcupine.test.ts",
            // Most take over a minute. CI_FULL=1 runs them.
            ...(process.env["CI_FULL"] === "1"
              ? []
              : [
                  "test/integration/console/faults.test.ts",
                  "test/integration/console/many-demands.test.ts",
                  "test/integration/full-relief.test.ts",
                  "test/integration/gossip.test.ts",
                  "test/integration/grpc-page.test.ts",
                  "test/integration/idle-requests.test.ts",
                  "test/integration/largest-payloads.test.ts",
                  "test/integration/newcomers-pages.test.ts",
                  "test/integration/plain-machines/page.test.ts",
                  "test/integration/plain-machines/run.test.ts",
                  "test/integration/redis/full-relief.test.ts",
                  "test/integration/search/beside-redisearch.test.ts",
                  "test/integration/session-waits.test.ts",
                  "test/integration/sessions-under-faults.test.ts",
                  "test/integration/sidecar-memory.test.ts",
                  "test/integration/thumbnails-faults.test.ts",
                  "test/integration/up/queues-dedicated.test.ts",
                  "test/integration/up/queues-on-disk.test.ts",
                  "test/integration/up/what-can-break.test.ts",
                  "test/integration/valkey-losses.test.ts",
                ]),
          ],
        },
      },
      {
        extends: true,
        // One process takes many files: starting one for each took as long as a third of the tests.
        test: { name: "unit", include: ["test/unit/**/*.test.ts"], isolate: false },
      },
    ],
  },
});
