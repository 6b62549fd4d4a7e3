/**
 * Gives the database of a folder its schema. Elsewhere a person does that. It also registers the
 * Demands, so that a program can add in SQL as soon as it starts.
 */
import { realTimers } from "../../../runtime/index.ts";
import { parseDurationMs } from "../../../runtime/pure/duration-format.ts";
import { Database, DatabaseError, schemaSql } from "../../../sidecar/work/postgres/index.ts";
import type { LoadedFolder } from "../load/load-folder.ts";
import { LocalError } from "../local-error.ts";

/** @throws {LocalError} `APPS_INVALID` if the database that apps.yaml names cannot be used. */
export async function prepareDatabase({ postgres, folder, demands }: LoadedFolder): Promise<void> {
  if (postgres === undefined) return;
  const database = new Database(postgres, folder.namespace, realTimers);
  try {
    const [missing] = await database.rows.query<{ owner: string }>(
      "select current_user as owner where pg_catalog.to_regnamespace('spillway') is null",
    );
    if (missing !== undefined) {
      const roles = { applicationRoles: [], sidecarRoles: [], owner: missing.owner };
      await database.rows.query(schemaSql({ from: 0, ...roles }));
    }
    for (const { resource } of demands) {
      const { durability, deadline } = resource.spec.queue;
      if (durability !== "Postgres") continue;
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
