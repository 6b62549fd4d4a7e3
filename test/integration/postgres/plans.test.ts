/**
 * The same calls run on the same rows of one Demand, in SQL tables with different histories.
 * sidecar/work/postgres/sql/settings.sql has the rules by which a statement passes.
 */
import pg from "pg";
import { afterAll, beforeAll, expect, test } from "vitest";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { type Reads, readsOf, unmeasuredLines } from "./statement-reads.ts";

const demands = `insert into spillway.demands
    select n, 'd' || n, 'shop', 1 from generate_series(1, 60) n;
  insert into spillway.terms
    select id, 1, 'a', 1, case id when 1 then timestamptz 'epoch' else 'infinity' end, spillway.server()
    from spillway.demands;
  select setval('spillway.row_ids', 1000000)`;

/** The rows of a state have the ids from `1000 * index`, and odd ones have an ordering key. */
const states = "ready delayed blocked running done dead cancelled expired merged dropped unmerged";

/** Fills all tables for a Demand. The first ten rows of each state are old. */
function fill(demand: number, perState: number): string {
  return `insert into spillway.jobs (row_id, position, demand, state, priority, secret, tenant,
      ready_at, recorded_at, added_at, state_at, deadline_at, merged_into, kind, batch,
      ordering_key, unique_key, idempotency_key, receipt, code, is_retry, request)
    select row_id, row_id, ${demand}, state::spillway.state, 4, '', 'f' || n % 5, at, at, at, at, at, 1,
      'k' || n % 50, 'b' || n % 50, case when n % 2 = 1 then 'o' || n % 50 end,
      case when n % 2 = 0 then 'u' || case when state = 'done' then 2 else n end end,
      'i' || row_id, 'r' || row_id, 'NO', true, '{}'
    from string_to_table('${states}', ' ') with ordinality s (state, rank),
      generate_series(1, ${perState}) n, lateral (select
        ${demand - 1} * 100000 + (rank - 1) * 1000 + n as row_id,
        now() + case when n <= 10 then interval '-1 day' else '1 day' end
          + n * interval '1 s' as at) it
    order by row_id;
    insert into spillway.batches (demand, id, parent, is_saved, moved_at, checks_at)
      select ${demand}, 'b' || n, n, n % 80 = 1, at, at from generate_series(1, ${perState}) n,
        lateral (select now() + case when n % 40 = 1 then interval '-1 day' else '1 day' end as at) it;
    insert into spillway.tombstones
      select ${demand}, spillway.tenant_digest(${demand}, 'e' || n), 0, now(), now(),
        now() + case when n <= 2 then interval '-1 day' else '1 day' end, true
      from generate_series(1, ${perState}) n;
    insert into spillway.records
      select ${demand}, n, now(), ''
      from generate_series(1, ${perState}) n`;
}

/** A search changes its method when this many rows have a state. */
const backlog = `insert into spillway.jobs
    (row_id, demand, state, priority, secret, tenant, ready_at, recorded_at)
  select 20000 + n, 1, 'ready', 0, '', '', now(), now() from generate_series(1, 10000) n`;

/** A flood of urgent rows, and behind it a few of priority 9 that the same tenant has. */
const urgent = `insert into spillway.jobs
    (row_id, demand, state, priority, level, secret, tenant, ready_at, recorded_at)
  select 15000 + n, 1, 'ready', 9, case when n <= 3000 then 11 end, '', 'u', now() + n * interval '1 ms', now()
  from generate_series(1, 3010) n`;

const empty =
  "delete from spillway.jobs; delete from spillway.batches; delete from spillway.records; " +
  "delete from spillway.tombstones";
const tables = "jobs batches records tombstones terms demands uptime"
  .split(" ")
  .map((it) => `spillway.${it}`)
  .join();
const analyze = `analyze ${tables}`;
const vacuum = `vacuum analyze ${tables}`;
/** A saved record with held children, which is due only for a sweep without an age. */
const ended = `insert into spillway.batches (demand, id, is_saved, moved_at)
    values (1, 'ended', true, now() - interval '1 min');
  update spillway.jobs set batch = 'ended', state_at = 'infinity' where row_id between 4101 and 4108`;
const own = `${fill(1, 300)}; ${backlog}; ${urgent}; ${ended}`;
const neighbours = [2, 3, 4].map((it) => fill(it, 600));

const others = JSON.stringify({
  adds: [{ scheduleRowId: 7, options: { uniqueKey: "u", runAtEpochMs: 1 } }],
  deleted: [8, 9, 5008],
  merges: [
    { jobRowId: 6, addRowIds: [10_006], requestRowId: 10_006 },
    { jobRowId: 10, addRowIds: [10_010] },
  ],
  states: [1, 2].map((sequence) => ({ sequence, record: "" })),
});

const find = (filter: object, wanted = "ready, delayed, dead", named = "null") =>
  `find(1, '${JSON.stringify(filter)}', '{${wanted}}', ${named}, 0, 9999, 20)`;

const calls = [
  "audit('shop')",
  "register('new', 'shop', 1)",
  "claim(1, 'a', 1, 1, true)",
  "claim(1, 'b', 1, 0, false)",
  "claim(59, 'a', 1, 0, true)",
  "add('d1', '{}')",
  `add_all('{1}', '[{"at": 0, "receipt": "r1"},
    {"at": 0, "options": {"idempotencyKey": "i2", "tenant": "f2", "kind": "k2"}}]', '', false)`,
  `add_all('{1}', '[{"at": 0}]', '', true)`,
  "add_plain('{1}', '{0}', '{0}', '{new}', '', '{1}', '{0}', '', '{}', '{}', '{}', '{}', 0)",
  "poll('{1, 60}')",
  "start(1, 1)",
  "start_rows(1, 10, 1000)",
  `scan(1, '[]', 1, '{}', 0, '{"priority": 4, "key": "f0"}', '{"priority": 4, "key": "f2"}')`,
  `scan(1, '[{"priority": 4, "key": "f2"}]', 500)`,
  `scan(1, '[]', 500, wanted_news => '{"lanes": [{"priority": 4, "key": "f1"}]}')`,
  `scan(1, '[]', 500, wanted_news => '{"lanes": [], "since": {"rowId": 29990, "transaction": 3}}')`,
  "records_of('{1002, 1004}')",
  "tenant_of_batch(1, 'b7', '{f1}')",
  "load(1, '{4, 4}', '{f1, f2}', '{0, 0}', '{20, 20}', '{6}', 1000)",
  `scan(1, '[{"priority": 10}, {"priority": 16}]', 500)`,
  "load(1, '{10}', '{u}', '{0}', '{5}', '{6}', 1000)",
  "block(1, 1, '{3, 5}', 2000)",
  "fetch(1, '{1, 8001}', '{4001}', '{10002}', 1000)",
  "key_rows(1, '{2, 4}', 10, 1000)",
  "write('{1}', '{1}', '{}', '{}')",
  `write('{1}', '{1}', '{1, 3, 4, 5}', '{done, dead, done, running}', other_changes => array['${others}'::jsonb])`,
  "row_before(2001)",
  `call_batch(1, 'new', true, 7, 0, null, '[{"at": 0}]', '')`,
  "cancel_batch(1, 'b299')",
  "count_waiting(1, '{f1}', 10)",
  `count_tenants(1, '{f1, ""}')`,
  "erase_keys('{8020, 9020}')",
  "count_ended(1)",
  "count_labels(1, '{k1}', 10, 0, 10)",
  find({}),
  find({}, "dead"),
  find({}, "delayed"),
  find({ isDescending: true }, "ready, dropped"),
  find({ kind: "k7" }),
  find({ batch: "b7" }),
  find({ tenant: "f2" }),
  find({ tenant: "f2", isSchedule: true }),
  find({ tenant: "f2", skipsUnmerged: true }),
  find({ idempotencyKey: "i7" }),
  find({ uniqueKey: "u2" }),
  find({ orderingKey: "o7" }),
  find({ idempotencyKey: "i7", tenant: "f2" }),
  find({ uniqueKey: "u2", tenant: "f2" }),
  find({ orderingKey: "o7", tenant: "f2" }),
  find({ uniqueKey: "u2", hasTenant: true, skipsUnmerged: true }),
  find({ orderingKey: "o7", hasTenant: true, skipsUnmerged: true }),
  find({ ids: [] }, "dead", "'{5001, 5002}'"),
  "find(1, '{}', '{ready, delayed, dead}', null, 100, 9999, 20)",
  `find(1, '{"tenant": "f2"}', '{dead}', null, 100, 9999, 20)`,
  find({ batch: "b7" }, "ready, done"),
  "has_all_children(1, 'b7')",
  "sweep(1, 3600000, 3600000, 0)",
  "sweep(1, 0, 0, 0, max_rows => 5)",
  "sweep(1, 0, 0, 0, max_rows => 20)",
  "set_tombstone(1, 'f3', 3600000)",
  "finish_tombstone(1, 'f3')",
  "set_tombstone(1, 'f3', null)",
  "resign(1, 1)",
];

/** A session keeps the plans that it has made at its first calls. */
const planEarly = ["begin", fill(1, 8), ...calls.map((it) => `select spillway.${it}`), "rollback"];

const histories: Record<string, readonly string[]> = {
  "is new": [own],
  "was new when the plans were made": [...planEarly, own],
  "was analyzed before its first row": [vacuum, ...planEarly, own],
  "was emptied": [fill(1, 300), empty, vacuum, own],
  "was emptied after an analysis": [fill(1, 300), analyze, empty, vacuum, ...planEarly, own],
  "was tiny": [fill(2, 1), vacuum, own],
  "is bloated": [...neighbours, empty, fill(5, 1), analyze, own],
  "has the live rows of other Demands": [...neighbours, own, analyze],
  "has got other Demands since its analysis": [own, analyze, ...neighbours],
};

/** A deeper index or one more page is no other plan. */
const slack = 10;

let server: PostgresServer;
let expected: Map<string, Reads>;

async function measure(history: readonly string[], measured = calls): Promise<Map<string, Reads>> {
  const client = new pg.Client(server.uriOf(await server.createDatabase()));
  await client.connect();
  try {
    for (const it of [demands, ...history]) await client.query(it);
    // The first reads of the catalog must not count.
    await client.query("select has_function_privilege('public', oid, 'execute') from pg_proc");
    await client.query("select spillway.server()");
    return await readsOf(client, measured);
  } finally {
    await client.end();
  }
}

skipUnless(hasPostgres(), needsPostgres)("the statements of the schema", () => {
  beforeAll(async () => {
    server = await PostgresServer.start({ fsync: "off", autovacuum: "off" });
    expected = await measure([own, analyze]);
  });

  afterAll(() => server.remove());

  test("each one that uses a table is measured", async () => {
    const pool = server.poolOf(await server.createDatabase());
    expect(await unmeasuredLines(pool, [...expected.values()])).toEqual([]);
    const fewer = [...expected.values()].filter(({ text }) => !text.includes("with postponed"));
    expect(await unmeasuredLines(pool, fewer)).toContainEqual(expect.stringMatching(/^sweep/));
  });

  test("a load and a write look a busy ordering key up at most twice", async () => {
    const oneKey =
      "update spillway.jobs set ordering_key = 'busy', unique_key = null, tenant = 'f1'";
    const seen = await measure(
      [fill(1, 300), oneKey],
      calls.filter((it) => /^(load|write)/.test(it)),
    );
    const lookups = [...seen.values()].filter(({ name }) => name === "first_of_key");
    expect(lookups.map(({ rows }) => rows)).toEqual([2, 2]);
  });

  test("a search that no other index serves reads only the rows of its Demand", async () => {
    const newest = `find(1, '{"isDescending": true}', '{ready}', null, 0, null, 20)`;
    const rowsBeside = async (others: string[]) => {
      const seen = await measure([backlog, ...others], [newest]);
      return [...seen.values()].reduce((sum, { rows }) => sum + rows, 0);
    };
    expect(await rowsBeside(neighbours)).toBe(await rowsBeside([]));
  });

  test.each(Object.entries(histories))(
    "none reads three times as much if the table %s",
    async (_, history) => {
      const seen = await measure(history);
      expect(new Set(seen.keys())).toEqual(new Set(expected.keys()));
      const excesses = [...seen].flatMap(([key, reads]) =>
        (["rows", "buffers"] as const).flatMap((unit) => {
          const usual = expected.get(key)?.[unit] ?? 0;
          const isClose = Math.max(usual, reads[unit]) <= 3 * Math.min(usual, reads[unit]) + slack;
          return isClose ? [] : `${key}: ${reads[unit]} ${unit} of ${reads.scans}, not ${usual}`;
        }),
      );
      expect(excesses).toEqual([]);
    },
  );
});
