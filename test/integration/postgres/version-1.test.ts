/** A database of version 1 of the schema gets the present one. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { create } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { expect, onTestFinished, test } from "vitest";
import { jobCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import { OutcomeSchema } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { blankRecord } from "../../../sidecar/work/jobs/state-records.ts";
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

async function startVersion1() {
  const server = await PostgresServer.start();
  onTestFinished(() => server.remove());
  for (const role of ["shop", "sidecars"]) {
    await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
  }
  await server.run(
    "postgres",
    `${version1} ${grants} select spillway.register('mails', null, null)`,
  );
  const add = async (request: Json, options: string): Promise<string> => {
    const text = `select spillway.add('mails', $1, ${options}) as id`;
    return (await server.poolOf().query(text, [JSON.stringify(request)])).rows[0].id;
  };
  return { server, add };
}

async function startNode(server: PostgresServer): Promise<PostgresNodes> {
  const nodes = await PostgresNodes.start({
    nodes: { a: server.uriOf("postgres", "sidecars") },
    demands: { mails: {} },
    concurrency: 8,
    producersWork: true,
  });
  onTestFinished(() => nodes.remove());
  return nodes;
}

async function pull(nodes: PostgresNodes, count: number): Promise<Json[]> {
  const pulled: Json[] = [];
  await eventually(async () => {
    const { jobs = [] } = await nodes.call("a", "POST /v1/capabilities/mails/pull", { wait: "1s" });
    return pulled.push(...jobs) >= count;
  });
  return pulled;
}

skipUnless(hasPostgres(), needsPostgres)("a database of version 1", () => {
  test("becomes the same as a new one, and keeps its jobs, their ids and keys, and its grants", async () => {
    const { server, add } = await startVersion1();
    const ids: string[] = [];
    for (const [index, options] of jobOptions.entries()) ids.push(await add(index, options));

    await server.run("postgres", schemaSql());

    await server.run(await server.createDatabase("new"), grants);
    const dump = (name: string) =>
      server.shell(`pg_dump -n spillway -s "$URL" | grep -v 'restrict '`, {
        URL: server.uriOf(name),
      });
    expect(await dump("postgres")).toBe(await dump("new"));
    expect(await add(4, "idempotency_key => 'once'"), "a repeated idempotency key").toBe(ids[4]);

    const nodes = await startNode(server);
    const pulled = await pull(nodes, ids.length - 1);
    expect(Object.fromEntries(pulled.map(({ id, request }) => [id, request]))).toEqual(
      Object.fromEntries(ids.slice(0, -1).map((id, index) => [id, index])),
    );
    expect(await nodes.call("a", `GET /v1/jobs/${ids.at(-1)}`)).toMatchObject({ state: "delayed" });
  });

  test("keeps the pause of a Demand and the hold of a key, and drops the records of schedules", async () => {
    const { server, add } = await startVersion1();
    const tenant = "é".repeat(100);
    const since = "2026-01-02T03:04:05.678Z";
    const options = new BinaryWriter().tag(7, WireType.LengthDelimited).string(tenant).finish();
    // These are the fields of spillway.queues.v1.Job in that version.
    const recordOf = (state: string) =>
      new BinaryWriter()
        .tag(2, WireType.LengthDelimited)
        .string(state)
        .tag(7, WireType.Varint)
        .uint32(300);
    const records = [
      recordOf("schedule"),
      recordOf("hold")
        .tag(8, WireType.Bit64)
        .double(3_600_000)
        .tag(10, WireType.LengthDelimited)
        .bytes(options),
      recordOf("pause")
        .tag(20, WireType.LengthDelimited)
        .string("call")
        .tag(53, WireType.Bit64)
        .double(Date.parse(since)),
    ];
    for (const [index, record] of records.entries()) {
      const text =
        "insert into spillway.records select id, $1, now(), null, $2 from spillway.demands";
      await server.poolOf().query(text, [index + 1, record.finish()]);
    }
    await add("held", `fairness_key => '${tenant}'`);
    const free = await add("free", "fairness_key => 'other'");

    await server.run("postgres", schemaSql());

    expect((await server.poolOf().query("select from spillway.records")).rowCount).toBe(2);
    const nodes = await startNode(server);
    await nodes.primaryOf("mails");
    const report = await nodes.call("a", "GET /v1/demands/mails");
    expect(report).toMatchObject({ paused: true, pauses: [{ by: "call", since }] });
    await nodes.call("a", "POST /v1/demands/mails/resume", {});
    expect(await pull(nodes, 1)).toMatchObject([{ id: free }]);
    const { tenants } = await nodes.call("a", "GET /v1/demands/mails/tenants?managed=true");
    expect(tenants).toMatchObject([{ name: tenant, heldBackBy: ["tenant.pause"] }]);
  });

  test("runs the rows that have waited only behind another tenant's key", async () => {
    const { server, add } = await startVersion1();
    const waiting: string[] = [];
    for (const key of ["ordering_key => '7'", "unique_key => '7'"]) {
      await add("first", `${key}, fairness_key => 'acme', delay => '1 day'`);
      waiting.push(await add("second", `${key}, fairness_key => 'globex'`));
    }
    await add("third", "ordering_key => '7', fairness_key => 'acme'");
    await server.run(
      "postgres",
      `update spillway.jobs set state_at = ready_at,
        state = case when ready_at > recorded_at then 'delayed'::spillway.state else 'blocked' end`,
    );

    await server.run("postgres", schemaSql());

    const blocked = await server
      .poolOf()
      .query("select tenant from spillway.jobs where state = 'blocked'");
    expect(blocked.rows, "the row behind its own tenant's").toEqual([{ tenant: "acme" }]);
    const pulled = await pull(await startNode(server), 2);
    expect(pulled.map(({ id }) => id).sort()).toEqual(waiting.sort());
  });

  test("leaves the idempotency keys of ended, merged and dropped rows with their tenants", async () => {
    const { server, add } = await startVersion1();
    const states = ["done", "merged", "dropped"];
    const addAll = (tenant: string) =>
      Promise.all(states.map((it) => add(it, `idempotency_key => '${it}', ${tenant}`)));
    const ids = await addAll("fairness_key => 'acme'");
    const job = await add("job", "fairness_key => 'globex', unique_key => '7'");
    // Version 1 could forget the tenant in the record of an ended job, and merged across tenants.
    const record = jobCodec.encode({
      ...blankRecord("", "done"),
      run: 1,
      outcome: create(OutcomeSchema, { kind: { case: "result", value: Buffer.from("1") } }),
    });
    await server.poolOf().query(
      `update spillway.jobs set state = idempotency_key::spillway.state, state_at = now() + '1 h',
          sequence = row_id, request = null, record = case idempotency_key when 'done' then $1::bytea end,
          merged_into = case idempotency_key when 'merged' then (select max(row_id) from spillway.jobs) end
        where idempotency_key is not null`,
      [record],
    );

    await server.run("postgres", schemaSql());

    expect(await addAll("tenant => 'acme'")).toEqual(ids);
    expect(new Set([...ids, ...(await addAll("tenant => 'other'"))]).size).toBe(6);
    const nodes = await startNode(server);
    await pull(nodes, 4);
    const { jobs } = await nodes.call("a", "GET /v1/demands/mails/jobs?tenant=acme&state=done");
    expect(jobs).toMatchObject([{ id: ids[0] }]);
    expect(await nodes.call("a", `GET /v1/jobs/${ids[1]}`)).toMatchObject({ id: job });
  });
});
