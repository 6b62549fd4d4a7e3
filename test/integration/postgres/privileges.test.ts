/** Which roles can reach the database and its tables, also beside default privileges. */
import pg from "pg";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { blocksUnder, commandsUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { PostgresNodes } from "./postgres-nodes.ts";

const page = "docs/jobs/postgres.md";
const add = "select spillway.add('mails', '1')";
const schema = schemaSql({ applicationRoles: ["shop"], demands: ["mails"] });

let server: PostgresServer;

const run = (text: string, role = "admin") => server.run("shop", text, role);

/** @returns the warnings of the server. */
async function install(sql: string): Promise<string[]> {
  const client = new pg.Client(server.uriOf("shop", "admin"));
  const warnings: string[] = [];
  client.on("notice", ({ severity, message = "" }) => {
    if (severity === "WARNING") warnings.push(message);
  });
  await client.connect();
  await client.query(sql).finally(() => client.end());
  return warnings;
}

/** The names of the objects of the schema on which a role has any right. */
async function rightsOf(role: string): Promise<string[]> {
  const { rows } = await server.poolOf("shop").query(
    `select relname as name from pg_class
    where relnamespace = 'spillway'::regnamespace and case relkind
      when 'S' then has_sequence_privilege($1, oid, 'usage, select, update')
      else has_table_privilege($1, oid, 'select, insert, update, delete, truncate') end
    union all
    select proname from pg_proc
    where pronamespace = 'spillway'::regnamespace and has_function_privilege($1, oid, 'execute')
    union all
    select 'the schema' where has_schema_privilege($1, 'spillway', 'create')
    order by 1`,
    [role],
  );
  return rows.map(({ name }) => name);
}

skipUnless(hasPostgres(), needsPostgres)("the roles of a database", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    for (const role of ["admin", "shop", "stranger", '"Data Team"']) {
      await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
    }
  });

  beforeEach(async () => {
    await server.run("postgres", "drop database if exists shop with (force)");
    await server.run("postgres", "create database shop owner admin");
  });

  afterAll(() => server.remove());

  test("get nothing in the schema from default privileges, and its SQL names them", async () => {
    await run(`alter default privileges grant all on tables to shop with grant option;
      alter default privileges grant select on tables to public;
      alter default privileges grant all on sequences to shop;
      alter default privileges grant all on schemas to shop;
      alter default privileges grant execute on routines to "Data Team"`);
    const [warning, ...others] = await install(schema);
    for (const role of ["shop", "public", '"Data Team"']) expect(warning).toContain(role);
    expect(others).toEqual([]);
    expect(await rightsOf("shop")).toEqual(["add"]);
    expect(await rightsOf("Data Team")).toEqual([]);
    await run(add, "shop");
  });

  test("keep later grants, and gain nothing on what a later run creates", async () => {
    expect(await install(schema)).toEqual([]);
    await run(`grant select on spillway.jobs to stranger;
      grant execute on function spillway.ms to stranger;
      alter default privileges in schema spillway grant all on tables to stranger;
      alter default privileges in schema spillway grant all on routines to stranger;
      drop view spillway.loaded cascade; drop function spillway.add`);
    expect(await install(schema)).toEqual([expect.stringContaining("stranger")]);
    expect(await rightsOf("stranger")).toEqual(["jobs", "ms"]);
    expect(await install(schema)).toEqual([]);
  });

  test("are named by status if they were granted writes, and its remedy works", async () => {
    await run(`${schema}
      grant select on all tables in schema spillway to stranger;
      grant delete on spillway.jobs to shop with grant option;
      grant update (request) on spillway.loaded to "Data Team";
      grant truncate on spillway.batches to public`);
    const nodes = await PostgresNodes.start({
      nodes: { a: server.uriOf("shop", "admin") },
      demands: { mails: {} },
      concurrency: 1,
    });
    onTestFinished(() => nodes.remove());
    const problem = await eventually(() => nodes.problemAt("a", "DATABASE_OPEN"));
    for (const role of ["shop", "public", '"Data Team"']) expect(problem).toContain(role);
    expect(problem).not.toMatch(/stranger|admin/);
    await run(problem.split("`")[1] ?? "");
    await eventually(() => nodes.problemAt("a", "DATABASE_OPEN") === undefined);
  });

  test("can connect, and so take our locks, only if the guide has named them", async () => {
    const variables = { DATABASE_URL: server.uriOf("shop"), PASSWORD: postgresPassword };
    const [setUp = ""] = blocksUnder(page, "In a cluster", "sh");
    await run("select", "stranger");
    await server.shell(setUp, variables);
    await expect(run("select", "stranger")).rejects.toMatchObject({ code: "42501" });
    await run("select spillway.register('mails', 'shop', null)", "sidecars");
    await run(add, "shop");

    await server.shell(commandsUnder(page, "A role for backups").join("\n"), variables);
    const dump = await server.shell('pg_dump "$URL"', { URL: server.uriOf("shop", "backups") });
    expect(dump).toMatch(/COPY spillway\.jobs .*\n1\t/);
    await expect(run("delete from spillway.jobs", "backups")).rejects.toMatchObject({
      code: "42501",
    });
  });
});
