/** Both clients add jobs inside the program's own transaction. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { DurationSchema } from "@bufbuild/protobuf/wkt";
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Demand } from "../../../clients/typescript/index.ts";
import type { Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { skipUnless } from "../../support/skip-unless.ts";

let server: PostgresServer;

/** Takes the committed rows out of the table. */
async function takeRows(): Promise<Json[]> {
  const { rows } = await server.poolOf("shop").query(
    `with gone as (delete from spillway.jobs returning *)
    select spillway.job_id('mails', row_id, secret) as id, convert_from(request, 'UTF8')::json as request,
      options -> 'maxAttempts' as max_attempts,
      kind, priority, tenant, ordering_key, idempotency_key, unique_key, keeps_existing,
      round(date_part('epoch', ready_at - recorded_at) / 60) as delay_minutes,
      round(date_part('epoch', deadline_at - recorded_at) / 60) as deadline_minutes
    from gone order by row_id`,
  );
  return rows;
}

/** What both clients must make of the same options. */
const rowWithOptions = {
  ...{ priority: 7, tenant: "f", ordering_key: "o", idempotency_key: "i" },
  ...{ delay_minutes: 10, deadline_minutes: 60 },
};
const rowWithKind = { kind: "mail", max_attempts: 2, unique_key: "u", keeps_existing: true };

const pythonProgram = `
import asyncio, contextlib, json, sys
import django, psycopg, psycopg.rows, spillway
from django.conf import settings
from google.protobuf.duration_pb2 import Duration

uri, ids, codes = sys.argv[1], [], []
mails = spillway.Demand("mails")
options = dict(priority=7, tenant="f", ordering_key="o", idempotency_key="i")
with psycopg.connect(uri, row_factory=psycopg.rows.dict_row) as connection:
    mails.add_in_transaction(connection, "rolled back")
    connection.rollback()
    times = dict(delay_seconds=600, deadline_seconds=3600)
    ids.append(mails.add_in_transaction(connection, {"to": "é %s"}, **options, **times).id)
    typed = spillway.Demand("mails", spillway.ProtobufContract(Duration, Duration))
    own = dict(kind="mail", max_attempts=2, unique_key="u", if_exists="keep")
    ids.append(typed.add_in_transaction(connection, Duration(seconds=3), **own).id)

with psycopg.connect(uri, autocommit=True) as connection:
    with connection.transaction(force_rollback=True):
        mails.add_in_transaction(connection, "rolled back")
    with contextlib.suppress(ValueError):
        mails.add_in_transaction(connection, "without a transaction")

async def add():
    async with await psycopg.AsyncConnection.connect(uri) as connection:
        return (await spillway.AsyncDemand("mails").add_in_transaction(connection, "async")).id
ids.append(asyncio.run(add()))

url = psycopg.conninfo.conninfo_to_dict(uri)
database = {"ENGINE": "django.db.backends.postgresql", "NAME": url.pop("dbname")}
url["time_zone"] = psycopg.connect(uri).info.parameter_status("TimeZone")  # set_config is planted
settings.configure(USE_TZ=True, DATABASES={"default": database | {k.upper(): v for k, v in url.items()}})
from django.db import connection, transaction
for request, refused in ((1, {"tenant": "f", "idempotency_key": "i"}), (1, {"unique_key": "u", "ordering_key": "o"}), (chr(0), {})):
    try:
        with transaction.atomic():
            mails.add_in_transaction(connection, "rolled back by Django")
            mails.add_in_transaction(connection, request, **refused)
    except spillway.SpillwayError as error:
        codes.append(error.code)
with transaction.atomic():
    ids.append(mails.add_in_transaction(connection, "Django").id)
print(json.dumps([ids, codes]))
`;

skipUnless(hasPostgres(), needsPostgres)("an add in a transaction", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    const pool = server.poolOf(await server.createHostileDatabase("shop"));
    await pool.query("select spillway.register('mails', 'shop', null)");
  });

  afterAll(() => server.remove());

  test("of TypeScript is a row with its options if that commits, and needs no sidecar", async () => {
    const client = new pg.Client(server.uriOf("shop"));
    await client.connect();
    onTestFinished(() => client.end());
    const mails = new Demand("mails");
    await client.query("begin");
    await mails.addInTransaction(client, "rolled back");
    await client.query("rollback");
    await client.query("begin");
    const keys = { tenant: "f", orderingKey: "o", idempotencyKey: "i" };
    const options = { ...keys, priority: 7, delayMs: 600_000, deadlineMs: 3_600_000 };
    const { id } = await mails.addInTransaction(client, [{ to: "é\\u0000" }], options);
    const own = { kind: "mail", maxAttempts: 2, uniqueKey: "u", ifExists: "keep" } as const;
    const typed = new Demand({ name: "mails", request: DurationSchema, response: DurationSchema });
    await typed.addInTransaction(
      client,
      { seconds: 3n },
      { ...own, runAt: new Date(Date.now() + 60_000) },
    );
    await client.query("commit");
    expect(await takeRows()).toMatchObject([
      { id, request: [{ to: "é\\u0000" }], ...rowWithOptions },
      { request: "3s", delay_minutes: 1, ...rowWithKind },
    ]);
  });

  test("of TypeScript refuses no transaction, an invalid rule, an unknown Demand and a missing schema", async () => {
    const pool = server.poolOf("shop");
    const other = await server.poolOf().connect();
    const client = await pool.connect();
    onTestFinished(() => [client, other].forEach((it) => it.release(true)));
    const mails = new Demand("mails");
    await expect(mails.addInTransaction(client, {})).rejects.toMatchObject({
      code: "INVALID_OPTION",
    });
    // A `begin` that is still in flight counts.
    for (const it of [client, other]) void it.query("begin");
    const codes = [
      mails.addInTransaction(pool, {}),
      mails.addInTransaction(client, "half of 😀".slice(0, -1)),
      mails.addInTransaction(client, {}, { uniqueKey: "report", cron: "60 9 * * 1" }),
      new Demand("letters").addInTransaction(client, {}),
      mails.addInTransaction(other, {}),
    ].map((added) => added.catch(({ code }) => code));
    expect((await Promise.all(codes)).join()).toBe(
      "INVALID_OPTION,INVALID_PAYLOAD,INVALID_ARGUMENT,UNKNOWN_DEMAND,NOT_CONFIGURED",
    );
    expect(await takeRows()).toEqual([]);
  });

  skipUnless(hasPython(), needsPython)("of Python", () => {
    test("is a row if that commits, with psycopg, asyncio and Django", async () => {
      const args = ["-c", pythonProgram, server.uriOf("shop")];
      const [ids, codes] = JSON.parse((await promisify(execFile)(pythonPath(), args)).stdout);
      const rows = await takeRows();
      expect(rows.map(({ request }) => request)).toEqual([{ to: "é %s" }, "3s", "async", "Django"]);
      expect(rows.map(({ id }) => id)).toEqual(ids);
      expect(rows[0]).toMatchObject(rowWithOptions);
      expect(rows[1]).toMatchObject(rowWithKind);
      expect(codes).toEqual(["IDEMPOTENCY_CONFLICT", "INVALID_ARGUMENT", "INVALID_PAYLOAD"]);
    });
  });
});
