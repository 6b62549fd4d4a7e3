import { afterAll, afterEach, beforeAll, expect } from "vitest";
import { lackedBy } from "../differences.ts";
import { addBystander, bystanderRows } from "./bystander.ts";
import { LocalFixture } from "./local-fixture.ts";
import { LocalDatabase } from "./pglite.ts";
import type { Target } from "./scenario.ts";

/** The real window and the real SQL. All Demands of the calling file share one SQL table. */
export function pgliteTarget(): Target {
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

  return {
    lacks: lackedBy("postgres"),
    open: (setup, scenario) => LocalFixture.open(setup, scenario, database),
  };
}
