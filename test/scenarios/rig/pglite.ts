/** PostgreSQL in this process, on a test's clock. It has one session, so no lock ever waits. */
import { createRequire } from "node:module";
import { PGlite, type QueryOptions } from "@electric-sql/pglite";
import pg from "pg";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import type { Json } from "../../support/manifests.ts";
import { VirtualTime } from "./virtual-time.ts";

const { prepareValue } = createRequire(import.meta.url)("pg/lib/utils.js");
const { INT8, BYTEA, JSONB } = pg.types.builtins;

export class LocalDatabase {
  readonly time = new VirtualTime();
  readonly #server: PGlite;
  readonly #options: QueryOptions;

  private constructor(server: PGlite, options: QueryOptions) {
    this.#server = server;
    this.#options = options;
  }

  /** Starts a database that has the schema. That takes seconds, so tests share one. */
  static async start(): Promise<LocalDatabase> {
    const server = await PGlite.create();
    await server.exec(schemaSql());
    // Values are converted as the package `pg` does it.
    const arrays = await server.query<Json>("select oid from pg_type where typcategory = 'A'");
    const prepared = [JSONB, ...arrays.rows.map(({ oid }) => oid)];
    return new LocalDatabase(server, {
      serializers: Object.fromEntries(prepared.map((oid) => [oid, prepareValue])),
      parsers: { [INT8]: Number, [BYTEA]: pg.types.getTypeParser(BYTEA) },
    });
  }

  /** Runs a statement, which takes 1 ms. The server reads its time from `Date.now`. */
  readonly query = async (text: string, values: readonly unknown[] = []): Promise<Json[]> => {
    const { time } = this;
    time.advanceTo(time.nowMs() + 1);
    const given = values.map((it) => it ?? null);
    return (await time.holdFor(this.#server.query(text, given, this.#options))).rows;
  };

  close(): Promise<void> {
    return this.#server.close();
  }
}
