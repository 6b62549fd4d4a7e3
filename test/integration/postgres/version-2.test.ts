/** A database of version 2 of the schema gets the present one, and still serves its sidecars. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import type { Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const version2 = readFileSync(join(import.meta.dirname, "../../golden/schema-2.sql"), "utf8");

const grants = `grant usage on schema spillway to sidecars;
  grant execute on all routines in schema spillway to sidecars;`;

/** The routines that run as their owner, which are those that others call. */
const routines = `select proname as name, pg_get_function_arguments(oid) as arguments,
    pg_get_function_result(oid) as result
  from pg_proc where pronamespace = 'spillway'::regnamespace and prosecdef`;

async function startVersion2() {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  await server.run(
    "postgres",
    `create role sidecars; ${version2} ${grants}
    insert into spillway.demands values (1, 'mails', 'shop', 1); insert into spillway.terms values (1)`,
  );
  const sql = async (text: string): Promise<Json[]> => (await server.poolOf().query(text)).rows;
  return { server, sql, migrate: () => server.run("postgres", schemaSql()) };
}

skipUnless(hasPostgres(), needsPostgres)("a database of version 2", () => {
  test("becomes the same as a new one, and keeps its jobs, its keys and its terms", async () => {
    const { server, sql, migrate } = await startVersion2();
    const add = () => sql("select spillway.add('mails', '1', idempotency_key => 'once')");
    const first = await add();
    const [{ claim }] = await sql("select spillway.claim(1, 'a', 1, 0, true)");

    await migrate();

    await server.run(await server.createDatabase("new"), grants);
    const dump = (name: string) =>
      server.shell(`pg_dump -n spillway -s "$URL" | grep -v 'restrict '`, {
        URL: server.uriOf(name),
      });
    expect(await dump("postgres")).toBe(await dump("new"));
    expect(await add()).toEqual(first);
    expect(await sql(`select spillway.claim(1, 'a', 1, ${claim.term}, true)`)).toMatchObject([
      { claim: { term: claim.term } },
    ]);
  });

  test("still takes the arguments of its sidecars, and returns the same types", async () => {
    const { sql, migrate } = await startVersion2();
    const before = await sql(routines);
    await migrate();
    const after = new Map((await sql(routines)).map((it) => [it.name, it]));
    const required = (list: string) => list.split(", ").filter((it) => !it.includes("DEFAULT"));
    const named = (list: string) => list.split(", ").map((it) => it.split(" DEFAULT")[0]);
    for (const old of before) {
      const now = after.get(old.name);
      const names = named(old.arguments);
      expect([now.result, named(now.arguments).slice(0, names.length)]).toEqual([
        old.result,
        names,
      ]);
      expect(required(old.arguments)).toEqual(expect.arrayContaining(required(now.arguments)));
    }
  });

  test("knows the batches that have already lost outcomes", async () => {
    const { sql, migrate } = await startVersion2();
    await sql(`select spillway.call_batch(1, id, false, null, 0, null, '[{"at": 0}]', '')
      from unnest('{short, whole}'::text[]) id`);
    await sql(`update spillway.jobs set state = 'done'; update spillway.batches set done = 1;
      delete from spillway.jobs where batch = 'short'`);
    await migrate();
    const whole = "select id from spillway.batches where spillway.has_all_children(1, id)";
    expect(await sql(whole)).toEqual([{ id: "whole" }]);
  });
});
