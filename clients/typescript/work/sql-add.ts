/** Adds an item through the program's own connection to PostgreSQL. It depends on no driver. */
import { checkOptions } from "../option-types.ts";
import { ItemError, type Refusal } from "./item-error.ts";
import { itemOptionTypes, validateAdd, type WorkItemOptions } from "./item-options.ts";
import { adapterOf, selectId, serverErrorOf, type SqlClient } from "./sql-clients.ts";

/**
 * Durations count from the database's clock. Source: sidecar/work/postgres/sql/adds.sql.
 * Every name is qualified, because another role may be able to write to the search_path.
 */
const statement = `select spillway.add(
  $1::pg_catalog.text, $2::pg_catalog.text::pg_catalog.jsonb, $3::int,
  pg_catalog.to_timestamp($4::float operator(pg_catalog./) 1000),
  pg_catalog.clock_timestamp() operator(pg_catalog.+)
    ($6::float operator(pg_catalog.*) interval '1 ms'),
  $7::pg_catalog.text, $8::pg_catalog.text, $9::pg_catalog.text, $10::pg_catalog.text,
  kind => $11::pg_catalog.text, max_attempts => $12::int,
  unique_key => $13::pg_catalog.text, if_exists => $14::pg_catalog.text,
  delay => $5::float operator(pg_catalog.*) interval '1 ms') as id`;

/** What a missing schema or grant needs, by SQLSTATE. */
const remedies: Readonly<Record<string, string>> = {
  "3F000":
    "The database lacks the schema spillway. Run `spillway postgres schema | psql` on it. " +
    "On your own machine, the first `spillway up` creates it.",
  "42501":
    "This user may not call spillway.add. Run `spillway postgres schema --from 1 " +
    "--application-role USER | psql` as the owner of the schema.",
};

/**
 * Refuses what it can without a statement, because a statement that fails aborts the transaction.
 * @throws {SdkError} `INVALID_OPTION`.
 * @throws {ItemError} `INVALID_ARGUMENT`, `INVALID_PAYLOAD`, `PAYLOAD_TOO_LARGE`.
 */
export function checkSqlAdd(client: SqlClient, json: string, options: WorkItemOptions): void {
  checkOptions("addInTransaction", options, itemOptionTypes);
  adapterOf(client);
  if (options.uniqueKey !== undefined && options.orderingKey !== undefined) {
    const message = "An item cannot have both uniqueKey and orderingKey. Leave out orderingKey.";
    throw new ItemError({ code: "INVALID_ARGUMENT", message });
  }
  if (options.delayMs !== undefined && options.runAt !== undefined) {
    const message = "An item cannot have both delayMs and runAt. Leave one out.";
    throw new ItemError({ code: "INVALID_ARGUMENT", message });
  }
  if (/\\u(0000|d[89a-f])/i.test(json.replaceAll("\\\\", ""))) {
    const message = "PostgreSQL cannot store a NUL or half a surrogate pair in JSON. Remove it.";
    throw new ItemError({ code: "INVALID_PAYLOAD", message });
  }
  const refusal = validateAdd(Buffer.from(json), options);
  if (refusal !== undefined) throw new ItemError(refusal);
}

/**
 * @returns the item's id.
 * @throws {ItemError} for a refusal. Any other error of the driver is thrown as it is.
 */
export async function addRow(
  client: SqlClient,
  item: { readonly demand: string; readonly json: string } & WorkItemOptions,
): Promise<string> {
  const times = [item.runAt?.getTime(), item.delayMs, item.deadlineMs];
  const keys = [item.fairnessKey, item.orderingKey, item.idempotencyKey, item.traceparent];
  const given = [item.demand, item.json, item.priority, ...times, ...keys];
  const named = [item.kind, item.maxAttempts, item.uniqueKey, item.ifExists];
  const values = [...given, ...named].map((it) => it ?? null);
  try {
    return await selectId(client, statement, values);
  } catch (cause) {
    const refusal = cause instanceof Error ? refusalOf(cause) : undefined;
    throw refusal === undefined ? cause : new ItemError(refusal, { cause });
  }
}

function refusalOf(error: Error): Refusal | undefined {
  const { state, message: text } = serverErrorOf(error);
  const remedy = remedies[state];
  if (remedy !== undefined) return { code: "NOT_CONFIGURED", message: remedy };
  // Knex puts the statement before the message.
  const [, code, message = ""] = /(?:^| as id - )([A-Z_]+): (.*)/s.exec(text) ?? [];
  return state === "22023" && code !== undefined ? { code, message } : undefined;
}
