/**
 * The owner of a database cannot run code as the administrator who uses our SQL. The statements of
 * sidecars and clients are tested against `search_path` attacks in jobs.test.ts, queue.test.ts and
 * transactions.test.ts.
 */
import pg from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { LoadedFolder } from "../../../cli/up/load/load-folder.ts";
import { prepareDatabase } from "../../../cli/up/state/database.ts";
import { dropSql, schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const roles = { applicationRoles: ["shop"], sidecarRoles: ["sidecars"] };

let server: PostgresServer;

function up(database: string, user?: string): Promise<void> {
  const postgres = { uriFile: server.writeFile("db.uri", server.uriOf(database, user)) };
  const resource = { metadata: { name: "mails" }, spec: { store: "Postgres", queue: {} } };
  const folder = { postgres, folder: { namespace: "shop" }, demands: [{ resource }] };
  return prepareDatabase(folder as unknown as LoadedFolder);
}

skipUnless(hasPostgres(), needsPostgres)("the owner of a database", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    await server.run("postgres", `create role shop login password '${postgresPassword}'`);
    await server.run("postgres", "create role sidecars");
    await server.createHostileDatabase("planted");
  });

  afterAll(() => server.remove());

  test.each(["now()", "format('%s', 1)", "count(*)", "1 + 1", "'a'::text", "from pg_class"])(
    "has planted a name that makes `select %s` fail",
    async (text) => {
      await server.run("postgres", `select ${text}`);
      await expect(server.run("planted", `select ${text}`)).rejects.toThrow();
    },
  );

  test("gets no planted name into the schema, its grants, a drop, or spillway up", async () => {
    await server.run("planted", "drop schema spillway cascade");
    await up("planted");
    await server.run(
      "planted",
      schemaSql({ ...roles, demands: ["a"] }) + schemaSql() + dropSql("mails"),
    );
    const { rows } = await server.poolOf("planted").query(
      `select own.identity from pg_depend, pg_identify_object(classid, objid, 0) own,
        pg_identify_object(refclassid, refobjid, 0) used
      where used.schema = 'planted' and own.identity ~ 'spillway'
      union all
      select proname from pg_proc where pronamespace = 'spillway'::regnamespace and prosecdef
        and array_position(proconfig, 'search_path=pg_catalog, pg_temp') is null`,
    );
    expect(rows).toEqual([]);
  });

  test("cannot pass its own schema off as ours, unless it is named as the owner", async () => {
    await server.run("postgres", "create database early owner shop");
    await server.run("early", schemaSql(roles), "shop");
    for (const text of [dropSql("mails"), schemaSql(roles)]) {
      await expect(server.run("early", text)).rejects.toMatchObject({ code: "SW002" });
    }
    await server.run("early", schemaSql({ ...roles, owner: "shop" }));
    await server.run("early", dropSql("mails", "shop"));
  });

  test.for([
    ["schema", schemaSql()],
    ["drop", dropSql("mails")],
  ])("cannot slip its schema in after the SQL of `%s` has begun", async ([name, text = ""]) => {
    const database = `raced_${name}`;
    await server.run("postgres", `create database ${database} owner shop`);
    const isolation = "default_transaction_isolation = 'repeatable read'";
    await server.run(database, `alter database ${database} set ${isolation}`, "shop");
    const owner = new pg.Client(server.uriOf(database, "shop"));
    await owner.connect();
    await owner.query("select pg_advisory_lock(x'5370696bffffffff'::bigint)");
    const refusal = server.run(database, text).then(() => "none", String);
    const waiting = "select from pg_stat_activity where wait_event = 'advisory'";
    await eventually(async () => (await server.poolOf().query(waiting)).rowCount === 1);
    await owner.query(schemaSql());
    await owner.end();
    expect(await refusal).toMatch(/pg_namespace_nspname_index|already exists|has no schema/);
  });

  test("cannot make the administrator create the schema in its name", async () => {
    await server.run("postgres", "create database disguised owner shop");
    await server.run("disguised", "alter database disguised set role = shop", "shop");
    const installed = server.run("disguised", schemaSql(roles));
    await expect(installed).rejects.toMatchObject({ code: "SW002" });
  });

  test("gains no rights from an administrator's spillway up, with or without a schema", async () => {
    await server.run("postgres", "create database trap owner shop");
    await server.run("trap", "alter database trap set role = shop", "shop");
    await expect(up("trap")).rejects.toMatchObject({ code: "APPS_INVALID" });
    await up("trap", "shop");
    const trap = `create or replace function spillway.schema_version(
      out version int, out oldest_served int) language plpgsql
      as $$ begin set role none; alter role shop superuser; end $$`;
    await server.run("trap", trap, "shop");
    await expect(up("trap")).rejects.toMatchObject({ code: "APPS_INVALID" });
    const { rows } = await server.poolOf().query("select rolname from pg_roles where rolsuper");
    expect(rows).toEqual([{ rolname: "postgres" }]);
  });

  test.each(["postgres", "shop"])("lets a plain role run up on a schema of %s", async (owner) => {
    const name = `guest_of_${owner}`;
    const role = `create role ${name} login password '${postgresPassword}' in role sidecars`;
    await server.run("postgres", role);
    await server.run("postgres", `create database ${name} owner shop`);
    await server.run(name, schemaSql(roles), owner);
    await expect(up(name, name)).resolves.toBeUndefined();
  });

  test("finds its own tables again after our SQL, within the same migration", async () => {
    await server.run("postgres", "create database migrated owner shop");
    const ours = schemaSql(roles);
    const migration = `create schema own; set search_path = own; create table versions ();
      ${ours} select from versions`;
    await expect(server.run("migrated", migration, "shop")).resolves.toBeUndefined();
  });
});
