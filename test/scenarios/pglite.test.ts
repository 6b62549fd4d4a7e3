/** The scenarios on the real window and the real SQL. All their Demands share one table. */
import { afterAll, beforeAll } from "vitest";
import { lackedBy } from "./differences.ts";
import { LocalFixture } from "./rig/local-fixture.ts";
import { LocalDatabase } from "./rig/pglite.ts";
import { testScenarios } from "./subjects.ts";

let database: LocalDatabase;

beforeAll(async () => {
  database = await LocalDatabase.start();
});

afterAll(() => database.close());

testScenarios({
  lacks: lackedBy("postgres"),
  open: (setup, scenario) => LocalFixture.open(setup, scenario, database),
});
