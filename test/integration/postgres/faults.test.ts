/** What the server, its settings and PgBouncer may do must change no job. */
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { realClock, realTimers } from "../../../runtime/index.ts";
import { scanJson } from "../../../sidecar/contract/json-scan.ts";
import { payloadLimits } from "../../../sidecar/contract/payload-rules.ts";
import { Connection } from "../../../sidecar/work/postgres/connection.ts";
import { Database } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, type PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { TorturedDatabase } from "../../torture/postgres-database.ts";

const time = { clock: realClock, timers: realTimers };
let tortured: TorturedDatabase;
let server: PostgresServer;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

async function newSession(options = ""): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: server.uriOf("shop"), options });
  await client.on("error", () => undefined).connect();
  onTestFinished(() => void client.connection.stream.destroy());
  return client;
}

const register = async (name: string): Promise<number> =>
  (await sql("select id from spillway.register($1, 'shop', null)", name))[0].id;

skipUnless(hasPostgres(), needsPostgres)("a queue in PostgreSQL", () => {
  beforeAll(async () => {
    tortured = await TorturedDatabase.start(true);
    server = tortured.server;
  });

  afterAll(() => tortured.remove());

  test("spillway.add takes its text from columns that ignore case", async () => {
    await register("cased");
    await server.run(
      "shop",
      `create collation any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
      create table customers (demand text collate any_case, name text collate any_case);
      insert into customers values ('cased', 'acme'), ('cased', 'ACME'), ('CASED', 'acme')`,
    );
    const add = (demand: string, keys: string) =>
      sql(`select distinct spillway.add(demand, '{}', tenant => name, kind => name, ${keys},
        traceparent => name) from customers where demand collate "C" = '${demand}'`);
    expect(await add("cased", "ordering_key => name, idempotency_key => name")).toHaveLength(2);
    expect(await add("cased", "unique_key => name, cron => '* * * * *'")).toHaveLength(2);
    await expect(add("CASED", "priority => 4")).rejects.toThrow("UNKNOWN_DEMAND");
  });

  const { maxDepth, maxValues } = payloadLimits;
  const nested = (depth: number, inner: string) => "[".repeat(depth) + inner + "]".repeat(depth);
  const withValues = (count: number) =>
    JSON.stringify([{ "[,": '",\\' }, [], {}, ["{"], ...Array(count - 7).fill("")]);
  test.for([
    ["the deepest request", nested(maxDepth, "1"), true],
    ["one level more", nested(maxDepth, "{}"), false],
    ["one empty level more", nested(maxDepth + 1, ""), false],
    ["the most values", withValues(maxValues), true],
    ["one value more", withValues(maxValues + 1), false],
  ] as const)("spillway.add has the limits of a sidecar: %s", async ([, json, fits]) => {
    await register("shaped");
    expect(scanJson(Buffer.from(json))).toBe(fits);
    const added = sql("select spillway.add('shaped', $1)", json).then(() => "ok", String);
    expect(await added).toMatch(fits ? /^ok$/ : /INVALID_PAYLOAD: .* \d+/);
  });

  test.for([
    "fetch(ID, array[ROW], '{}', '{}', 1000)",
    `load(ID, '{4}', '{""}', '{0}', '{9}', '{}', 1000)`,
  ])("the settings of a role do not change how rows are sent: %s", async (call) => {
    const id = await register("printed");
    const session = await newSession("-c bytea_output=escape -c extra_float_digits=-15");
    const [{ row_id }] = await sql(`select currval('spillway.row_ids') as row_id
      from spillway.add('printed', '1', run_at => to_timestamp(1234567.891))`);
    const text = `select request, run_at_ms from spillway.${call.replace("ID", `${id}`).replace("ROW", row_id)}`;
    const { rows } = await session.query({ text, types: { getTypeParser: () => String } });
    expect(rows[0]).toEqual({ request: "\\x31", run_at_ms: "1234567891" });
  });

  test("a sidecar refuses a role that reads NULL in an array as a string", async () => {
    const uri = `${server.uriOf("shop")}?options=-c%20array_nulls%3Doff`;
    const database = new Database({ uriFile: server.writeFile("db.uri", uri) }, "shop", time);
    onTestFinished(() => database.close());
    await expect(database.register("nulls", undefined)).rejects.toThrow("array_nulls = on");
  });

  test("a transaction with a snapshot from before an erasure commits, and its row is deleted", async () => {
    const id = await register("erased");
    const session = await newSession();
    await session.query("begin isolation level repeatable read; select 1");
    await sql("select spillway.set_tombstone($1, 'gone', 60000)", id);
    await sql("select spillway.finish_tombstone($1, 'gone')", id);
    await session.query("select spillway.add('erased', '{}', tenant => 'gone'); commit");
    const load = "select from spillway.load($1, '{4}', '{gone}', '{0}', '{9}', '{}', 1000)";
    expect(await sql(load, id)).toEqual([]);
    await sql(`select spillway.scan($1, '[{"priority": 4}]', 9)`, id);
    expect(await sql("select from spillway.jobs where demand = $1", id)).toEqual([]);
  });

  test("a statement that times out behind PgBouncer ends on the server", async () => {
    const uriFile = server.writeFile("db.uri", (await tortured.open("PgBouncer")).uri);
    const connection = new Connection({ uriFile }, time, 1_000, () => undefined);
    onTestFinished(() => connection.close());
    await eventually(() => connection.query("select"));
    await (await newSession()).query("select pg_advisory_lock(1)");
    await expect(connection.query("select pg_advisory_lock(1)")).rejects.toThrow("timed out");
    const waiting = "select from pg_stat_activity where wait_event_type = 'Lock'";
    await eventually(async () => (await sql(waiting)).length === 0);
  });

  test("the recovery from a killed backend ends the term, each time", async () => {
    const id = await register("crashed");
    const recoveries = () => server.log.split("ready to accept connections").length;
    for (let round = 0; round < 2; round++) {
      const [{ claim }] = await sql("select spillway.claim($1, 'a', 1, 0, true)", id);
      const fence = () => sql("select spillway.fence($1, $2, true)", id, claim.term);
      await fence();
      const before = recoveries();
      const { rows } = await (await newSession()).query("select pg_backend_pid() as pid");
      process.kill(rows[0].pid, "SIGKILL");
      await eventually(async () => recoveries() > before && sql("select"));
      await expect(fence()).rejects.toMatchObject({ code: "SW001" });
    }
  });
});
