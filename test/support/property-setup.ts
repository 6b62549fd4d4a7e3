/** The settings of every property test. vitest.config.ts loads this file before each test file. */
import * as fc from "fast-check";
import { testSeed } from "./test-seed.ts";

fc.configureGlobal({
  seed: testSeed,
  // By itself fast-check makes about 10 elements, whatever a `maxLength` allows.
  defaultSizeToMaxWhenMaxSpecified: true,
});
// Reports in JSON leave out the cause of an error, which is the assertion that has failed.
fc.installGlobalPlugin(fc.defaultReporter({ includeErrorInReport: true }));
