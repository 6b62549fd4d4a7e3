/**
 * Tests the SQL rules that one program with one pod cannot observe: those for competing pods,
 * retries, limits and reports. test/integration/postgres has those that need two connections.
 */
import { expect } from "vitest";
import { batchLimits } from "../../sidecar/work/core/batch-id.ts";
import { addsForm, plainAddsForm, plainAddsOf } from "../../sidecar/work/postgres/add-statement.ts";
import { RowJobIdIssuer } from "../../sidecar/work/postgres/rows.ts";
import { floodSql } from "../support/flood-rows.ts";
import type { Json } from "../support/manifests.ts";
import { BareDemand } from "./rig/bare-demand.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, type Plan, refusalOf, Subject } from "./rig/scenario.ts";

export const statements = new Subject("statements", ["sql"]);

function ruleWith(plan: Plan) {
  return (title: string, body: (bare: BareDemand, queue: Queue) => Promise<void>): void =>
    statements.scenario(title, plan, async (queue) =>
      body(await BareDemand.register(queue), queue),
    );
}

const rule = ruleWith({});
const timedRule = ruleWith({ needs: ["clock", "restart"] });

const ago = (age: string) => `now() - interval '${age}'`;
const since = (state: string, age: string) => `state = '${state}', state_at = ${ago(age)}`;
const idsOf = (rows: Json[]) => rows.map(({ row_id }) => row_id);
const request = Buffer.from("{}");
const described = (...adds: object[]) =>
  JSON.stringify(adds.map((it) => ({ at: 0, start: 1, length: 2, contractTag: 0, ...it })));

/** Sends a page of a batch. Without `next`, it is the last. */
function page(bare: BareDemand, id: string, { number = 0, count = 1, next = "" } = {}) {
  const adds = described(...Array.from({ length: count }, () => ({})));
  const cursor = next === "" ? null : Buffer.from(next);
  return bare.call("call_batch", id, false, null, number, cursor, adds, request);
}

function look(bare: BareDemand, id: string, saves = false) {
  return bare.call("call_batch", id, saves, null, null, null, null, null);
}

rule("only the first owner of a Demand changes its default deadline", async (bare, queue) => {
  const text = `select id, owner, spillway.in_ms(default_deadline) as "deadlineMs"
    from spillway.register($1, $2, $3)`;
  const row = { id: bare.id, owner: "shop", deadlineMs: 1_000 };
  expect(await queue.sql(text, bare.name, "shop", 1_000)).toEqual([row]);
  expect(await queue.sql(text, bare.name, "other", 2_000)).toEqual([row]);
});

timedRule("a term lasts 5 s from its renewal, and a rival may take it afterwards", async (bare) => {
  const term = await bare.claim();
  await bare.update("terms", `expires_at = ${ago("1 s")}`);
  const renewed = { term, node: "a", incarnation: 1, remainingMs: expect.closeTo(5_000, -2) };
  expect(await bare.call("claim", "a", 1, term, true)).toEqual(renewed);
  expect(await bare.call("claim", "b", 2, 0, true)).toEqual(renewed);
  await bare.update("terms", `expires_at = ${ago("1 s")}`);
  expect(await bare.call("claim", "b", 2, 0, false)).toMatchObject({ term, node: "a" });
  const next = await bare.call("claim", "b", 2, 0, true);
  expect([next.node, next.term > term]).toEqual(["b", true]);
  expect(await bare.call("claim", "a", 1, term, true)).toMatchObject({
    node: "b",
    term: next.term,
  });
});

timedRule("a node takes its own term at once, but not that of its successor", async (bare) => {
  const terms = [];
  for (const it of [1, 1, 2, 1]) terms.push((await bare.call("claim", "a", it, 0, true)).term);
  expect([terms[1] > terms[0], terms[2] > terms[1], terms[3]]).toEqual([true, true, terms[2]]);
});

timedRule(
  "no term has an earlier number, after a restore or with a clock that went back",
  async (bare) => {
    const term = await bare.claim();
    await bare.update("terms", "term = 1");
    expect(await bare.claim()).toBeGreaterThan(term);
    await bare.update("terms", `term = ${term + hourMs}`);
    expect(await bare.claim()).toBeGreaterThan(term + hourMs);
  },
);

timedRule("only the holder of a term can resign it", async (bare) => {
  const term = await bare.claim();
  await bare.call("resign", 1);
  expect(await bare.call("claim", "b", 1, 0, true)).toMatchObject({ node: "a" });
  await bare.call("resign", term);
  expect(await bare.call("claim", "b", 1, 0, true)).toMatchObject({ node: "b" });
});

rule("a statement is refused in an old term, and after a restart of the server", async (bare) => {
  const term = await bare.claim();
  const id = await bare.add("ordering_key => 'account'");
  const codesIn = async (held: number) => [
    await refusalOf(bare.call("start", held)),
    await refusalOf(bare.call("block", held, [id], 9)),
    await refusalOf(bare.write(held, [])),
    await refusalOf(bare.write(held, [], [], {})),
  ];
  expect(await codesIn(1)).toEqual(Array(4).fill("SW001"));
  await bare.update("terms", "server = 'another'");
  expect(await codesIn(term)).toEqual(Array(4).fill("SW001"));
  expect(await bare.call("claim", "a", 1, term, true)).toMatchObject({ term: 0 });
  expect(await codesIn(await bare.claim())).toEqual(Array(4).fill(undefined));
});

rule("a statement that changes rows locks its term", async (bare, queue) => {
  const id = await bare.add("ordering_key => 'account'");
  const calls = {
    block: (term: number) => bare.call("block", term, [id], 9),
    "a write without rows": (term: number) => bare.write(term, [], [], {}),
    write: (term: number) => bare.write(term, [id], ["done"]),
  };
  for (const [name, call] of Object.entries(calls)) {
    const term = await bare.claim();
    // A row has its last locker in `xmax`, and a new version has none.
    await bare.update("terms", "term = term");
    await call(term);
    const text = "select from spillway.terms where demand = $1 and xmax <> 0";
    expect(await queue.sql(text, bare.id), name).toHaveLength(1);
  }
});

rule("a sidecar's commit is durable, even if the session's default is not", async (bare, queue) => {
  const calls = [
    `fence(${bare.id}, ${await bare.claim()}, true)`,
    `register('${bare.name}', 'shop', null)`,
    `claim(${bare.id}, 'a', 1, 0, true)`,
    `add_all('{${bare.id}}', '[]', '', false)`,
    `add_plain('{${bare.id}}', '{}', '{}', '{}', '', '{}', '{}', '', '{}', '{}', '{}', '{}', 0)`,
    `call_batch(${bare.id}, 'send', true, null, null, null, null, null)`,
    `cancel_batch(${bare.id}, 'send')`,
  ];
  for (const call of calls) {
    const checked = queue.sql(`do $$ begin
      set local synchronous_commit = off;
      perform spillway.${call};
      assert current_setting('synchronous_commit') = 'local';
    end $$`);
    expect(await refusalOf(checked), call).toBeUndefined();
  }
});

rule("no function is public, and one with its owner's rights has a path", async (_, queue) => {
  const unsafe = await queue.sql(`select proname from pg_proc
    where pronamespace = 'spillway'::regnamespace and (has_function_privilege('public', oid, 'execute')
      or prosecdef and 'search_path=pg_catalog, pg_temp' <> all (coalesce(proconfig, '{}')))`);
  expect(unsafe).toEqual([]);
});

rule("spillway.add refuses what a client would not even send", async (bare, queue) => {
  const keys = ["tenant", "ordering_key", "idempotency_key"];
  const invalid = [
    ...keys.flatMap((key) => ["''", "repeat('k', 257)", "chr(127)"].map((it) => `${key} => ${it}`)),
    ...["''", "'send mail'", "repeat('k', 65)"].map((it) => `kind => ${it}`),
    "priority => -1",
    "run_at => '1969-12-01'",
  ];
  for (const more of invalid) expect(await refusalOf(bare.add(more)), more).toBe("22023");
  const add = (...values: unknown[]) => queue.sql("select spillway.add($1, $2)", ...values);
  await expect(add("unknown", {})).rejects.toThrow(/^UNKNOWN_DEMAND/);
  await expect(add(bare.name, null)).rejects.toThrow(/^INVALID_PAYLOAD/);
});

rule("requests of one idempotency key are compared if both came in SQL", async (_, queue) => {
  const options = { idempotencyKey: "same" };
  const id = await queue.addInSql({ result: 1 }, options);
  expect(await queue.addInSql({ result: 1 }, options)).toBe(id);
  expect(await refusalOf(queue.addInSql({ result: 2 }, options))).toBe("IDEMPOTENCY_CONFLICT");
  expect(await queue.add({ result: 2 }, options)).toBe(id);
});

timedRule(
  "an add that a sidecar repeats within 10 minutes gets its first row",
  async (bare, queue) => {
    const add = async () =>
      (await bare.call("add_all", described({ receipt: "same" }), request, false)).row_id;
    const id = await add();
    await bare.update("jobs", since("done", "0"));
    const addAfter = async (minutes: number) => {
      await queue.restart(minutes * 60_000);
      await bare.call("sweep", 0, 0, 0, 0, 0);
      return add();
    };
    expect(await addAfter(9)).toBe(id);
    expect(await bare.column("jobs", "request")).toEqual([null]);
    expect(await addAfter(2)).not.toBe(id);
  },
);

rule("adds keep their order among repeats, keys and conflicts in one call", async (bare) => {
  for (const isCareful of [false, true]) {
    const keyed = (digest: string) => ({ digest, options: { idempotencyKey: `${isCareful}` } });
    const ordered = { options: { orderingKey: "k" } };
    const repeated = { receipt: `${isCareful}` };
    const add = (...all: object[]) => bare.rows("add_all", described(...all), request, isCareful);
    const [old] = await add(repeated);
    const later = { options: { delayMs: hourMs, uniqueKey: "u" } };
    const rows = await add(ordered, repeated, keyed("a"), keyed("b"), later, keyed("a"), ordered);
    const states = "ready ready ready conflict delayed ready ready";
    expect(rows.map(({ state }) => state)).toEqual(states.split(" "));
    expect([rows[1], rows[5]]).toEqual([old, rows[2]]);
    const stored = await bare.column(
      "jobs",
      "jsonb_build_object('row_id', row_id, 'secret', secret)",
    );
    expect([old, rows[0], rows[2], rows[4], rows[6]]).toMatchObject(stored.slice(-5));
  }
  expect(new Set(await bare.column("jobs", "secret::text")).size).toBe(10);
  const isInOrder = "rank() over (order by ready_at, row_id) = rank() over (order by row_id)";
  await bare.update("jobs", "ready_at = recorded_at", "unique_key is not null");
  expect(await bare.column("jobs", isInOrder)).not.toContain(false);
  expect(await bare.column("jobs", "position = row_id")).not.toContain(false);
});

/** They have every option of a plain add, and texts that an array must quote. */
const plainAdds = (name: string) =>
  Array.from({ length: 16 }, (_, n) => ({
    request: Buffer.from(`"${"x".repeat(n)}"`),
    contractTag: n - 1,
    receipt: `${name} "\\\n{,} ${n}`,
    options:
      [
        {},
        { priority: 0, tenant: "NULL" },
        { tenant: 'a "b", \\c', kind: "mail" },
        { traceparent: '00-"', maxAttempts: 3 },
      ][n % 5] ?? {},
  }));

async function addPlain(queue: Queue, demandIds: readonly number[], name: string) {
  const calls = demandIds.flatMap((id) => plainAddsOf(id, plainAdds(name)) ?? []);
  const { text, values = [] } = plainAddsForm.queryOf(calls, 0);
  const rows = await queue.sql(text, ...values);
  return calls.map((_, at) => plainAddsForm.resultOf(rows, at, calls));
}

rule("plain adds as arrays get the rows that they would get otherwise", async (bare, queue) => {
  const register = "select id from spillway.register($1, 'shop', 5000)";
  const demandIds = [bare.id, (await queue.sql(register, `${bare.name}-2`))[0].id];
  const stored = `select to_jsonb(jobs) - '{row_id, secret, recorded_at, added_at, ready_at, deadline_at}'::text[]
      as columns, spillway.in_ms(deadline_at - added_at) as ms, row_id::int, secret, state
    from spillway.jobs where demand = any ($1) order by row_id`;
  const results = (await addPlain(queue, demandIds, "a")).flat();
  const asArrays = await queue.sql(stored, demandIds);
  expect(asArrays).toMatchObject(results);
  expect(new Set(results.map((it) => it?.secret?.toString("hex"))).size).toBe(32);

  await queue.sql("delete from spillway.jobs where demand = any ($1)", demandIds);
  const calls = demandIds.map((id) => ({ id, adds: plainAdds("a"), isCareful: false }));
  const { text, values = [] } = addsForm.queryOf(calls, 0);
  await queue.sql(text, ...values);
  const usual = await queue.sql(stored, demandIds);
  expect(asArrays).toMatchObject(usual.map(({ columns, ms }) => ({ columns, ms })));
});

rule("arrays of adds insert nothing if one of them has been inserted", async (bare, queue) => {
  await addPlain(queue, [bare.id], "a");
  await queue.sql("delete from spillway.jobs where demand = $1 and contract_tag <> 9", bare.id);
  expect(await addPlain(queue, [bare.id], "a")).toEqual([undefined]);
  expect(await bare.column("jobs", "contract_tag")).toEqual([9]);
});

rule(
  "the priorities take turns in the merges, and the first due add goes first",
  async (bare, queue) => {
    const add = (name: string, more: string) => bare.add(`unique_key => '${name}', ${more}`);
    await queue.sql(
      `select spillway.add($1, '{}', unique_key => n::text, priority => 4 + n % 2, delay => '1 day')
    from generate_series(1, 1200) n`,
      bare.name,
    );
    const idle = await add("idle", "priority => 0, delay => '2 days'");
    const due = await add("due", "priority => 4");
    const urgent = await add("urgent", "priority => 9");
    const { addRowIds } = await bare.call("scan", "[]", 500);
    expect(addRowIds.slice(0, 4)).toEqual([urgent, expect.any(Number), due, idle]);
    expect(addRowIds).toHaveLength(500);
  },
);

rule("a full page of adds asks only a sidecar of version 2 to scan again", async (bare, queue) => {
  const adds =
    "select spillway.add($1, '{}', unique_key => n::text) from generate_series(1, 500) n";
  await queue.sql(adds, bare.name);
  const old = await bare.call("scan", "[]", 500);
  const present = await bare.call("scan", "[]", 500, [], 0, null, null, null, 100);
  expect([old.hasMoreDue, present.hasMoreDue]).toEqual([true, false]);
});

rule("an add is marked with a running job only of its own unique key", async (bare) => {
  const running = await bare.add("unique_key => 'busy'", "state = 'running'");
  const adds = [await bare.add("unique_key => 'busy'"), await bare.add("unique_key => 'idle'")];
  const rows = await bare.rows("key_rows", adds, 10, 1_000);
  expect(rows.map(({ running_row_id }) => running_row_id)).toEqual([null, running, null]);
});

rule("the rows of unique keys end with the key that has filled the bytes", async (bare) => {
  const adds: number[] = [];
  for (const key of "abc") adds.push(await bare.add(`unique_key => '${key}'`));
  expect(idsOf(await bare.rows("key_rows", adds, 10, 3))).toEqual(adds.slice(0, 2));
});

rule("an erasure deletes the kept key of a job without a tenant", async (bare, queue) => {
  const id = await bare.add("idempotency_key => 'kept'", "state = 'dropped'");
  await queue.sql("select spillway.erase_keys($1)", [id]);
  expect(await bare.column("jobs", "idempotency_key")).toEqual([]);
});

rule("a later page of named jobs has no other job", async (bare, queue) => {
  const [first, , named] = [await bare.add(), await bare.add(), await bare.add()];
  const text =
    "select spillway.job_id($1, row_id, secret) as id from spillway.jobs where row_id = $2";
  const [{ id }] = await queue.sql(text, bare.name, named);
  const found = await bare.call("find", { ids: [id] }, ["ready"], [named], first, null, 1);
  expect(found.rowIds).toEqual([named]);
});

rule(
  "an audit counts the open jobs of a Demand that has had no primary for 15 s",
  async (bare, queue) => {
    const found = async (owner = "shop") => {
      const [{ audit }] = await queue.sql("select spillway.audit($1)", owner);
      return audit.unservedDemands.filter(({ name }: Json) => name === bare.name);
    };
    const states = "unmerged ready delayed blocked running done dead merged";
    for (const state of states.split(" ")) await bare.add("", `state = '${state}'`);
    await queue.sql("update spillway.demands set owner = name where id = $1", bare.id);
    expect(await found(bare.name), "it has just been registered").toEqual([]);
    await queue.sql("update spillway.demands set queue_id = 0 where id = $1", bare.id);
    await bare.update("terms", "expires_at = now()");
    expect(await found(bare.name)).toEqual([]);
    await bare.update("terms", `expires_at = ${ago("16 s")}`);
    expect([await found(bare.name), await found()]).toMatchObject([[{ jobs: 5 }], []]);
  },
);

rule("a poll names a Demand exactly if a scan has something to do", async (bare, queue) => {
  const past = ago("1 s");
  const future = ago("-1 hour");
  const id = await bare.add();
  await bare.add("priority => 9, delay => '1 hour'");
  const cases = {
    "state = 'ready'": true,
    "state = 'unmerged'": true,
    "state = 'blocked'": false,
    [`deadline_at = ${past}`]: true,
    "state = 'running'": false,
    [`state = 'delayed', state_at = ${future}, deadline_at = ${future}`]: false,
    [`state_at = ${past}, priority = 0`]: true,
    "priority = 9": true,
    "unserved_kind = '*'": true,
    "state = 'dead'": false,
  };
  for (const [change, hasWork] of Object.entries(cases)) {
    await bare.update("jobs", change, `row_id = ${id}`);
    const [{ poll }] = await queue.sql("select spillway.poll($1)", [0, bare.id]);
    expect(poll, change).toEqual(hasWork ? [bare.id] : []);
  }
});

rule("only an open or a dead row keeps its request", async (bare) => {
  const states = ["ready", "delayed", "running", "dead", "done", "cancelled", "expired"];
  for (const _ of states) await bare.add();
  const ids = await bare.column("jobs", "row_id");
  await bare.write(await bare.claim(), ids, states);
  expect(await bare.column("jobs", "length(request)")).toEqual([2, 2, 2, 2, null, null, null]);
});

rule("a new primary reads the leases, and the last outcomes that fit", async (bare) => {
  await bare.add();
  const [newest, , older, running] = [
    await bare.add("", since("done", "1 hours")),
    await bare.add("", since("done", "3 hours")),
    await bare.add("", since("dead", "2 hours")),
    await bare.add("", since("running", "1 hour")),
  ];
  expect(idsOf(await bare.rows("start_rows", 2, 99))).toEqual([running, older, newest]);
  expect(idsOf(await bare.rows("start_rows", 1, 99))).toEqual([running, newest]);
  expect(idsOf(await bare.rows("start_rows", 9, 3))).toEqual([running, newest]);
});

rule("a load reads the first unknown rows of its lane, within its bytes", async (bare) => {
  for (const it of ["priority => 5", "tenant => 'other'"]) await bare.add(it);
  await bare.add("", since("delayed", "0"));
  const known = await bare.add();
  const second = await bare.add();
  const third = await bare.add();
  await bare.add();
  const first = await bare.add("", `ready_at = ${ago("1 hour")}`);
  const load = (maxBytes: number) => bare.rows("load", [4], [""], [0], [3], [known], maxBytes);
  expect(idsOf(await load(4))).toEqual([first, second, third]);
  expect((await load(4)).map((it) => it.has_job)).toEqual([true, true, false]);
  expect((await load(0)).map((it) => it.request !== null)).toEqual([true, false, false]);
});

rule("a load blocks the rest of an ordering key, and an end frees one row", async (bare, queue) => {
  const term = await bare.claim();
  const add = () => bare.add("ordering_key => 'account'");
  const first = await add();
  const second = await add();
  const third = await add();
  await bare.add("ordering_key => 'other'");
  const loaded = await bare.rows("load", [4], [""], [0], [2], [], 99);
  expect(loaded.map(({ state }) => state)).toEqual(["ready", "blocked"]);
  await bare.call("block", term, [second], 9);
  expect(await bare.column("jobs", "state")).toEqual(["ready", "blocked", "blocked", "ready"]);
  const before = "select spillway.row_before(it)::int as row_id from unnest($1::bigint[]) it";
  expect(idsOf(await queue.sql(before, [first, third]))).toEqual([null, first]);
  const { freed } = await bare.write(term, [first], ["done"]);
  expect(freed).toMatchObject([{ priority: 4, key: "" }]);
  expect(await bare.column("jobs", "state")).toEqual(["done", "ready", "blocked", "ready"]);
});

rule(
  "a row that is discarded before its death was written frees its ordering key",
  async (bare) => {
    const term = await bare.claim();
    const add = () => bare.add("ordering_key => 'account'");
    const first = await add();
    const second = await add();
    await bare.call("block", term, [second], 0);
    await bare.write(term, [], [], { deleted: [first] });
    expect(await bare.column("jobs", "state")).toEqual(["ready"]);
  },
);

rule("in a shared add or write, each Demand has its own rows and results", async (bare, queue) => {
  const register = "select id from spillway.register($1, 'shop', 5000)";
  const demands = [bare.id, (await queue.sql(register, `${bare.name}-2`))[0].id];
  const claim = "select spillway.claim(id, 'a', 1, 0, true) from unnest($1::int[]) id";
  const terms = (await queue.sql(claim, demands)).map((it) => it.claim.term);
  const adds = [0, 0, 1, 1].map((at, n) => {
    return { at, receipt: `${n % 2}`, options: { orderingKey: "k", tenant: `f${at}` } };
  });
  const addAll = "select row_id::int from spillway.add_all($1, $2, $3, false)";
  const ids = idsOf(await queue.sql(addAll, demands, described(...adds), request));
  expect(idsOf(await queue.sql(addAll, demands, described(...adds), request))).toEqual(ids);
  const block = `update spillway.jobs set state = 'blocked' where row_id = $1
    returning demand, spillway.in_ms(deadline_at - ready_at) as ms`;
  expect(await queue.sql(block, ids[1])).toEqual([{ demand: demands[0], ms: null }]);
  expect(await queue.sql(block, ids[3])).toEqual([{ demand: demands[1], ms: 5_000 }]);
  const text = "select spillway.write($1, $2, $3, '{done, done}', other_changes => $4)";
  const pause = { states: [{ sequence: 1, record: "" }] };
  const [{ write }] = await queue.sql(text, demands, terms, [ids[0], ids[2]], [null, pause]);
  expect(write).toMatchObject([{ freed: [{ key: "f0" }] }, { freed: [{ key: "f1" }] }]);
  const records = "select demand from spillway.records where demand = any ($1)";
  expect(await queue.sql(records, demands)).toEqual([{ demand: demands[1] }]);
});

rule("a write frees all next rows, but its response stays small", async (bare, queue) => {
  const add = "spillway.add($1, '{}', ordering_key => 'k', tenant => 'f' || n % 70)";
  await queue.sql(`select ${add} from generate_series(1, 140) n`, bare.name);
  const term = await bare.claim();
  const ids = await bare.column("jobs", "row_id");
  await bare.call("block", term, ids.slice(70), 9);
  const ends = [ids.slice(0, 70), Array(70).fill("done")] as const;
  expect((await bare.write(term, ...ends)).freed).toHaveLength(64);
  expect(await bare.column("jobs", "state")).not.toContain("blocked");
});

rule("a scan goes round the lanes, and names the waiting rows that are overdue", async (bare) => {
  for (const key of "abbc") await bare.add(`tenant => '${key}'`);
  await bare.add("tenant => 'b'", "ready_at = spillway.from_us(7)");
  const overdue = await bare.add("priority => 5, tenant => 'd'", `deadline_at = ${ago("1 s")}`);
  await bare.add("tenant => 'e'", `${since("running", "0")}, deadline_at = ${ago("1 s")}`);
  const scan = (most: number, key?: string) =>
    bare.call("scan", JSON.stringify([{ priority: 4, key }]), most);
  const pages = [await scan(9), await scan(2), await scan(2, "b"), await scan(9, "a")];
  const keys = pages.map(({ lanes }) => lanes.map(({ key }: Json) => key).join(""));
  expect(keys).toEqual(["abc", "ab", "ca", "bca"]);
  const lanes = [{}, { priority: 4, fromUs: 7 }, {}];
  expect(pages[0]).toMatchObject({ lanes, overdueRowIds: [overdue], hasMoreDue: false });
});

rule("a scan leaves the lanes after a time to the next round", async (bare) => {
  for (const key of "abcde") await bare.add(`tenant => '${key}'`);
  await bare.update("jobs", "ready_at = spillway.from_us(7)", "tenant = 'd'");
  const cursors = JSON.stringify([{ priority: 4, key: "b", untilUs: 9 }]);
  const { lanes } = await bare.call("scan", cursors, 3);
  expect(lanes.map((it: Json) => `${it.key}${it.roundUs ? " begins" : ""}`)).toEqual([
    "d",
    "a begins",
    "b",
  ]);
});

rule("a scan wakes an urgent row before a crowd that was due earlier", async (bare, queue) => {
  const crowd = "select count(spillway.add($1, '{}', priority => 0)) from generate_series(1, 100)";
  await queue.sql(crowd, bare.name);
  await bare.update("jobs", since("delayed", "2 s"));
  await bare.add("priority => 9", since("delayed", "1 s"));
  const found = await bare.call("scan", JSON.stringify([{ priority: 9 }]), 9);
  expect(found).toMatchObject({ lanes: [{ priority: 9 }], hasMoreDue: true });
});

rule(
  "beside a crowd, scans go round the tenants, and wake a due row of each",
  async (bare, queue) => {
    const crowd = { count: 50, state: "delayed", tenant: "'a'", dueAt: ago("1 h") } as const;
    await queue.sql(floodSql(bare.name, crowd));
    for (const tenant of "bdefghij")
      await bare.add(`tenant => '${tenant}'`, since("delayed", "1 s"));
    await bare.add("tenant => 'c', delay => '1 h'");
    await bare.add("priority => 0", since("delayed", "1 s"));
    const scan = (after?: object) => bare.call("scan", "[]", 1, [], 0, after ?? null);
    const states = async () => (await bare.column("jobs", "state")).slice(crowd.count).join(" ");
    const { lastWoken } = await scan();
    expect(await states()).toBe(`${"ready ".repeat(6)}delayed delayed delayed ready`);
    expect(await scan(lastWoken)).toMatchObject({ lastWoken: null, hasMoreDue: true });
    expect(await states()).toBe(`${"ready ".repeat(8)}delayed ready`);
  },
);

rule("the turns of unmerged adds go on after the last lane that was merged", async (bare) => {
  const ids = [];
  for (const tenant of "abbc") ids.push(await bare.add(`tenant => '${tenant}', unique_key => 'k'`));
  const [a, b, laterB, c] = ids;
  const { addRowIds } = await bare.call("scan", "[]", 1, [], 0, null, { priority: 4, key: "b" });
  expect(addRowIds).toEqual([a, c, b, laterB]);
});

rule("the long lanes of unmerged adds fill what the short ones leave", async (bare, queue) => {
  await queue.sql(
    `select spillway.add($1, '{}', unique_key => n::text, tenant => least(n, 100)::text)
    from generate_series(1, 600) n`,
    bare.name,
  );
  expect((await bare.call("scan", "[]", 500)).addRowIds).toHaveLength(500);
});

rule("the counts of a report have each state, kind and failure", async (bare) => {
  const rows = { ready: 2, blocked: 1, delayed: 3, done: 4, dead: 2, cancelled: 1, expired: 3 };
  for (const [state, count] of Object.entries(rows)) {
    for (let n = 0; n < count; n++) {
      const columns = `${since(state, "0")}, code = 'NO', is_retry = ${String(n === 0)}`;
      await bare.add(`tenant => '${n}', kind => 'k${n}'`, columns);
    }
  }
  const counts = {
    ...(await bare.call("count_waiting", ["0", "9"], 0)),
    ...(await bare.call("count_ended")),
  };
  const failures = [
    { state: "dead", code: "NO", count: 2 },
    { state: "delayed", count: 1 },
  ];
  expect(counts).toMatchObject({ ...rows, free: 1, tenants: [["0", 1]], failures });
  await bare.add("tenant => '1'");
  expect(await bare.call("count_waiting", [], 1)).toMatchObject({ free: 3, tenants: [["1", 2]] });
  const { kinds } = await bare.call("count_labels", ["k3"], 2, 0, 0);
  const done = kinds.flatMap((it: Json) => (it.state === "done" ? `${it.name} ${it.count}` : []));
  expect(done).toEqual(["k3 1", "k0 1", "null 2"]);
});

rule("a search goes both ways, finds any key, and stays within its range", async (bare) => {
  const keys = ["tenant", "ordering_key", "idempotency_key", "traceparent"];
  for (const key of keys) await bare.add(`${key} => 'account'`);
  const [first, second, third] = await bare.column("jobs", "row_id::int");
  const find = (filter: object, ...range: unknown[]) =>
    bare.call("find", filter, ["ready"], null, ...range);
  expect(await find({}, 0, null, 2)).toMatchObject({ rowIds: [first, second], last: second });
  expect(await find({}, first, third, 9)).toMatchObject({ rowIds: [second, third], last: null });
  expect(await find({ isDescending: true }, 0, third, 2)).toMatchObject({
    rowIds: [third, second],
    last: second,
  });
  expect(await find({ key: "account" }, 0, null, 9)).toMatchObject({
    rowIds: [first, second, third],
  });
});

rule("SQL and the sidecar make the same job id for each bit of a row id", async (_bare, queue) => {
  const rows = await queue.sql(
    "select spillway.job_id('mails', 1::bigint << n, 'a secret') from generate_series(0, 41) n",
  );
  const issuer = new RowJobIdIssuer("mails");
  const names = Array.from({ length: 42 }, (_, n) =>
    issuer.nameOf(2 ** n, Buffer.from("a secret")),
  );
  expect(names).toMatchObject(rows.map((it) => ({ jobId: it.job_id })));
});

rule("the id of another Demand's job is unknown", async (bare, queue) => {
  await bare.add();
  const [id] = (await bare.column("jobs", `spillway.job_id('${queue.name}', row_id, secret)`)).map(
    String,
  );
  expect([await queue.lookup(id ?? ""), await queue.counts({ ids: [id ?? ""] })]).toEqual([
    undefined,
    {},
  ]);
});

rule("a page is added once, in its turn, and not after the last", async (bare) => {
  expect(await page(bare, "send", { number: 1 })).toMatchObject({ isKnown: false, open: 0 });
  const first = { pages: 1, added: 2, open: 2, cursor: btoa("a"), isSealed: false, isSaved: false };
  expect(await page(bare, "send", { count: 2, next: "a" })).toMatchObject({
    ...first,
    inserted: 2,
  });
  for (const number of [0, 2]) expect(await page(bare, "send", { number })).toMatchObject(first);
  expect(await look(bare, "send", true)).toMatchObject(first);
  const last = { pages: 2, added: 3, isSealed: true };
  for (const number of [1, 2]) expect(await page(bare, "send", { number })).toMatchObject(last);
  expect(await bare.column("jobs", "batch")).toEqual(["send", "send", "send"]);
});

rule("the rows say whether a batch is open, whatever its counts say", async (bare) => {
  await page(bare, "send", { count: 9 });
  await bare.call("count_ends", Array(4).fill("send"), Array(4).fill("running"), [
    "done",
    "dead",
    "cancelled",
    "expired",
  ]);
  expect(await look(bare, "send")).toMatchObject({ open: 5 });
  await bare.update("batches", "done = 9");
  await bare.update("jobs", since("running", "0"));
  expect(await look(bare, "send")).toMatchObject({ open: 1 });
  await bare.update("batches", "done = 0");
  await bare.update("jobs", since("done", "0"));
  expect(await look(bare, "send")).toMatchObject({ open: 0 });
});

rule("a child that is discarded before its death was written counts as dead", async (bare) => {
  await page(bare, "send");
  const deleted = await bare.column("jobs", "row_id");
  await bare.write(await bare.claim(), [], [], { deleted });
  expect(await look(bare, "send")).toMatchObject({ open: 0, dead: 1 });
});

rule("a batch refuses the page that its counts cannot hold", async (bare) => {
  await page(bare, "send", { next: "a" });
  await bare.update("batches", `added = ${batchLimits.size - 1}`);
  expect(await page(bare, "send", { number: 1, next: "b" })).toMatchObject({
    added: batchLimits.size,
  });
  expect(await page(bare, "send", { number: 2 })).toEqual({ isTooLarge: true });
});

rule(
  "cancelling seals a batch, even before its first page, but not after its end",
  async (bare) => {
    await page(bare, "send", { count: 0, next: "a" });
    await page(bare, "ended", { count: 0 });
    for (const id of ["send", "early", "ended"]) await bare.call("cancel_batch", id);
    const sealed = { isSealed: true, wasCancelled: true, added: 0 };
    expect(await page(bare, "send", { number: 1 })).toMatchObject(sealed);
    expect(await page(bare, "early")).toMatchObject(sealed);
    expect(await look(bare, "ended")).toMatchObject({ wasCancelled: false });
  },
);

timedRule(
  "an idle batch is reported while it has open rows, and a saved one is deleted in time",
  async (bare) => {
    const hours = { busy: 9, fresh: 0, old: 9, saved: 2, send: 9, unsaved: 2 };
    for (const [id, age] of Object.entries(hours)) {
      await page(bare, id, { count: id === "send" || id === "busy" ? 1 : 0 });
      await look(bare, id, id === "saved" || id === "fresh");
      await bare.update("batches", `moved_at = ${ago(`${age} hours`)}`, `id = '${id}'`);
    }
    await bare.call("count_ends", ["busy"], ["running"], ["done"]);
    const { stalledBatches } = await bare.call("count_labels", [], 0, hourMs, 9);
    expect(stalledBatches).toEqual([
      { id: "send", open: 1, idleSeconds: expect.closeTo(9 * 3_600, 0) },
    ]);
    await bare.call("sweep", hourMs, 0, 0);
    expect(await bare.column("batches", "id")).toEqual(["busy", "fresh", "old", "send", "unsaved"]);
  },
);
