import { hash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { batchLimits } from "../../../../../sidecar/work/core/batch-id.ts";
import { dropSql, schemaSql, schemaVersion } from "../../../../../sidecar/work/postgres/index.ts";

/** Each version's migration and routines. Databases have them, so add a line, and edit none. */
const versions = [
  { migration: "6e266b2bc872aad9", routines: "003344a2d198181a" },
  { migration: "a2e546595badde76", routines: "c6122a552af839b1" },
  { migration: "b8cb718cea7bd024", routines: "153ed0e7dd0e198d" },
];

const folder = join(import.meta.dirname, "../../../../../sidecar/work/postgres/sql");
const read = (file: string): string => readFileSync(join(folder, file), "utf8");
const migrations = Array.from({ length: schemaVersion }, (_, at) =>
  read(`migrations/${at + 1}.sql`),
);

/** Comments and layout may change. */
function hashOf(sql: string): string {
  return hash("sha256", sql.replaceAll(/--.*/g, "").replaceAll(/\s+/g, " ")).slice(0, 16);
}

test("the SQL has not changed without a new version", () => {
  // The other two files only run the migration, and leave nothing in the database.
  const files = globSync("*.sql", { cwd: folder, exclude: ["migrate.sql", "owner.sql"] });
  const routines = hashOf([...files.sort().map(read), batchLimits.size].join());
  expect(migrations.map(hashOf)).toEqual(versions.map(({ migration }) => migration));
  expect(routines).toBe(versions.at(-1)?.routines);
});

test("each index can be built beforehand, also on a new column", () => {
  expect(migrations.join().match(/create (unique )?index (?!if not exists).*/g)).toBeNull();
  expect(migrations.join().match(/add column (?!if not exists).*/g)).toBeNull();
});

test("the printed SQL can be pasted into a string of Python or JavaScript, and has no parameters", () => {
  const name = 'DOMAIN\\ann `a` ${b} :c ? ""';
  const roles = { owner: name, applicationRoles: [name], sidecarRoles: [name] };
  const sql = schemaSql({ ...roles, demands: ["mails"] }) + dropSql(name, name);
  expect(sql.match(/.*(\\|`|\$\{|""").*/g)).toBeNull();
  expect(sql.match(/.*(\?|(?<![:\w]):\w).*/g), "Knex or SQLAlchemy would bind these").toBeNull();
});
