/** Adds a job through the program's own connection to PostgreSQL. It depends on no driver. */
import { validateCronRule } from "../../../sidecar/work/shared-with-clients.ts";
import { checkOptions } from "../option-types.ts";
import { JobError, type Refusal } from "./job-error.ts";
import { jobOptionTypes, validateAdd, type JobOptions } from "./job-options.ts";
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
  cron => $15::pg_catalog.text, time_zone => $16::pg_catalog.text, cost => $17::float,
  delay => $5::float operator(pg_catalog.*) interval '1 ms') as id`;

/** What a missing schema or grant needs, by SQLSTATE. */
const remedies: Readonly<Record<string, string>> = {
  "3F000":
    "The database lacks the schema spillway. Run `spillway postgres schema | psql` on it. " +
    "On your own machine, the first `spillway up` creates it.",
  "42501":
    "This user may not call spillway.add. Run `spillway postgres schema " +
    "--application-role USER | psql` as the owner of the schema.",
};

/**
 * Refuses what it can without a statement, because a statement that fails aborts the transaction.
 * @throws {SdkError} `INVALID_OPTION`.
 * @throws {JobError} `INVALID_ARGUMENT`, `INVALID_PAYLOAD`, `PAYLOAD_TOO_LARGE`.
 */
export function checkSqlAdd(client: SqlClient, json: string, options: JobOptions): void {
  checkOptions("addInTransaction", options, jobOptionTypes);
  adapterOf(client);
  if (options.uniqueKey !== undefined && options.orderingKey !== undefined) {
    const message = "A job cannot have both uniqueKey and orderingKey. Leave out orderingKey.";
    throw new JobError({ code: "INVALID_ARGUMENT", message });
  }
  if (options.delayMs !== undefined && options.runAt !== undefined) {
    const message = "A job cannot have both delayMs and runAt. Leave one out.";
    throw new JobError({ code: "INVALID_ARGUMENT", message });
  }
  if (/\\u(0000|d[89a-f])/i.test(json.replaceAll("\\\\", ""))) {
    const message = "PostgreSQL cannot store a NUL or half a surrogate pair in JSON. Remove it.";
    throw new JobError({ code: "INVALID_PAYLOAD", message });
  }
  const refusal = validateAdd(Buffer.from(json), options);
  if (refusal !== undefined) throw new JobError(refusal);
  const { cron, timeZone = "UTC" } = options;
  const wrong = cron === undefined ? undefined : validateCronRule({ cron, timeZone }, Date.now());
  if (wrong === undefined) return;
  const message = `${wrong.field} ${wrong.problem}. ${wrong.remedy}`;
  throw new JobError({ code: "INVALID_ARGUMENT", message });
}

/**
 * @returns the job's id.
 * @throws {JobError} for a refusal. Any other error of the driver is thrown as it is.
 */
export async function addRow(
  client: SqlClient,
  job: { readonly demand: string; readonly json: string } & JobOptions,
): Promise<string> {
  const times = [job.runAt?.getTime(), job.delayMs, job.deadlineMs];
  const keys = [job.tenant, job.orderingKey, job.idempotencyKey, job.traceparent];
  const given = [job.demand, job.json, job.priority, ...times, ...keys];
  const named = [job.kind, job.maxAttempts, job.uniqueKey, job.ifExists, job.cron, job.timeZone];
  const values = [...given, ...named, job.cost].map((it) => it ?? null);
  try {
    return await selectId(client, statement, values);
  } catch (cause) {
    const refusal = cause instanceof Error ? refusalOf(cause) : undefined;
    throw refusal === undefined ? cause : new JobError(refusal, { cause });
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
