/** Runs the scenarios on the real window and the real SQL. All Demands share one SQL table. */
import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { lackedBy } from "./differences.ts";
import { addBystander, bystanderRows } from "./rig/bystander.ts";
import { LocalFixture } from "./rig/local-fixture.ts";
import { LocalDatabase } from "./rig/pglite.ts";
import { testScenarios } from "./subjects.ts";

let database: LocalDatabase;
let untouched: unknown;

beforeAll(async () => {
  database = await LocalDatabase.start();
  await database.query(addBystander);
  untouched = await database.query(bystanderRows);
});

afterEach(async () => {
  expect(await database.query(bystanderRows), "the rows of another Demand").toEqual(untouched);
});

afterAll(() => database.close());

testScenarios({
  lacks: lackedBy("postgres"),
  open: (setup, scenario) => LocalFixture.open(setup, scenario, database),
});
