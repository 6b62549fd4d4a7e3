/**
 * Installs or upgrades the schema in a folder's database, which is a manual step outside `spillway
 * up`. Also registers the Demands, so that a program can add jobs in SQL as soon as it starts.
 */
import { realClock, realTimers } from "../../../runtime/index.ts";
import { parseDurationMs } from "../../../runtime/pure/duration-format.ts";
import {
  Database,
  DatabaseError,
  schemaSql,
  schemaVersion,
} from "../../../sidecar/work/postgres/index.ts";
import type { LoadedFolder } from "../load/load-folder.ts";
import { LocalError } from "../local-error.ts";

/**
 * The owner of the schema can run code as its users. `up` has no `--owner`, so it trusts an owner
 * unless that would gain an administrator's rights. This asks about `session_user`, because the
 * owner of the database can choose `current_user`.
 */
const ownerSql = `
  select owner, session_user as login, nspowner is null as "isMissing", exists (
      select from pg_catalog.pg_proc where pronamespace operator(pg_catalog.=) n.oid
        and proname operator(pg_catalog.=) 'schema_version'
    ) as "hasVersion", exists (
      select from pg_catalog.pg_roles r
      where (rolsuper or rolcreaterole or rolreplication or rolbypassrls
          or rolname operator(pg_catalog.~) '^pg_.*_(server_files|server_program|all_data)$')
        and pg_catalog.pg_has_role(session_user, r.oid, 'member')
        and not pg_catalog.pg_has_role(owner, r.oid, 'member')
    ) as "wouldGainRights"
  from (select) one
    left join pg_catalog.pg_namespace n on nspname operator(pg_catalog.=) 'spillway',
    coalesce(pg_catalog.pg_get_userbyid(nspowner), current_user) owner`;

interface Ownership {
  readonly owner: string;
  readonly login: string;
  readonly isMissing: boolean;
  readonly hasVersion: boolean;
  readonly wouldGainRights: boolean;
}

/**
 * @param isOwn `up` has started this database. It serves only this project, so its Demands follow
 *   when the project or its folder gets another name.
 * @throws {LocalError} `APPS_INVALID` if the database that apps.yaml names cannot be used.
 */
export async function prepareDatabase(
  { postgres, folder, demands }: LoadedFolder,
  { isOwn = false } = {},
): Promise<void> {
  if (postgres === undefined) return;
  const database = new Database(postgres, folder.namespace, {
    clock: realClock,
    timers: realTimers,
  });
  try {
    await ensureSchema(database);
    if (isOwn)
      await database.rows.query("update spillway.demands set owner = $1", [folder.namespace]);
    for (const { resource } of demands) {
      if (resource.spec.store !== "Postgres") continue;
      const { deadline } = resource.spec.queue;
      const deadlineMs = deadline === undefined ? undefined : parseDurationMs(deadline);
      await database.register(resource.metadata.name, deadlineMs);
    }
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    const problem = {
      file: postgres.uriFile,
      text: "names no usable database",
      remedy: error.message,
    };
    throw new LocalError("APPS_INVALID", [problem]);
  } finally {
    database.close();
  }
}

async function ensureSchema({ rows }: Database): Promise<void> {
  const [found] = await rows.query<Ownership>(ownerSql);
  if (found === undefined) throw new Error("The query for the schema's owner has returned no row.");
  const { owner, login, isMissing, hasVersion, wouldGainRights } = found;
  if (wouldGainRights) {
    throw new DatabaseError(
      "SET_UP",
      `The role ${owner} ${isMissing ? "would own" : "owns"} the schema spillway in the database ` +
        `${rows.place}, so it could run code as the administrator ${login}. Connect as ${owner}, ` +
        "or as another role that is no administrator.",
    );
  }
  // A role that may only use the schema needs no right to change it.
  const versionSql = "select version from spillway.schema_version()";
  const [installed] = hasVersion ? await rows.query<{ version: number }>(versionSql) : [];
  if ((installed?.version ?? 0) < schemaVersion) await rows.query(schemaSql({ owner }));
}
