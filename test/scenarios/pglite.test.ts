/** The scenarios on the real window and the real SQL, except those of pglite.slow.test.ts. */
import { pgliteTarget } from "./rig/pglite-target.ts";
import { slowInSql, subjects, testScenarios } from "./subjects.ts";

testScenarios(
  pgliteTarget(),
  subjects.filter((subject) => !slowInSql.includes(subject)),
);
