/**
 * Runs a statement in the transaction of a driver or an ORM. We import none of them, so each is
 * recognized by its members. test/nightly/drivers tries the real libraries.
 */
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import { SdkError } from "../sdk-error.ts";

/**
 * A transaction of `pg`, TypeORM, postgres.js, Drizzle, Kysely, Knex or Prisma. For another
 * library, pass an object whose `query` runs a statement with the parameters `$1`, `$2` and so on.
 */
export type SqlClient =
  | {
      query(
        text: string,
        values: unknown[],
      ): Promise<{ readonly rows: readonly unknown[] } | readonly unknown[]>;
    }
  | { readonly unsafe: unknown }
  | { readonly rollback: unknown }
  | { readonly executeQuery: unknown }
  | { readonly $queryRawUnsafe: unknown }
  | { readonly raw: unknown };

interface Adapter {
  readonly matches: (client: unknown) => boolean;
  /** It returns true only if a statement is known to commit by itself. */
  readonly autocommits: (client: unknown) => boolean;
  /** The message of a refusal tells the program to pass this. */
  readonly wanted: string;
  /** It resolves to the rows, or to an object with `rows`. */
  readonly query: (client: unknown, sql: string, values: unknown[]) => unknown;
}

const postgresJs: Adapter = {
  matches: (client) => has(client, "unsafe"),
  // A reserved connection has `release`, and the program may have sent `begin` on it.
  autocommits: (client) => !has(client, "savepoint") && !has(client, "release"),
  wanted: "the argument that `sql.begin` gives its callback",
  query: (client, sql, values) => call(client, "unsafe", sql, values),
};

const drizzle: Adapter = {
  matches: (client) => has(client, "selectDistinctOn"),
  autocommits: (client) => !has(client, "rollback"),
  wanted: "the argument that `db.transaction` gives its callback",
  query: (client, sql, params) =>
    call(client, "execute", { getSQL: () => ({ toQuery: () => ({ sql, params }) }) }),
};

const kysely: Adapter = {
  matches: (client) => has(client, "executeQuery") && has(client, "selectFrom"),
  autocommits: (client) => get(client, "isTransaction") === false,
  wanted: "the argument that `db.transaction().execute` gives its callback",
  query: (client, sql, parameters) => {
    // `CompiledQuery.raw` makes the same object.
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    const queryId = { queryId: "spillway" };
    return call(client, "executeQuery", { sql, parameters, query, queryId });
  },
};

const knex: Adapter = {
  matches: (client) => has(client, "raw") && has(client, "queryBuilder"),
  autocommits: (client) => get(client, "isTransaction") !== true,
  wanted: "the argument that `knex.transaction` gives its callback",
  query: (client, sql, values) => {
    const [strings, ordered] = templateOf(sql, values);
    return call(client, "raw", strings.join("?"), ordered);
  },
};

const prisma7: Adapter = {
  matches: (client) => has(client, "$queryRawUnsafe"),
  autocommits: (client) => has(client, "$connect"),
  wanted: "the argument that `prisma.$transaction` gives its callback",
  query: (client, sql, values) => call(client, "$queryRawUnsafe", sql, ...values),
};

const prisma8: Adapter = {
  matches: (client) => has(get(client, "raw"), "sql"),
  autocommits: (client) => has(client, "runtime"),
  wanted: "the argument that `db.transaction` gives its callback",
  query: (client, sql, values) => {
    const [strings, ordered] = templateOf(sql, values);
    const raw = call(get(client, "raw"), "sql", strings, ...ordered);
    return call(client, "query", call(call(raw, "returnsRow", { id: "pg/text@1" }), "build"));
  },
};

/** A DataSource, a QueryRunner and a Repository each have an EntityManager. */
const managerOf = (client: unknown): unknown => get(client, "manager") ?? client;

const typeOrm: Adapter = {
  matches: (client) => has(client, "query") && has(managerOf(client), "getRepository"),
  autocommits: (client) => get(managerOf(client), "queryRunner", "isTransactionActive") !== true,
  wanted: "the argument that `dataSource.transaction` gives its callback",
  query: (client, sql, values) => call(managerOf(client), "query", sql, values),
};

/** It also serves a program's own adapter, so it comes last. */
const pg: Adapter = {
  matches: (client) => has(client, "query"),
  autocommits: (client) => {
    if (get(client, "totalCount") !== undefined) return true;
    // A script without a sidecar may use a client of its own, and not a pool's, for single adds.
    if (!has(client, "release")) return false;
    // The status is stale while a `begin` is in flight.
    const hasStatus = get(client, "readyForQuery") === true && has(client, "getTransactionStatus");
    return hasStatus && call(client, "getTransactionStatus") === "I";
  },
  wanted: "the client that has run `begin`, and not a pool",
  query: (client, sql, values) => call(client, "query", sql, values),
};

const adapters = [postgresJs, drizzle, kysely, knex, prisma7, prisma8, typeOrm, pg];

/** @throws {SdkError} `INVALID_OPTION` for an unknown client, or one that has no transaction. */
export function adapterOf(client: SqlClient): Adapter {
  const adapter = adapters.find(({ matches }) => matches(client));
  if (adapter === undefined) {
    throw invalid(
      "is no client that Spillway knows. Pass a transaction of pg, postgres.js, Drizzle, Kysely, " +
        "Knex, Prisma or TypeORM, or an object with `query(text, values)`",
    );
  }
  if (!adapter.autocommits(client)) return adapter;
  throw invalid(`has no transaction, so it would commit the job at once. Pass ${adapter.wanted}`);
}

/** @returns the one string that the statement selects. A library may have renamed its column. */
export async function selectId(client: SqlClient, sql: string, values: unknown[]): Promise<string> {
  const result = await adapterOf(client).query(client, sql, values);
  const id: unknown = Object.values(get(get(result, "rows") ?? result, "0") ?? {})[0];
  if (typeof id === "string") return id;
  throw invalid("has returned no row. Roll back, and let its `query` resolve to the rows");
}

/** @returns the server's SQLSTATE and message, which a library may have wrapped. */
export function serverErrorOf(error: unknown): { state: string; message: string } {
  const inner = get(error, "meta", "driverAdapterError", "cause") ?? get(error, "cause") ?? error;
  return {
    state: String(get(inner, "originalCode") ?? get(inner, "code")),
    message: String(get(inner, "originalMessage") ?? get(inner, "message")),
  };
}

/** Splits a statement as a tagged template does. Prisma 8 refuses null as a parameter. */
function templateOf(sql: string, values: unknown[]): [strings: string[], values: unknown[]] {
  const parameter = /\$\d+/g;
  const valueOf = (name: string): unknown => values[Number(name.slice(1)) - 1];
  const text = sql.replaceAll(parameter, (name) => (valueOf(name) === null ? "null" : name));
  return [text.split(parameter), text.match(parameter)?.map(valueOf) ?? []];
}

function get(value: unknown, ...path: string[]): unknown {
  return path.reduce(propertyOf, value);
}

function has(value: unknown, method: string): boolean {
  return typeof get(value, method) === "function";
}

function call(value: unknown, method: string, ...args: unknown[]): unknown {
  const member = get(value, method);
  if (typeof member === "function") return Reflect.apply(member, value, args);
  throw invalid(`lacks the method ${method}. Pass an object with \`query(text, values)\` instead`);
}

function invalid(clause: string): SdkError {
  return new SdkError("INVALID_OPTION", `addInTransaction: the first argument ${clause}.`);
}
