/** The scenarios that take long on the real window and the real SQL. */
import { pgliteTarget } from "./rig/pglite-target.ts";
import { slowInSql, testScenarios } from "./subjects.ts";

testScenarios(pgliteTarget(), slowInSql);
