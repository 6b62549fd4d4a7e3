/** The Demands of one pod share statements on a real server. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { realClock, realTimers, silentLogger } from "../../../runtime/index.ts";
import { blankRecord } from "../../../sidecar/work/jobs/state-records.ts";
import { Adds, Database, DemandRows } from "../../../sidecar/work/postgres/index.ts";
import type { RowChange } from "../../../sidecar/work/window/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const time = { clock: realClock, timers: realTimers };
let server: PostgresServer;
let lastDemand = 0;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

async function newPrimary(database: Database) {
  const demand = new DemandRows(`demand-${(lastDemand += 1)}`, {
    database,
    self: { nodeId: "a", incarnation: 1 },
    clock: realClock,
    logger: silentLogger,
    readRequest: (request) => ({ request, contractTag: 0 }),
    deadlineMs: () => undefined,
  });
  const claimed = await demand.run<"claim">({ name: "claim", term: 0, mayTake: true });
  const term = claimed.result?.term?.number ?? 0;
  const adds = new Adds(demand, time, () => undefined);
  const lanes = [{ priority: 4, key: "", fromUs: 0, count: 40 }];
  const load = async (maxBytes = 1_000) => {
    const limits = { knownRowIds: [], followers: 0, maxBytes };
    return (await demand.run<"load">({ name: "load", term, lanes, ...limits })).result?.rows ?? [];
  };
  const add = (text = demand.name, options = {}) =>
    adds.add({ request: Buffer.from(text), options, contractTag: 0 }, undefined);
  /** Ends the job of a row. @returns whether the write was committed. */
  const write = async (rowId: number, record = blankRecord("", "done")) => {
    const rows = [{ rowId, sequence: 1, record } as RowChange];
    const ended = await demand.run({ name: "write", term, rows, merges: [], adds: [], states: [] });
    return ended.result !== undefined;
  };
  return { demand, id: (await demand.registration()).id, adds, add, load, write };
}

/** It is the primary of three Demands, each with one row. */
async function newPod() {
  const uriFile = server.writeFile("db.uri", server.uriOf("shop"));
  const database = new Database({ uriFile }, "shop", time);
  onTestFinished(() => database.close());
  const start = () => newPrimary(database);
  const all = await Promise.all([start(), start(), start()]);
  await Promise.all(all.map((it) => it.add()));
  const ids = await Promise.all(all.map(async (it) => (await it.load())[0]?.rowId ?? 0));
  const writers = "select distinct xmin::text from spillway.jobs where row_id = any ($1)";
  return {
    all,
    ids,
    statements: vi.spyOn(database.rows, "queryLate").mock.calls,
    transactions: async () => (await sql(writers, ids)).length,
    writeAll: (record?: Json) => all.map((it, at) => it.write(ids[at] ?? 0, record)),
  };
}

async function inOpenTransaction(text: string) {
  const session = await server.poolOf("shop").connect();
  onTestFinished(() => session.release(true));
  await session.query(`begin; ${text}`);
  return session;
}

skipUnless(hasPostgres(), needsPostgres)("the Demands of a pod", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    await server.createHostileDatabase("shop");
  });

  afterAll(() => server.remove());

  test("they share an add, a load and a write, and each gets its own rows", async () => {
    const { all, statements, transactions, writeAll } = await newPod();
    expect(await transactions()).toBe(1);
    const loaded = await Promise.all(all.map((it) => it.load()));
    expect(statements).toHaveLength(1);
    const texts = loaded.flat().map(({ job }) => new TextDecoder().decode(job?.record.request));
    expect(texts).toEqual(all.map(({ demand }) => demand.name));
    expect(await Promise.all(writeAll())).toEqual([true, true, true]);
    expect(await transactions()).toBe(1);
  });

  test("large loads and writes have statements of their own, as has a row beyond the limit", async () => {
    const { all, statements, transactions, writeAll } = await newPod();
    await Promise.all(all.map((it) => it.load(10_000_000)));
    expect(statements).toHaveLength(3);
    const loaded = await Promise.all(all.map((it) => it.load(1)));
    expect(loaded.flat().filter(({ job }) => job !== undefined)).toHaveLength(3);
    expect(statements).toHaveLength(3 + 1 + 3);
    await Promise.all(writeAll({ ...blankRecord("", "done"), batch: "x".repeat(600_000) }));
    expect(await transactions()).toBe(3);
  });

  test("many plain adds share their arrays, and a repeat gets the ids of the first try", async () => {
    const { all } = await newPod();
    const { shared } = all[0].demand.database;
    const usual = vi.spyOn(shared.add, "call");
    const origin = { producerId: "shop", confirmedThrough: 0, isRepeat: false };
    const addAll = (count: number) =>
      Promise.all(
        all.map(({ adds }) =>
          Promise.all(
            Array.from({ length: count }, (_, number) => {
              const add = { request: Buffer.from("1"), options: { tenant: "a" }, contractTag: 0 };
              return adds.add(add, { ...origin, number });
            }),
          ),
        ),
      );
    const first = await addAll(20);
    expect(usual).not.toHaveBeenCalled();
    const again = await addAll(21);
    expect(again.map((it) => it.slice(0, 20))).toEqual(first);
    expect(new Set(again.flat().map((it) => it.ok && it.value.id)).size).toBe(63);
  });

  test("large adds have statements of their own", async () => {
    const { all } = await newPod();
    const statements = vi.spyOn(all[0].demand.database.adds, "queryLate");
    await Promise.all(all.map((it) => it.add("1".repeat(4_200_000))));
    expect(statements).toHaveBeenCalledTimes(3);
  });

  test.each([
    ["has lost its term", "update spillway.terms set term = 1 where demand = ID"],
    ["has lost its row", "delete from spillway.jobs where demand = ID"],
    ["meets an error", "alter table spillway.jobs add check (demand <> ID) not valid"],
  ])("a write that %s fails alone", async (_, fault) => {
    const { all, writeAll } = await newPod();
    await sql(fault.replace("ID", String(all[1].id)));
    expect(await Promise.all(writeAll())).toEqual([true, false, true]);
  });

  test("a write that meets a locked row lets the others pass, and is committed later", async () => {
    const { ids, writeAll } = await newPod();
    const lock = `select from spillway.jobs where row_id = ${ids[0]} for update`;
    const session = await inOpenTransaction(lock);
    const [locked, ...others] = writeAll();
    expect(await Promise.all(others)).toEqual([true, true]);
    await session.query("commit");
    expect(await locked).toBe(true);
  });

  test("an add whose key a slow statement of another sidecar has waits for it", async () => {
    const [own] = (await newPod()).all;
    const adds = JSON.stringify([{ at: 0, options: { idempotencyKey: "k" } }]);
    const other = await inOpenTransaction(
      `select spillway.add_all('{${own.id}}', '${adds}', '', false)`,
    );
    const added = own.add("1", { idempotencyKey: "k" });
    const waits = "select from pg_stat_activity where wait_event = 'advisory'";
    await eventually(async () => (await sql(waits)).length > 0);
    await other.query("rollback");
    expect(await added).toMatchObject({ ok: true });
  });

  test("an add waits for a migration", async () => {
    const [own] = (await newPod()).all;
    const migration = await inOpenTransaction("lock spillway.demands");
    const added = own.add();
    // Only a careful call waits for a second.
    const waits = "select from pg_locks where not granted and waitstart < now() - interval '1 s'";
    await eventually(async () => (await sql(waits)).length > 0);
    await migration.query("commit");
    expect(await added).toMatchObject({ ok: true });
  });

  test("an add is not refused behind hundreds whose keys an open transaction has", async () => {
    const [own] = (await newPod()).all;
    await inOpenTransaction(`select spillway.add('${own.demand.name}', '1', idempotency_key => n::text)
      from generate_series(0, 499) n`);
    for (let key = 0; key < 500; key++) void own.add("1", { idempotencyKey: String(key) });
    expect(await own.add()).toMatchObject({ ok: true });
  });

  test("an add whose key an open transaction has is refused alone, after the others", async () => {
    const { all } = await newPod();
    await inOpenTransaction(
      `select spillway.add('${all[0].demand.name}', '1', idempotency_key => 'k')`,
    );
    const ends: boolean[] = [];
    const options = { idempotencyKey: "k" };
    await Promise.all(all.map(async (it) => ends.push((await it.add("1", options)).ok)));
    expect(ends).toEqual([true, true, false]);
  });
});
