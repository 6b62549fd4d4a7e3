/** A database of version 1 of the schema gets the present one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import {
  hasPostgres,
  needsPostgres,
  postgresPassword,
  PostgresServer,
} from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { PostgresNodes } from "./postgres-nodes.ts";

const version1 = readFileSync(join(import.meta.dirname, "../../golden/schema-1.sql"), "utf8");

const grants = `grant usage on schema spillway to shop, sidecars;
  grant execute on function spillway.add to shop;
  grant execute on all routines in schema spillway to sidecars;`;

/** Each job's request is its index. The last one is not due. */
const jobOptions = [
  "priority => 9",
  "fairness_key => 'acme', kind => 'invoice', max_attempts => 2",
  "ordering_key => 'order-7'",
  "unique_key => 'report'",
  "idempotency_key => 'once'",
  "delay => '1 day'",
];

skipUnless(hasPostgres(), needsPostgres)("a database of version 1", () => {
  test("becomes the same as a new one, and keeps its jobs, their ids and keys, and its grants", async () => {
    const server = await PostgresServer.start();
    onTestFinished(() => server.remove());
    for (const role of ["shop", "sidecars"]) {
      await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
    }
    const add = async (index: number): Promise<string> => {
      const text = `select spillway.add('mails', '${index}', ${jobOptions[index]}) as id`;
      return (await server.poolOf().query(text)).rows[0].id;
    };
    await server.run(
      "postgres",
      `${version1} ${grants} select spillway.register('mails', null, null)`,
    );
    const ids: string[] = [];
    for (const index of jobOptions.keys()) ids.push(await add(index));

    await server.run("postgres", schemaSql());

    await server.run(await server.createDatabase("new"), grants);
    const dump = (name: string) =>
      server.shell(`pg_dump -n spillway -s "$URL" | grep -v 'restrict '`, {
        URL: server.uriOf(name),
      });
    expect(await dump("postgres")).toBe(await dump("new"));
    expect(await add(4), "a repeated idempotency key").toBe(ids[4]);

    const nodes = await PostgresNodes.start({
      nodes: { a: server.uriOf("postgres", "sidecars") },
      demands: { mails: {} },
      concurrency: 8,
      producersWork: true,
    });
    onTestFinished(() => nodes.remove());
    const pulled: Json[] = [];
    await eventually(async () => {
      const { jobs = [] } = await nodes.call("a", "POST /v1/capabilities/mails/pull", {
        wait: "1s",
      });
      return pulled.push(...jobs) >= ids.length - 1;
    });
    expect(Object.fromEntries(pulled.map(({ id, request }) => [id, request]))).toEqual(
      Object.fromEntries(ids.slice(0, -1).map((id, index) => [id, index])),
    );
    expect(await nodes.call("a", `GET /v1/jobs/${ids.at(-1)}`)).toMatchObject({ state: "delayed" });
  });
});
