/** A test's path chooses its project, and the scripts of package.json choose among projects. */
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { SuiteReporter } from "./test/ci/suite-reporter.ts";

type Options = TestProjectInlineConfiguration["test"];

function project(name: string, folders: readonly string[], options: Options, more: string[] = []) {
  const include = [...folders.map((folder) => `test/${folder}/**/*.test.ts`), ...more];
  return { extends: true, test: { name, include, ...options } } as const;
}

const slowTests = "test/{unit,scenarios}/**/*.slow.test.ts";
const built = { globalSetup: ["test/support/build-once.ts"] };
/** One process takes many files, because a process for each would triple their CPU time. */
const sharingProcesses = { isolate: false };
/** Node loads the files itself, which is faster than Vite with a cold cache. `vi.mock` fails. */
const quick = { ...sharingProcesses, experimental: { viteModuleRunner: false, nodeLoader: false } };
const parallel = { env: { TEST_FILES_RUN_IN_PARALLEL: "1" } };
/** These files run one at a time, after all others. */
const alone = { fileParallelism: false };

export default defineConfig({
  test: {
    reporters: ["default", new SuiteReporter()],
    setupFiles: ["test/support/property-setup.ts", "test/support/state-home.ts"],
    // The tests are written for two cores. More workers make them time out.
    maxWorkers: 2,
    // These limits only stop tests that hang.
    testTimeout: 180_000,
    hookTimeout: 120_000,
    projects: [
      project("unit", ["unit"], { ...quick, exclude: [slowTests] }),
      project("slow", ["sim", "conformance"], sharingProcesses, [slowTests]),
      // Projects begin in the order of their names, so these two long ones do not end the run.
      project("scenarios", ["scenarios"], { ...quick, exclude: [slowTests] }),
      project("story", ["story"], built),
      project("tidy", ["tidy"], { ...built, ...sharingProcesses }),
      project("component", ["component"], { ...built, ...parallel, ...sharingProcesses }),
      project("integration", ["integration"], { ...built, ...parallel }),
      project("relief", ["relief"], { ...built, ...alone }),
      project("nightly", ["nightly"], { ...built, ...alone }),
    ],
  },
});
