/** The SQL that a person, or `spillway up`, runs. Sidecars run no DDL. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** A sidecar works with this version of the schema, and with the next. */
export const schemaVersion = 1;

/** The files of sql/, in their order. */
const files = ["tables", "terms", "adds", "batches", "window", "filters", "upkeep", "settings"];

export interface SchemaOptions {
  /** The version that the database has. 0: it has none. */
  readonly from: number;
  /** The roles that may call `spillway.add`, and those of the sidecars. The owner needs neither. */
  readonly applicationRoles: readonly string[];
  readonly sidecarRoles: readonly string[];
}

/** One transaction that brings a database to `schemaVersion`. */
export function schemaSql({ from, applicationRoles, sidecarRoles }: SchemaOptions): string {
  // A build copies the folder beside the chunks.
  const read = (name: string) => readFileSync(join(import.meta.dirname, `sql/${name}.sql`), "utf8");
  const grant = (what: string) => (role: string) =>
    `grant usage on schema spillway to ${identifier(role)};\n` +
    `grant execute on ${what} to ${identifier(role)};\n`;
  return [
    "begin;\n",
    ...(from === 0 ? files.map(read) : []),
    ...applicationRoles.map(grant("function spillway.add")),
    ...sidecarRoles.map(grant("all functions in schema spillway")),
    "commit;\n",
  ].join("");
}

/** One transaction that deletes a Demand with all its rows. Its other tables follow by cascade. */
export function dropSql(demand: string): string {
  const name = `'${demand.replaceAll("'", "''")}'`;
  return (
    "begin;\n" +
    `delete from spillway.items where demand = (select id from spillway.demands where name = ${name});\n` +
    `delete from spillway.demands where name = ${name};\n` +
    "commit;\n"
  );
}

function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
