/** Schedules in SQL are slow, because a queue polls 600 times in each minute that they wait. */
import { pgliteTarget } from "./rig/pglite-target.ts";
import { runs } from "./runs.ts";
import { schedules } from "./schedules.ts";
import { testScenarios } from "./subjects.ts";

testScenarios(pgliteTarget(), [schedules, runs]);
