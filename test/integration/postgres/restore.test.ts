/** Backups, restores and a move, by the guide, beside a sidecar that keeps running. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { blocksUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const page = "docs/jobs/postgres.md";
const [backUp = "", restore = ""] = blocksUnder(page, "Back up and restore", "sh");
const [drop = "", load = "", grant = ""] = restore.split("\n");
const [move = ""] = blocksUnder(page, "Move to another server", "sh");
const add = "select spillway.add('mails', '1')";

let server: PostgresServer;

async function sql(text: string): Promise<Json[]> {
  return (await server.poolOf("shop").query(text)).rows;
}

function shell(commands: string): Promise<string> {
  const [DATABASE_URL, NEW_URL] = [server.uriOf("shop"), server.uriOf("moved")];
  return server.shell(commands, { DATABASE_URL, NEW_URL });
}

async function startSidecar(role: string) {
  const nodes = await PostgresNodes.start({
    nodes: { a: server.uriOf("shop", role) },
    demands: { mails: {} },
    concurrency: 8,
    producersWork: true,
  });
  onTestFinished(() => nodes.remove());
  await nodes.primaryOf("mails");
  return {
    nodes,
    add: (request: number) => nodes.call("a", "POST /v1/demands/mails/jobs", request),
    pull: () =>
      eventually(async () => {
        const { jobs } = await nodes.call("a", "POST /v1/capabilities/mails/pull", { wait: "1s" });
        return jobs?.[0];
      }),
  };
}

skipUnless(hasPostgres(), needsPostgres)("a restore", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    for (const role of ["shop", "sidecars"]) {
      await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
    }
  });

  beforeEach(async () => {
    await server.run("postgres", "drop database if exists shop with (force)");
    await server.run("postgres", "create database shop");
    await server.run("shop", schemaSql({ applicationRoles: ["shop"], sidecarRoles: ["sidecars"] }));
  });

  afterAll(() => server.remove());

  test("by the guide brings the jobs of the backup back, and only those", async () => {
    const sidecar = await startSidecar("sidecars");
    const { id } = await sidecar.add(1);
    await shell(backUp);
    await sidecar.nodes.call("a", `DELETE /v1/jobs/${id}`);
    await sidecar.add(2);
    // This stands for a migration after the backup.
    await sql("create function spillway.newer() returns int language sql return 1");
    await shell(restore);
    expect(await sidecar.pull()).toMatchObject({ id });
    expect(await sql("select from spillway.jobs")).toHaveLength(1);
    await server.run("shop", add, "shop");
  });

  test("is disturbed by no sidecar and no add, even with the owner's role", async () => {
    const sidecar = await startSidecar("postgres");
    const { id } = await sidecar.add(1);
    await shell(backUp);
    const section = (name: string) =>
      shell(`pg_restore --exit-on-error --section=${name} --dbname="$DATABASE_URL" shop.dump`);
    await server.run("postgres", "drop database shop with (force)");
    await server.run("postgres", "create database shop");
    for (const name of ["pre-data", "data"]) {
      await section(name);
      await eventually(() => sidecar.nodes.problemAt("a", "DATABASE_AWAY")?.includes("restore"));
      expect(await sidecar.add(2)).toMatchObject({ code: "QUEUE_AWAY" });
      await expect(server.run("shop", add)).rejects.toMatchObject({ code: "SW005" });
    }
    await section("post-data");
    expect(await sidecar.pull()).toMatchObject({ id });
    expect(await sql("select from spillway.demands, spillway.jobs")).toHaveLength(1);
  });

  test("is over only when each index exists", async () => {
    const indexes = await sql(`select indexname from pg_indexes where schemaname = 'spillway'`);
    const register = "select spillway.register('mails', 'shop', null)";
    for (const { indexname } of indexes) {
      const without = `alter index spillway.${indexname} rename to missing; ${register}`;
      await expect(server.run("shop", without)).rejects.toThrow(indexname);
    }
    expect(indexes.length).toBeGreaterThan(0);
  });

  test("that a primary has not noticed still ends its term", async () => {
    const claim = "spillway.claim((spillway.register('mails', 'shop', null)).id, 'a', 1, 0, true)";
    const [{ term }] = await sql(`select ${claim} -> 'term' as term`);
    const fence = `select spillway.fence(id, ${term}, true) from spillway.demands`;
    await sql(fence);
    await shell(`${backUp}\n${restore}`);
    await expect(sql(fence)).rejects.toMatchObject({ code: "SW001" });
  });

  test("without privileges is reported, and the schema's SQL closes it", async () => {
    const { nodes } = await startSidecar("postgres");
    await shell(`${backUp}\n${drop}\n${load}`);
    await eventually(() =>
      nodes.problemAt("a", "DATABASE_OPEN")?.includes("may call the routines"),
    );
    await shell(grant);
    const callable = `select proname from pg_proc where pronamespace = 'spillway'::regnamespace
      and has_function_privilege('shop', oid, 'execute')`;
    expect(await sql(callable)).toEqual([{ proname: "add" }]);
    await eventually(() => nodes.problemAt("a", "DATABASE_OPEN") === undefined);
  });

  test("on another server, by the guide, keeps the jobs and their ids", async () => {
    const sidecar = await startSidecar("sidecars");
    const { id } = await sidecar.add(1);
    await server.run("postgres", "create database moved");
    await shell(move);
    await expect(server.run("shop", add, "shop")).rejects.toMatchObject({ code: "25006" });
    sidecar.nodes.writeFile("a.uri", server.uriOf("moved", "sidecars"));
    expect(await sidecar.pull()).toMatchObject({ id });
    await server.run("moved", add, "shop");
  });
});
