/** The next version of the schema, for tests only. It adds a column, an index and an argument. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { schemaVersion } from "../../../sidecar/work/postgres/index.ts";
import { copyEdited } from "../../support/releases.ts";

const folder = "sidecar/work/postgres";

export const nextColumn = "alter table spillway.jobs add column if not exists note text";

export const nextIndex =
  "create index if not exists by_note on spillway.jobs (note) where note is not null";

const migration = `${nextColumn};
${nextIndex};
drop function if exists spillway.add;
`;

const edits = [
  {
    file: `${folder}/schema.ts`,
    from: `schemaVersion = ${schemaVersion};`,
    to: `schemaVersion = ${schemaVersion + 1};`,
  },
  {
    file: `${folder}/sql/adds.sql`,
    from: "\n) returns text language plpgsql",
    to: ",\n  note text default null\n) returns text language plpgsql",
  },
  {
    file: `${folder}/sql/adds.sql`,
    from: "job.kind := kind;",
    to: "job.kind := kind; job.note := note;",
  },
];

/** Writes the working tree with that version into an empty folder. @returns the folder. */
export function copyWithNextSchema(to: string): string {
  copyEdited(edits, to);
  writeFileSync(join(to, folder, `sql/migrations/${schemaVersion + 1}.sql`), migration);
  return to;
}
