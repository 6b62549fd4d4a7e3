/** Tests the locks of a primary's statements, as other database connections see them. */
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { realClock, realTimers } from "../../../runtime/index.ts";
import { Database } from "../../../sidecar/work/postgres/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

let server: PostgresServer;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

async function newSession(): Promise<pg.Client> {
  const client = new pg.Client(server.uriOf("shop")).on("error", () => undefined);
  await client.connect();
  onTestFinished(() => void client.connection.stream.destroy());
  return client;
}

async function claim(id: number, node: string, held = 0): Promise<Json> {
  return (await sql("select spillway.claim($1, $2, 1, $3, true)", id, node, held))[0].claim;
}

async function newDemand(name: string): Promise<{ id: number; term: number }> {
  const [{ id }] = await sql("select id from spillway.register($1, 'shop', null)", name);
  return { id, term: (await claim(id, "a")).term };
}

/** Runs a statement without reading. @returns whether it has locked a row while it sends. */
async function locksWhileSending(text: string, ...values: unknown[]): Promise<boolean> {
  const client = await newSession();
  const [{ pid }] = (await client.query("select pg_backend_pid() as pid")).rows;
  client.connection.stream.pause();
  client.query(text, values).catch(() => undefined);
  // A transaction gets an id with its first lock of a row.
  const sending = "select * from pg_stat_activity where pid = $1 and wait_event = 'ClientWrite'";
  return (await eventually(async () => (await sql(sending, pid))[0])).backend_xid !== null;
}

skipUnless(hasPostgres(), needsPostgres)("the locks of a primary", () => {
  beforeAll(async () => {
    server = await PostgresServer.start({ fsync: "off", lock_timeout: "1s" });
    await server.createDatabase("shop");
  });

  afterAll(() => server.remove());

  test("a load holds no lock while it sends payloads", async () => {
    const { id } = await newDemand("loaded");
    await sql(`select spillway.add('loaded', to_jsonb(repeat('x', 100000)), ordering_key => 'k' || n / 2)
      from generate_series(1, 160) n`);
    const load = `select * from spillway.load($1, '{4}', '{""}', '{0}', '{160}', '{}', 16000000)`;
    expect(await locksWhileSending(load, id)).toBe(false);
  });

  test("a start holds no lock while it sends records", async () => {
    const { id, term } = await newDemand("started");
    const record = "convert_to(repeat('x', 12000000), 'UTF8')";
    await sql(`insert into spillway.records values ($1, 1, now(), ${record})`, id);
    expect(await locksWhileSending("select spillway.start($1, $2)", id, term)).toBe(false);
  });

  test("a scan holds no lock of a due row while it sends lanes", async () => {
    const { id } = await newDemand("due");
    await sql("select spillway.add('due', '{}') from generate_series(1, 100)");
    const due = "state = 'delayed', state_at = now(), tenant = repeat('x', 2000) || row_id";
    await sql(`update spillway.jobs set ${due} where demand = $1`, id);
    const call = { id, cursors: [{ priority: 4 }], maxLanes: 500, unservedKinds: [], probes: 0 };
    const calls = JSON.stringify(Array(80).fill(call));
    expect(await locksWhileSending("call spillway.scan_all($1, null)", calls)).toBe(false);
  });

  test("the claims that wait for a busy connection share one statement", async () => {
    const demands = [await newDemand("first"), await newDemand("second")];
    const uriFile = server.writeFile("db.uri", server.uriOf("shop"));
    const database = new Database({ uriFile }, "shop", { clock: realClock, timers: realTimers });
    onTestFinished(() => database.close());
    const other = await newSession();
    await other.query("select pg_advisory_lock(1)");
    const waiting: Promise<unknown>[] = [
      database.rows.query("set lock_timeout = 0; select pg_advisory_lock(1)"),
    ];
    for (const it of demands) {
      waiting.push(database.shared.claim.call({ ...it, node: "a", incarnation: 1 }));
      await new Promise(setImmediate);
    }
    await Promise.all([other.end(), ...waiting]);
    const writers = "select distinct xmin::text from spillway.terms where demand = any ($1)";
    const ids = demands.map(({ id }) => id);
    expect(await sql(writers, ids)).toHaveLength(1);
  });

  test("no statement waits for a locked term, and nobody takes or keeps it", async () => {
    const { id, term } = await newDemand("locked");
    await sql("select spillway.resign($1, $2)", id, term);
    const other = await newSession();
    await other.query(`begin; select from spillway.terms where demand = ${id} for update`);
    expect(await claim(id, "b")).toMatchObject({ node: "a", term });
    for (const held of [term, 0]) expect(await claim(id, "a", held)).toMatchObject({ term: 0 });
    const fenced = sql("select spillway.fence($1, $2, true)", id, term);
    await expect(fenced).rejects.toMatchObject({ code: "SW001" });
    await sql("select spillway.resign($1, $2)", id, term);
    await other.query("commit");
    expect(await claim(id, "b")).toMatchObject({ node: "b" });
  });
});
