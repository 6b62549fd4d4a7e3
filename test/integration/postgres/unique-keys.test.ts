/** Unique keys beside open transactions, and in large numbers. test/scenarios has their rules. */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Capability, Demand, type WorkContext } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const demands = {
  open: {},
  kept: {},
  sleeper: {},
  burst: {},
  cancelled: {},
  large: {},
  indexed: {},
  imported: {},
};
type Name = keyof typeof demands;

const key = { uniqueKey: "key" };
const hourMs = 3_600_000;

let server: PostgresServer;
let nodes: PostgresNodes;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

async function begin() {
  const client = await server.poolOf("shop").connect();
  onTestFinished(() => client.release(true));
  await client.query("begin");
  return client;
}

function clientAt<T extends { close(): Promise<void> }>(node: string, make: () => T): T {
  const program = new Program();
  program.config.useSidecar(nodes.socketOf(node));
  const client = program.run(make);
  onTestFinished(() => client.close());
  return client;
}

/** The producer is not at the primary. A job's result is its request. */
async function open(name: Name) {
  const started: unknown[] = [];
  const work = async (request: Json, context: WorkContext) => {
    started.push(request);
    if (request === "sleeper") await context.sleep("night", hourMs);
    return request;
  };
  clientAt("worker", () => new Capability(name, work));
  const node = (await nodes.primaryOf(name)) === "a" ? "b" : "a";
  return { started, node, demand: clientAt(node, () => new Demand(name)) };
}

skipUnless(hasPostgres(), needsPostgres)("unique keys in PostgreSQL", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    const uri = server.uriOf(await server.createDatabase("shop"));
    // These are the statistics of a table that retention has emptied.
    await sql("alter table spillway.jobs set (autovacuum_enabled = off)");
    await sql("vacuum analyze spillway.jobs");
    const plan = { nodes: { a: uri, b: uri, worker: undefined }, demands, concurrency: 4 };
    nodes = await PostgresNodes.start(plan);
  });

  afterAll(async () => {
    await nodes.remove();
    await server.remove();
  });

  test("an open transaction holds up neither an add nor the job, and its rollback replaces nothing", async () => {
    const { demand, started } = await open("open");
    const client = await begin();
    const first = await demand.add("first", { ...key, delayMs: hourMs });
    await demand.addInTransaction(client, "uncommitted", key);
    await demand.add("second", key);
    expect(await first.result()).toBe("second");
    const third = await demand.add("third", { ...key, delayMs: hourMs });
    await demand.addInTransaction(client, "uncommitted", key);
    await client.query("rollback");
    expect(await demand.lookup(third.id)).toMatchObject({ state: "delayed" });
    expect(started).toEqual(["second"]);
  });

  test("a keep that commits after the job of its key has ended runs by itself", async () => {
    const { demand } = await open("kept");
    const client = await begin();
    await demand.pause();
    const first = await demand.add("first", key);
    const late = await demand.addInTransaction(client, "late", { ...key, ifExists: "keep" });
    await demand.resume();
    expect(await first.result()).toBe("first");
    await client.query("commit");
    expect(await late.result()).toBe("late");
  });

  test("an earlier add that commits while the job of its key sleeps waits for that job", async () => {
    const { demand, started, node } = await open("sleeper");
    const client = await begin();
    const late = await demand.addInTransaction(client, "late", key);
    const sleeper = await demand.add("sleeper", key);
    await eventually(async () => (await demand.lookup(sleeper.id))?.state === "delayed");
    await client.query("commit");
    const explained = await nodes.call(node, `GET /v1/jobs/${late.id}/explain`);
    expect(JSON.stringify(explained)).toContain("UNIQUE_KEY_BLOCKED");
    await demand.addAndWait("other");
    expect(started).toEqual(["sleeper", "other"]);
    // A row that stayed ready would be loaded again and again.
    expect(await sql("select from spillway.jobs where state = 'blocked'")).toHaveLength(1);
    await sleeper.cancel();
    expect(await late.result()).toBe("late");
  });

  test("10,000 adds of one key beside an old snapshot are one job, to which each id leads", async () => {
    const { demand, started } = await open("burst");
    const old = await begin();
    await old.query("set transaction isolation level repeatable read; select 1");
    const added = await sql(
      `select spillway.add('burst', to_jsonb(n), unique_key => 'key', delay => '1 hour') as id
        from generate_series(1, 10000) n`,
    );
    const results = [0, 5_000, 9_999].map((at) => demand.result(added[at].id));
    // A call about one add waits for those before it.
    await demand.lookup(added.at(-1).id);
    expect(await demand.counts()).toMatchObject({ ready: 0, delayed: 1, cancelled: 0 });
    await nodes.call("a", `POST /v1/jobs/${added[7].id}/redrive`);
    expect(await Promise.all(results)).toEqual([10_000, 10_000, 10_000]);
    expect(started).toEqual([10_000]);
  });

  test("a cancel by the first id covers thousands of adds that are not merged yet", async () => {
    const { demand } = await open("cancelled");
    const [first] = await sql(
      `select spillway.add('cancelled', '1', unique_key => 'key', delay => '1 hour') as id
        from generate_series(1, 7000)`,
    );
    await demand.cancel(first.id);
    expect(await demand.counts()).toMatchObject({ delayed: 0, cancelled: 1 });
  });

  test("keys whose requests do not fit into one statement are merged in several", async () => {
    const { demand } = await open("large");
    const added = await sql(
      `select spillway.add('large', to_jsonb(repeat('x', 900000)), unique_key => (n % 20)::text,
        delay => '1 hour') as id from generate_series(1, 40) n`,
    );
    await demand.cancelMany({ ids: added.slice(20).map(({ id }) => id) });
    expect(await demand.counts()).toMatchObject({ delayed: 0, cancelled: 20 });
  });

  test("a filter with a key, and the lookup of a unique key, read only the rows of that key", async () => {
    const { demand } = await open("indexed");
    const client = await begin();
    await sql(
      `select spillway.add('indexed', '1', idempotency_key => n::text, ordering_key => n::text,
          delay => '1 hour'), spillway.add('indexed', '1', unique_key => n::text, delay => '1 hour')
        from generate_series(1, 1000) n`,
    );
    await eventually(async () => (await demand.counts()).delayed === 2_000);
    const [{ id }] = await sql("select id from spillway.demands where name = 'indexed'");
    const count = `select seq_tup_read + idx_tup_fetch as rows from pg_stat_xact_user_tables
      where relname = 'jobs'`;
    const readRows = async () => Number((await client.query(count)).rows[0].rows);
    for (const name of ["idempotencyKey", "orderingKey", "uniqueKey"]) {
      const before = await readRows();
      const find = "select spillway.find($1, $2, '{delayed,done}', null, 0, null, 10)";
      const { rowIds } = (await client.query(find, [id, { [name]: "500" }])).rows[0].find;
      await client.query("select from spillway.key_rows($1, $2, 10, 1000)", [id, rowIds]);
      expect(rowIds).toHaveLength(1);
      expect((await readRows()) - before, name).toBeLessThan(20);
    }
  });

  test("an import holds up neither an urgent job, nor a count, nor a list", async () => {
    const { demand } = await open("imported");
    // Merging the import takes over 100 s, however fast the machine is.
    await sql(`create function slow() returns trigger language plpgsql
        as 'begin perform pg_sleep(0.002); return new; end';
      create trigger slow before update on spillway.jobs
        for each row when (old.state = 'unmerged') execute function slow()`);
    await sql(`insert into spillway.jobs (row_id, position, demand, state, state_at, ready_at,
        recorded_at, added_at, priority, secret, tenant, unique_key, request)
      select row_id, row_id, (select id from spillway.demands where name = 'imported'), 'unmerged',
        now(), now() + '1 day', now(), now(), 4, spillway.new_secret(), '', row_id::text, '1'
      from (select nextval('spillway.row_ids') as row_id from generate_series(1, 50000)) ids`);
    const { id } = await demand.add("urgent", { ...key, priority: 9 });
    // A wait for the result would fetch the row by itself.
    const done = "select from spillway.jobs where state = 'done' and priority = 9";
    await eventually(async () => (await sql(done)).length === 1);
    expect(await demand.result(id)).toBe("urgent");
    const { delayed } = await demand.counts();
    expect([delayed > 0, delayed < 50_000]).toEqual([true, true]);
    expect((await demand.list({}, { limit: 3 })).jobs).toHaveLength(3);
  });
});
