/** Upgrades of the schema, to a version that exists only in tests. */
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { realClock, realTimers } from "../../../runtime/index.ts";
import { Database, schemaSql, schemaVersion } from "../../../sidecar/work/postgres/index.ts";
import { blocksUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import { copyWithNextSchema, nextColumn, nextIndex } from "./next-schema.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { repository } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const page = "docs/operations/upgrade.md";
const roles = { applicationRoles: ["shop"], sidecarRoles: ["sidecars"], demands: ["mails"] };
const copy = mkdtempSync(join(tmpdir(), "sw-"));

let server: PostgresServer;
let nextSql: typeof schemaSql;
let count = 0;

/** A database of the role `admin`, with the schema that this SQL makes. */
async function newDatabase(schema = schemaSql(roles)) {
  const name = `shop${++count}`;
  await server.run("postgres", `create database ${name} owner admin`);
  await server.run(name, schema, "admin");
  const sql = async (text: string): Promise<Json[]> => (await server.poolOf(name).query(text)).rows;
  return {
    name,
    sql,
    run: (text: string, role = "admin") => server.run(name, text, role),
    version: async () => (await sql("select * from spillway.schema_version()"))[0].version,
    begin: async (text: string) => {
      const session = await server.poolOf(name).connect();
      onTestFinished(() => session.release(true));
      await session.query(`begin; ${text}`);
      return session;
    },
    /** Resolves when this many sessions wait for a lock. */
    awaitWaiters: (waiters: number) => {
      const waiting = `select from pg_stat_activity where datname = '${name}' and wait_event_type = 'Lock'`;
      return eventually(async () => (await sql(waiting)).length === waiters, { intervalMs: 10 });
    },
    /** Registers a Demand as a sidecar of this checkout does. @returns its refusal, or `ok`. */
    register: () => {
      const uriFile = server.writeFile("db.uri", server.uriOf(name, "sidecars"));
      const database = new Database({ uriFile }, "shop", { clock: realClock, timers: realTimers });
      onTestFinished(() => database.close());
      return database.register("mails", undefined).then(() => "ok", String);
    },
  };
}

const dump = (name: string) =>
  server.shell(`pg_dump --schema-only "$URL" | grep -v 'restrict '`, { URL: server.uriOf(name) });

skipUnless(hasPostgres(), needsPostgres)("the SQL of the schema", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    for (const role of ["admin", "shop", "sidecars"]) {
      await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
    }
    symlinkSync(join(repository, "node_modules"), join(copyWithNextSchema(copy), "node_modules"));
    nextSql = (await import(join(copy, "sidecar/work/postgres/schema.ts"))).schemaSql;
  });

  afterAll(async () => {
    rmSync(copy, { recursive: true });
    await server.remove();
  });

  test("changes nothing when it runs again, with or without --from", async () => {
    const { name } = await newDatabase();
    const before = await dump(name);
    const [command = ""] = blocksUnder(page, "The order", "sh");
    const variables = { DATABASE_URL: server.uriOf(name, "admin") };
    await server.shell(`${command}\n${command.replace("schema", "schema --from 1")}`, variables);
    expect(await dump(name)).toBe(before);
  });

  test("stops no sidecar and no add before its commit, if the schema is up to date", async () => {
    const { name, run, begin } = await newDatabase();
    await begin(schemaSql({ ...roles, owner: "admin" }));
    const nodes = await PostgresNodes.start({
      nodes: { a: server.uriOf(name, "sidecars") },
      demands: { mails: {} },
      concurrency: 1,
      producersWork: true,
    });
    onTestFinished(() => nodes.remove());
    await run("set lock_timeout = 1; select spillway.add('mails', '1')", "shop");
    const keyed = { "idempotency-key": "a" };
    expect(await nodes.call("a", "POST /v1/demands/mails/jobs", 2, keyed)).toHaveProperty("id");
    for (const request of [1, 2]) {
      const job = await eventually(async () => {
        const { jobs } = await nodes.call("a", "POST /v1/capabilities/mails/pull", { wait: "1s" });
        return jobs?.[0];
      });
      expect(job).toMatchObject({ request });
      await nodes.call("a", `POST /v1/leases/${job.lease}/complete`, {});
    }
  });

  test("cannot replace an add that a standard SQL body calls, but one that PL/pgSQL calls", async () => {
    const { run } = await newDatabase();
    const [shown = ""] = blocksUnder(
      "docs/jobs/postgres-libraries.md",
      "The schema in a migration",
      "sql",
    );
    await run(`${shown} create function bound() returns text return spillway.add('mails', '1')`);
    await expect(run(nextSql())).rejects.toMatchObject({ code: "2BP01" });
    await run(`drop function bound; ${nextSql()} select send_mail('ann@example.com')`);
  });

  test("makes of an old schema the same as of none, and keeps its jobs and grants", async () => {
    const old = await newDatabase();
    await old.run("select spillway.add('mails', '1')", "shop");
    await old.run(nextSql());
    expect(await dump(old.name)).toBe(await dump((await newDatabase(nextSql(roles))).name));
    await old.run("select spillway.add('mails', '2', note => 'new')", "shop");
    const notes = await old.sql("select note from spillway.jobs order by row_id");
    expect(notes).toEqual([{ note: null }, { note: "new" }]);
    expect(await old.register(), "a sidecar of the release before").toBe("ok");
  });

  test("leaves a newer schema as it is", async () => {
    const { name, run } = await newDatabase(nextSql(roles));
    const before = await dump(name);
    await run(schemaSql());
    expect(await dump(name)).toBe(before);
  });

  test("gives new routines to the schema's owner, and not to the administrator", async () => {
    const { run, sql } = await newDatabase();
    const staysAdministrator = "select 1 / (current_user = 'postgres')::int";
    await run(`${nextSql({ owner: "admin" })} ${staysAdministrator}`, "postgres");
    const owners = `select distinct proowner::regrole::text as owner from pg_proc
      where pronamespace = 'spillway'::regnamespace`;
    expect(await sql(owners)).toEqual([{ owner: "admin" }]);
  });

  test.for([
    ["creates", ""],
    ["upgrades", schemaSql()],
  ])("%s a schema for two people at once", async ([, schema]) => {
    const { run, begin, awaitWaiters, version } = await newDatabase(schema);
    const first = await begin(`set local role admin; ${nextSql({ owner: "admin" })}`);
    const second = run(nextSql());
    await awaitWaiters(1);
    await first.query("commit");
    await second;
    expect(await version()).toBe(schemaVersion + 1);
  });

  test("gives up behind a long transaction without a change, and the adds behind it go on", async () => {
    const { run, begin, awaitWaiters, version } = await newDatabase();
    const [primary] = await Promise.all([begin(""), begin("select spillway.add('mails', '1')")]);
    const migrated = run(nextSql()).catch((error: unknown) => error);
    await awaitWaiters(1);
    // The primary's statements do not wait meanwhile.
    await primary.query("lock spillway.jobs in row exclusive mode nowait; commit");
    expect(await migrated).toMatchObject({ code: "55P03" });
    await run("select spillway.add('mails', '2')", "shop");
    expect(await version()).toBe(schemaVersion);
    await expect(run(schemaSql(roles)), "a grant needs no such lock").resolves.toBeUndefined();
  });

  test("fails no add that has waited for its commit", async () => {
    const { run, begin, awaitWaiters, sql } = await newDatabase();
    const warm = await begin("select spillway.add('mails', '0'); commit");
    const migration = await begin(nextSql({ owner: "admin" }));
    const add = "select spillway.add('mails', '1')";
    const adds = [warm.query(add), run(add, "shop")];
    await awaitWaiters(2);
    await migration.query("commit");
    await Promise.all(adds);
    expect(await sql("select from spillway.jobs")).toHaveLength(3);
  });

  test("takes an index that was built beforehand, even on a new column, but not one whose build has failed", async () => {
    const { run, sql } = await newDatabase();
    const [shown = ""] = blocksUnder(page, "A new index on a large table", "sql");
    const definition = "select pg_get_indexdef('spillway.by_unmerged_lane'::regclass)";
    const own = await sql(definition);
    for (const it of ["drop index spillway.by_unmerged_lane", shown]) await run(it);
    expect(await sql(definition)).toEqual(own);

    await run("select spillway.add('mails', '1')");
    const failing = "create index concurrently by_note on spillway.jobs ((1 / (priority - 4)))";
    await expect(run(failing)).rejects.toThrow();
    await expect(run(nextSql())).rejects.toThrow("by_note");
    await run("drop index spillway.by_note");
    await run(nextColumn);
    await run(nextIndex.replace("index", "index concurrently"));
    const file = "select pg_relation_filenode('spillway.by_note')";
    const built = await sql(file);
    await run(nextSql());
    expect(await sql(file)).toEqual(built);
  });

  test("fills an empty schema that an administrator has made for its owner", async () => {
    const { run, register } = await newDatabase("");
    await run("create schema spillway authorization shop", "postgres");
    await run(schemaSql(roles), "shop");
    expect(await register()).toBe("ok");
  });

  test("refuses a schema that has no version, and its remedy works", async () => {
    const { run, register } = await newDatabase();
    await run("alter function spillway.schema_version rename to version");
    expect(await register()).toContain("`spillway postgres schema | psql`");
    const { code, hint } = await run(schemaSql()).catch((error: Json) => error);
    expect(code).toBe("SW004");
    await run(`${hint.split('"')[1]}; ${schemaSql(roles)}`);
    expect(await register()).toBe("ok");
  });

  test.for([
    ["older", -1, -1, "`spillway postgres schema | psql`"],
    ["too new", 2, 1, "Upgrade Spillway"],
    ["newer, and still serves it", 2, 0, "ok"],
  ] as const)("tells a sidecar what to do if it is %s", async ([, version, oldest, said]) => {
    const { run, register } = await newDatabase();
    await run(`create or replace function spillway.schema_version(out version int, out oldest_served int)
      language sql as 'select ${schemaVersion + version}, ${schemaVersion + oldest}'`);
    expect(await register()).toContain(said);
  });
});
