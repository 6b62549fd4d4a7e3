/** Tests a sidecar's errors for a misconfigured database, and the refusals of `spillway.add`. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { realClock, realTimers } from "../../../runtime/index.ts";
import { Connection } from "../../../sidecar/work/postgres/connection.ts";
import { Database, dropSql, schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import { withFacts } from "../../unit/cli/message-facts.ts";
import { reservePort } from "../../support/ports.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

let server: PostgresServer;
let certificate: string;

/** Registers the Demand `mails` as a sidecar does. @returns its refusal, or `ok`. */
async function register(uri: string, { ca = "", owner = "shop" } = {}): Promise<string> {
  const uriFile = join(temporaryFolder(), "uri");
  const caFile = join(temporaryFolder(), "ca.crt");
  writeFileSync(uriFile, uri);
  if (ca !== "") writeFileSync(caFile, ca);
  const database = new Database({ uriFile, caFile }, owner, {
    clock: realClock,
    timers: realTimers,
  });
  onTestFinished(() => database.close());
  const said = await database.register("mails", undefined).then(() => "ok", String);
  expect(said).not.toContain(postgresPassword);
  return said;
}

async function queryAs(role: string, text: string): Promise<string> {
  const client = new pg.Client(server.uriOf("shop", role));
  await client.connect();
  onTestFinished(() => client.end());
  return client.query(text).then(
    () => "ok",
    ({ code, message }) => `${code} ${message}`,
  );
}

skipUnless(hasPostgres(), needsPostgres)("a database", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    certificate = await server.serveTls("127.0.0.1");
    const pool = server.poolOf(await server.createDatabase("shop"));
    for (const role of ["app", "sidecars", "stranger"]) {
      await pool.query(`create role ${role} login password '${postgresPassword}'`);
    }
    await pool.query(schemaSql({ applicationRoles: ["app"], sidecarRoles: ["sidecars"] }));
    await pool.query("select spillway.register('mails', 'shop', null)");
  });

  afterAll(() => server.remove());

  test("is reached with a verified certificate, and with no other", async () => {
    const uri = `${server.uriOf("shop", "sidecars")}?sslmode=verify-full`;
    expect(await register(uri, { ca: certificate })).toBe("ok");
    expect(await register(uri)).toContain("ca.crt");
    const otherName = uri.replace("127.0.0.1", "localhost");
    expect(await register(otherName, { ca: certificate })).toContain("ALTNAME");
    expect(await register(uri.replace("verify-full", "prefer"))).toContain("verify-full");
  });

  test("may have another name with verify-ca, but needs the given CA", async () => {
    const uri = `${server.uriOf("shop").replace("127.0.0.1", "localhost")}?sslmode=verify-ca`;
    expect(await register(uri, { ca: certificate })).toBe("ok");
    expect(await register(uri, { ca: String(rootCertificates[0]) })).toContain("SELF_SIGNED");
    expect(await register(uri)).toContain("there is no CA");
  });

  test("is reached at the addresses that hosts and ORMs hand out", async () => {
    const uri = server.uriOf("shop");
    const { port } = server;
    const addresses = [
      `${uri}?sslmode=require&channel_binding=require`,
      `${uri}?sslmode=verify-full&sslrootcert=./global-bundle.pem&connect_timeout=0`,
      `${uri}?schema=public&pgbouncer=true&connection_limit=1&application_name=shop`,
      `${uri.replace("postgres:", "postgresql+asyncpg:")}?ssl=require`,
      `jdbc:postgresql://127.0.0.1:${port}/shop?user=sidecars&password=${postgresPassword}`,
      `postgres://sidecars:${postgresPassword}@/shop?host=127.0.0.1&port=${port}`,
    ];
    for (const it of addresses) expect(await register(it, { ca: certificate }), it).toBe("ok");
  });

  test.each([
    ["a clear password", "R\0\0\0\x08\0\0\0\x03"],
    ["MD5", "R\0\0\0\x0c\0\0\0\x05salt"],
    ["plain SCRAM", "R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0"],
    ["nothing", "R\0\0\0\x08\0\0\0\0Z\0\0\0\x05I"],
  ])("that asks for %s is sent nothing if channel binding is required", async (_name, request) => {
    const port = await reservePort();
    const impostor = createServer().listen(port, "127.0.0.1");
    onTestFinished(() => void impostor.close());
    const uri = server.uriOf().replace(String(server.port), String(port));
    const said = register(`${uri}?sslmode=disable&channel_binding=require`);
    const [socket] = await once(impostor, "connection");
    await once(socket, "data");
    socket.write(request);
    expect(await socket.toArray()).toEqual([]);
    expect(await said).toContain("channel_binding");
  });

  test("with a stricter isolation is usable as soon as that has been changed", async () => {
    const name = await server.createDatabase();
    const setting = "default_transaction_isolation";
    await server.run(name, `alter database ${name} set ${setting} = serializable`);
    const uriFile = server.writeFile("db.uri", server.uriOf(name));
    const database = new Database({ uriFile }, "shop", { clock: realClock, timers: realTimers });
    onTestFinished(() => database.close());
    await database.adds.query("select");
    await expect(database.register("mails", undefined)).rejects.toMatchObject({ code: "SET_UP" });
    await server.run(name, `alter database ${name} reset ${setting}`);
    await database.register("mails", undefined);
    expect(await database.adds.query(`show ${setting}`)).toEqual([{ [setting]: "read committed" }]);
  });

  test("whose sequence is behind its rows is refused until the remedy has run", async () => {
    const name = await server.createDatabase();
    await register(server.uriOf(name));
    const reset = "setval(pg_get_serial_sequence('spillway.jobs', 'row_id'), 1, false)";
    await server.run(name, `select spillway.add('mails', '{}'); select ${reset}`);
    const [, remedy = ""] = (await register(server.uriOf(name))).split("`");
    expect(remedy).toContain("setval");
    await server.run(name, remedy);
    expect(await register(server.uriOf(name))).toBe("ok");
  });

  test("gets the schema as a part of a migration's transaction, whatever the names of its roles", async () => {
    const role = `$spillway$ \${a} \`DOMAIN\\ann\` 'b' "c" :d ?!`;
    const schema = schemaSql({ owner: role, applicationRoles: [role] });
    const asRole = `set local role ${pg.escapeIdentifier(role)}; select spillway.add('a', '1')`;
    await server.run(
      "postgres",
      `begin; create role ${pg.escapeIdentifier(role)}; ${schema}
      select spillway.register('a', null, null); ${asRole}; rollback`,
    );
    const { rows } = await server.poolOf().query("select to_regnamespace('spillway') as schema");
    expect(rows).toEqual([{ schema: null }]);
  });

  test("takes adds before any sidecar has run, and the first one owns the Demand", async () => {
    const name = await server.createDatabase();
    const sql = schemaSql({ demands: ["mails"] });
    await server.run(name, `${sql} select spillway.add('mails', '{}')`);
    expect(await register(server.uriOf(name))).toBe("ok");
    await server.run(name, sql);
    expect(await register(server.uriOf(name), { owner: "staging" })).toContain("of shop");
  });

  test("with a wrong address, password, grant or schema is refused with the remedy", async () => {
    const uri = server.uriOf("shop");
    const remedies = {
      [uri.replace(String(server.port), String(await reservePort()))]: "ECONNREFUSED",
      [uri.replace(postgresPassword, `${postgresPassword}x`)]: "refuses the password",
      [uri.replace(postgresPassword, `a/${postgresPassword}`)]: "percent-encode",
      [uri.replace(postgresPassword, `1/${postgresPassword}`)]: "percent-encode",
      [`${uri}&password=${postgresPassword}`]: "percent-encode",
      [`${uri}?host=/tmp;password=${postgresPassword}`]: "percent-encode",
      [`postgres://localhost;password=${postgresPassword}`]: "percent-encode",
      [`postgres://app;password=${postgresPassword}@127.0.0.1:${server.port}`]: "percent-encode",
      [server.uriOf("a%3Db")]: "has no database of this name",
      [`host=localhost password=${postgresPassword}`]: "postgres://USER",
      [`${uri}?sslrootcert=ca.pem`]: "sslrootcert",
      [`${uri}?sslcert=client.pem`]: "sslcert",
      [`${uri}?connect_timeout=${postgresPassword}`]: "connect_timeout",
      [`${uri}?target_session_attrs=standby`]: "target_session_attrs",
      [`${uri}?password=a&${postgresPassword}=b`]: "percent-encode",
      [`${uri}?password:${postgresPassword}=`]: "percent-encode",
      [`${uri}?dbname=shop;password=${postgresPassword}`]: "percent-encode",
      [`${uri}?options=-c%20default_transaction_isolation%3Dserializable`]: "as serializable",
      [server.uriOf("missing")]: "has no database of this name",
      [server.uriOf("postgres")]: "spillway postgres schema | psql",
      [server.uriOf("shop", "app")]: "--sidecar-role",
    };
    for (const [given, remedy] of Object.entries(remedies)) {
      expect(await register(given)).toContain(remedy);
    }
  });

  test("keeps a Demand for its first owner, until it is dropped", async () => {
    const name = await server.createDatabase();
    expect(await register(server.uriOf(name))).toBe("ok");
    await server.poolOf(name).query("select spillway.add('mails', '{}')");
    expect(await register(server.uriOf(name), { owner: "staging" })).toContain("of shop");
    await server.poolOf(name).query(dropSql("mails"));
    expect((await server.poolOf(name).query("select from spillway.jobs")).rowCount).toBe(0);
    expect(await register(server.uriOf(name), { owner: "staging" })).toBe("ok");
  });

  test("lets the application's role add, and do nothing else", async () => {
    const add = "select spillway.add('mails', '{}')";
    expect(await queryAs("app", add)).toBe("ok");
    expect(await queryAs("stranger", add)).toMatch(/^42501/);
    const others = ["select from spillway.jobs", "select spillway.fetch(1, '{1}', '{}', '{}', 9)"];
    for (const text of others) expect(await queryAs("app", text)).toMatch(/^42501/);
    expect(await queryAs("sidecars", "select from spillway.jobs")).toMatch(/^42501/);
  });

  test("tells the sidecars' role how old the transaction of another role is", async () => {
    const client = await server.poolOf("shop").connect();
    onTestFinished(() => client.release(true));
    await client.query("begin isolation level repeatable read; select pg_sleep(0.5)");
    const isOld = "select 1 / (spillway.oldest_snapshot_ms() >= 500)::int";
    expect(await queryAs("sidecars", isOld)).toBe("ok");
  });

  test("keeps no connection of a statement that has timed out", async () => {
    const pool = server.poolOf("shop");
    const uriFile = server.writeFile("db.uri", server.uriOf("shop", "sidecars"));
    const connection = new Connection(
      { uriFile },
      { clock: realClock, timers: realTimers },
      500,
      () => undefined,
    );
    await expect(connection.query("select pg_sleep(1000)")).rejects.toMatchObject({ code: "AWAY" });
    const sleeping = "select from pg_stat_activity where wait_event = 'PgSleep'";
    await eventually(async () => (await pool.query(sleeping)).rowCount === 0);
  });

  test("that replaces another gets the adds under their own Demand, or says that it is full", async () => {
    const old = await server.createDatabase();
    const next = await server.createDatabase();
    await server.poolOf(next).query("select spillway.register('payouts', 'elsewhere', null)");
    const plan = { nodes: { a: server.uriOf(old) }, demands: { mails: {} }, concurrency: 1 };
    const nodes = await PostgresNodes.start(plan);
    onTestFinished(() => nodes.remove());
    await nodes.primaryOf("mails");
    nodes.writeFile("a.uri", server.uriOf(next));
    const add = () => nodes.call("a", "POST /v1/demands/mails/jobs", {});
    expect(await add()).toHaveProperty("id");
    const names = "select name from spillway.jobs i join spillway.demands d on d.id = i.demand";
    expect((await server.poolOf(next).query(names)).rows).toEqual([{ name: "mails" }]);

    await server.poolOf(next).query(`
      create function no_space() returns trigger language plpgsql as 'begin raise disk_full; end';
      create trigger no_space before insert on spillway.jobs execute function no_space()`);
    expect(await add()).toMatchObject({ code: "STORAGE_FULL" });
  });

  test.each([
    ["UNKNOWN_DEMAND", "'letters', '{}'"],
    ["INVALID_PAYLOAD", "'mails', null"],
    ["PAYLOAD_TOO_LARGE", "'mails', to_jsonb(repeat('x', 17000000))"],
    ["INVALID_ARGUMENT", "'mails', '{}', priority => 11"],
    ["INVALID_ARGUMENT", "'mails', '{}', kind => 'é'"],
    ["INVALID_ARGUMENT", "'mails', '{}', max_attempts => 0"],
    ["INVALID_ARGUMENT", "'mails', '{}', ordering_key => ''"],
    ["INVALID_ARGUMENT", "'mails', '{}', tenant => E'a\\nb'"],
    ["INVALID_ARGUMENT", "'mails', '{}', run_at => 'infinity'"],
    ["INVALID_ARGUMENT", "'mails', '{}', deadline_at => now() - interval '1 s'"],
  ])("refuses an add with %s: %s", async (code, values) => {
    expect(await queryAs("app", `select spillway.add(${values})`)).toContain(`22023 ${code}: `);
  });

  test("reads only a few rows of a backlog for each statement of a primary", async () => {
    const client = await server.poolOf(await server.createDatabase()).connect();
    onTestFinished(() => client.release());
    await client.query(`select spillway.register('mails', 'shop', null);
      select spillway.add('mails', '{}', ordering_key => n::text) from generate_series(1, 6000) n;
      update spillway.jobs set state = 'done', state_at = now() where row_id % 2 = 0;
      update spillway.jobs set batch = 'b' || row_id % 3 where row_id > 1000;
      insert into spillway.batches select id, 'b1' from spillway.demands;
      select spillway.claim(id, 'a', 1, 0, true) from spillway.demands`);
    const [{ demand, term }] = (await client.query("select * from spillway.terms")).rows;
    const statements = [
      "start_rows(1, 10, 1000)",
      `scan(1, '[{"priority": 4}]', 500, '{}', 0)`,
      `load(1, '{4}', '{""}', '{0}', '{10}', '{}', 1000)`,
      "fetch(1, '{7}', '{8}', '{}', 1000)",
      `write(array[${demand}], array[${term}], '{1003}', '{done}', '{1}', '{1}', '{0}', ''${", '{}'".repeat(7)}, null)`,
      "sweep(1, 1e7, 1e7, 1e7, 0, 0)",
      "count_labels(1, '{}', 100, 0, 10)",
      "call_batch(1, 'b1', false, 7, 0, '', '[]', '')",
      "call_batch(1, 'unknown', false, null, null, null, '[]', '')",
      "cancel_batch(1, 'b1')",
      `find(1, '{}', '{ready}', '{7, 5000}', 0, null, 10)`,
      `find(1, '{}', '{dead}', null, 0, null, 10)`,
    ];
    const count = `select sum(pg_stat_get_xact_tuples_returned(oid))::int from pg_class
      where relnamespace = 'spillway'::regnamespace`;
    await client.query("vacuum spillway.jobs");
    await client.query("begin");
    for (const statement of statements) {
      const before = (await client.query(count)).rows[0].sum;
      await client.query(`select from spillway.${statement.replace("(1,", `(${demand},`)}`);
      expect((await client.query(count)).rows[0].sum - before, statement).toBeLessThan(100);
    }
  });

  test("status names a Demand that has jobs, and that no pod serves", async () => {
    const name = await server.createDatabase();
    const plan = { nodes: { a: server.uriOf(name) }, demands: { "mails-2": {} }, concurrency: 1 };
    const nodes = await PostgresNodes.start(plan);
    onTestFinished(() => nodes.remove());
    await nodes.primaryOf("mails-2");
    await server.run(
      name,
      `select spillway.register('mails', owner, null) from spillway.demands;
      update spillway.demands set queue_id = queue_id - 60000 where name = 'mails';
      select spillway.add('mails', '{}')`,
    );
    const text = await eventually(() => nodes.problemAt("a", "DEMAND_UNSERVED"));
    expect(text).toEqual(withFacts("has had no primary", "(1)", "spillway postgres drop mails "));
  });

  test("that is slow, and has a statement_timeout, still gets its due jobs started", async () => {
    const name = await server.createDatabase();
    await server.run(
      name,
      `${schemaSql({ demands: ["mails"] })}
      create function slow() returns trigger language plpgsql
        as 'begin perform pg_sleep(0.002); return new; end';
      create trigger slow before update on spillway.jobs
        for each row when (old.state = 'delayed') execute function slow();
      select spillway.add('mails', '{}', delay => '1 ms') from generate_series(1, 2000);
      alter database ${name} set statement_timeout = '2s'`,
    );
    const plan = { nodes: { a: server.uriOf(name) }, demands: { mails: {} }, concurrency: 1 };
    const nodes = await PostgresNodes.start({ ...plan, producersWork: true });
    onTestFinished(() => nodes.remove());
    const pull = () => nodes.call("a", "POST /v1/capabilities/mails/pull", { wait: "1s" });
    await eventually(async () => (await pull()).jobs?.length === 1);
  });

  test("status says when the search for new rows is slow, and names an old transaction", async () => {
    const name = await server.createDatabase();
    const nodes = await PostgresNodes.start({
      nodes: { a: server.uriOf(name).replace(postgresPassword, "wrong") },
      demands: { mails: {} },
      concurrency: 1,
    });
    onTestFinished(() => nodes.remove());
    const expectProblem = (code: string, words: string) =>
      eventually(() => expect(nodes.problemAt("a", code)).toContain(words) ?? true);
    await expectProblem("DATABASE_AWAY", "refuses the password");
    const refused = await nodes.call("a", "POST /v1/demands/mails/jobs", {});
    expect(refused).toMatchObject({ code: "QUEUE_AWAY" });

    // These two stand for a million dead rows, and for the transaction that pins them.
    await server.poolOf(name).query(`
      create or replace function spillway.scan(demand_id int, cursors jsonb, max_lanes int,
        unserved text[] default '{}', probes int default 0, last_woken jsonb default null,
        last_merged jsonb default null, wanted_news jsonb default null,
        max_schedules int default null) returns jsonb
        language sql as 'select null::jsonb from pg_sleep(1.1)';
      create or replace function spillway.oldest_snapshot_ms() returns float8
        language sql return spillway.in_ms('1 hour')`);
    nodes.writeFile("a.uri", server.uriOf(name));
    await expectProblem("DATABASE_SLOW", "stops vacuum");
    expect(nodes.log).not.toContain(postgresPassword);
  });
});
