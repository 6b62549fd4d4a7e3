/** The scenarios on the real window and the real SQL, except those of pglite.slow.test.ts. */
import { pgliteTarget } from "./rig/pglite-target.ts";
import { runs } from "./runs.ts";
import { schedules } from "./schedules.ts";
import { subjects, testScenarios } from "./subjects.ts";

testScenarios(
  pgliteTarget(),
  subjects.filter((subject) => subject !== schedules && subject !== runs),
);
