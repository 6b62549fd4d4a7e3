/**
 * Kinds, filters, checkpoints and batches in a real PostgreSQL, through gRPC. Each test has a
 * Demand of its own. ../clients/contract.test.ts has what all durabilities promise.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Capability, Demand, type WorkContext } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { batchLimits } from "../../../sidecar/work/core/batch-id.ts";
import { eventually } from "../../support/eventually.ts";
import { GrpcCall, grpcClient, produce, work } from "../../support/grpc-client.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresNodes } from "../../support/postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const demands = {
  kinds: {},
  many: {},
  filters: {},
  backlog: {},
  steps: {},
  paused: {},
  pages: {},
  ends: {},
  sealed: {},
  nested: {},
  huge: {},
  family: {},
  idle: { retention: { maxAge: "10s" } },
};
type Name = keyof typeof demands;

const request = Buffer.from("{}");
const rejection = { case: "reject", value: { code: "BOUNCED", message: "no such user" } };
const completion = { case: "complete", value: request };

let server: PostgresServer;
let nodes: PostgresNodes;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

/** @param more further arguments, which may use the number `n` of the item, from 1. */
async function add(demand: Name, count = 1, more = ""): Promise<string[]> {
  const call = `spillway.add($1, '{}' ${more && `, ${more}`})`;
  const rows = await sql(`select ${call} as id from generate_series(1, $2) n`, demand, count);
  return rows.map(({ id }) => id);
}

function producer(demand: Name, node = "a") {
  const stream = new GrpcCall(grpcClient(`unix:${nodes.socketOf(node)}`), produce);
  const waiting = new Map<bigint, (value: Json) => void>();
  stream.read(({ case: name, value }) => {
    if (name === "called") waiting.get(value.number)?.(value.kind.value);
  });
  stream.send({ case: "open", value: { demand, contract: { json: demand } } });
  const call = (name: Json, value: Json): Promise<Json> =>
    new Promise((resolve) => {
      const number = BigInt(waiting.size + 1);
      waiting.set(number, resolve);
      stream.send({ case: "call", value: { number, kind: { case: name, value } } });
    });
  return {
    stream,
    call,
    /** Without `next`, the page seals its batch. */
    page: (id: string, number: number, items: Json[], next?: string) =>
      call("batch", { id, page: { number, next, items: items.map((it) => ({ request, ...it })) } }),
    list: async (filter: Json) => (await call("list", { filter, limit: 100 })).items,
    /** @returns the number of items in all slices. */
    bulk: async (action: string, filter: Json, more: Json = {}): Promise<number> => {
      let [total, cursor] = [0, undefined];
      do {
        const { counts, next } = await call("bulk", { action, filter, cursor, ...more });
        for (const it of Object.values(counts)) total += typeof it === "number" ? it : 0;
        cursor = next;
      } while (cursor !== undefined);
      return total;
    },
  };
}

function worker(capability: Name) {
  const stream = new GrpcCall(grpcClient(`unix:${nodes.socketOf("worker")}`), work).read();
  stream.send({ case: "open", value: { capability, contract: { json: capability } } });
  let taken = 0;
  return {
    stream,
    next: () => stream.send({ case: "credit", value: 1 }).nth("item", taken++),
    settle: ({ delivery }: Json, kind: Json) =>
      stream.send({ case: "settle", value: { delivery, kind } }),
  };
}

/** Makes an object of the SDK that uses this node. */
function clientAt<T extends { close(): Promise<void> }>(node: string, make: () => T): T {
  const program = new Program();
  program.config.useSidecar(nodes.socketOf(node));
  const client = program.run(make);
  onTestFinished(() => client.close());
  return client;
}

/** Ends the term, and waits for the next. */
async function failOver(demand: Name): Promise<void> {
  const [{ term }] = await sql(
    `update spillway.terms set term = term + 1, expires_at = now()
      where demand = (select id from spillway.demands where name = $1) returning term`,
    demand,
  );
  await eventually(async () => (await reportOf(demand)).replication.term > Number(term));
}

async function reportOf(demand: Name): Promise<Json> {
  return nodes.call(await nodes.primaryOf(demand), `GET /v1/demands/${demand}`);
}

function expectSoon(read: () => Promise<Json>, expected: Json): Promise<unknown> {
  return eventually(async () => expect(await read()).toMatchObject(expected) ?? true, {
    intervalMs: 100,
  });
}

const ticketsOf = (items: Json[]): string[] => items.map(({ ticket }) => ticket);

skipUnless(hasPostgres(), needsPostgres)("jobs in PostgreSQL", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    const uri = server.uriOf(await server.createHostileDatabase("shop"));
    const all = { ...demands, local: { queue: { durability: undefined } } };
    const plan = { demands: all, concurrency: 8, nodes: { a: uri, b: uri, worker: undefined } };
    nodes = await PostgresNodes.start(plan);
    for (const name of Object.keys(demands)) await nodes.primaryOf(name);
  });

  afterAll(async () => {
    await nodes.remove();
    await server.remove();
  });

  test("a batch refuses the page that its counts cannot hold", async () => {
    const [{ page }, id] = [producer("huge"), "1.parent.0.huge"];
    await page(id, 0, [{}], "a");
    await sql("update spillway.batches set added = $1 where id = $2", batchLimits.size - 1, id);
    expect(await page(id, 1, [{}], "b")).toMatchObject({ added: batchLimits.size });
    expect(await page(id, 2, [{}])).toMatchObject({ code: "PAYLOAD_TOO_LARGE" });
  });

  test("both sorts of add carry a kind and a limit of attempts", async () => {
    const [{ stream }, { next, settle }] = [producer("kinds"), worker("kinds")];
    await add("kinds", 1, "kind => 'resize', max_attempts => 1");
    stream.send({ case: "add", value: { number: 1n, request, kind: "crop", maxAttempts: 1 } });
    const items = [await next(), await next()];
    expect(items).toMatchObject(["resize", "crop"].map((kind) => ({ kind, isLastAttempt: true })));
    settle(items[0], completion);
    settle(items[1], rejection);
    const kinds = [
      { name: "resize", counts: { done: 1 }, doneItems: 1 },
      { name: "crop", counts: { dead: 1 }, failedAttempts: 1 },
    ];
    await expectSoon(() => reportOf("kinds"), { kinds });
  });

  test("the report counts the rows of the first 100 kinds, and the rest as other", async () => {
    await add("many", 206, "kind => 'k' || n % 103, run_at => now() + interval '1 hour'");
    const delayed = [...Array.from({ length: 100 }, () => 2), 6];
    const kinds = delayed.map((it) => ({ counts: { delayed: it } }));
    await expectSoon(() => reportOf("many"), { kinds });
    expect((await reportOf("many")).kinds.at(-1).name).toBe("other");
  });

  test("each field of a filter selects rows, and a ticket needs its secret", async () => {
    const [{ list, bulk, call }, { next, settle }] = [producer("filters"), worker("filters")];
    const client = await server.poolOf("shop").connect();
    onTestFinished(() => client.release());
    await client.query("begin");
    const old: string = (await client.query("select spillway.add('filters', '{}')")).rows[0].add;
    await client.query(`update spillway.items set recorded_at = now() - interval '1 hour'
      where id = currval('spillway.ids'); commit`);
    const [retried] = await add("filters", 1, "kind => 'mail'");
    settle(await next(), { case: "sleep", value: { delayMs: 600_000 } });
    const error = { code: "BUSY", message: "later", retryable: true };
    settle(await next(), { case: "fail", value: { error, delayMs: 600_000 } });
    const [keyed] = await add("filters", 1, "kind => 'mail', fairness_key => 'shop'");
    await expectSoon(
      () => list({ state: "delayed" }),
      [{ request }, { failure: { code: "BUSY" } }],
    );
    const forged = `${old.slice(0, -4)}${old.at(-4) === "A" ? "B" : "A"}${old.slice(-3)}`;
    const cases: [Json, unknown[]][] = [
      [{ kind: "mail" }, [retried, keyed]],
      [{ kind: "" }, [old]],
      [{ fairnessKey: "" }, [old, retried]],
      [{ code: "BUSY" }, [retried]],
      [{ olderThanMs: 600_000 }, [old]],
      [{ tickets: [forged, keyed] }, [keyed]],
    ];
    for (const [filter, tickets] of cases) {
      expect(ticketsOf(await list(filter)), JSON.stringify(filter)).toEqual(tickets);
      expect(await bulk("count", filter), JSON.stringify(filter)).toBe(tickets.length);
    }
    expect(await bulk("cancel", { tickets: [forged] })).toBe(0);
    expect(await bulk("redrive", { state: "delayed" })).toBe(1);
    expect(await call("lookup", old)).toMatchObject({ state: "delayed" });
    expect(ticketsOf([await next(), await next()])).toContain(retried);
    expect(await bulk("cancel", { code: "BUSY" })).toBe(1);
  });

  test("slices cover the rows that existed at the first, however far apart they are", async () => {
    const { call, bulk, list } = producer("backlog");
    await add("backlog", 1_100, "fairness_key => 'wrong'");
    await sql(`insert into spillway.items
        (id, demand, secret, state, priority, fairness_key, ready_at, recorded_at, state_at,
          request)
      select nextval('spillway.ids'), id, int8send(n), 'delayed', 4, '', now(), now(),
        now() + interval '1 hour', '{}'
      from spillway.demands, generate_series(1, 101000::bigint) n where name = 'backlog'`);
    const far = await add("backlog", 2, "fairness_key => 'wrong', kind => 'rare'");
    const filter = { fairnessKey: "wrong" };
    expect(ticketsOf(await list({ kind: "rare" }))).toEqual(far);
    expect(await bulk("count", {})).toBe(102_102);
    const first = await call("bulk", { action: "cancel", filter, limit: 50 });
    expect(first.counts.ready).toBe(50);
    const late = await add("backlog", 1, "fairness_key => 'wrong'");
    let [cancelled, { next: cursor }] = [50, first];
    while (cursor !== undefined) {
      const { counts, next } = await call("bulk", { action: "cancel", filter, cursor });
      [cancelled, cursor] = [cancelled + counts.ready, next];
    }
    expect(cancelled).toBe(1_102);
    expect(ticketsOf(await list({ ...filter, state: "ready" }))).toEqual(late);
  });

  test("a checkpoint outlives a sleep, a failover and a redrive, but not a restart", async () => {
    const [{ bulk, call }, { stream, next, settle }] = [producer("steps"), worker("steps")];
    const [ticket] = await add("steps");
    const [first, checkpoint] = [await next(), Buffer.from("step 1")];
    await stream
      .send({ case: "save", value: { delivery: first.delivery, checkpoint } })
      .nth("saved");
    const [earlier] = await add("steps");
    settle(first, { case: "sleep", value: { delayMs: 1_500 } });
    await expectSoon(() => call("lookup", ticket), { state: "ready" });
    // It has waited only since the end of its sleep, also for the next primary.
    await failOver("steps");
    const [other, woken] = [await next(), await next()];
    expect([other.ticket, woken]).toMatchObject([earlier, { ticket, checkpoint, attempt: 1 }]);
    const redrive = async (item: Json, restart: boolean) => {
      settle(item, rejection);
      await eventually(async () => (await bulk("redrive", { state: "dead" }, { restart })) > 0);
      return next();
    };
    const again = await redrive(woken, false);
    expect(again).toMatchObject({ checkpoint, generation: 0 });
    const restarted = await redrive(again, true);
    expect([restarted.checkpoint, restarted.generation]).toEqual([undefined, 1]);
    const deliveries = [first, woken, again, restarted];
    expect(deliveries.map(({ run }) => run)).toEqual([undefined, undefined, 2, 3]);
    const { createdEpochMs } = await call("lookup", ticket);
    expect(deliveries).toMatchObject(Array(4).fill({ createdEpochMs }));
  });

  test("a batch that the default of `run` refuses works here, and a lookup has it", async () => {
    const family = clientAt("a", () => new Demand("family"));
    const local = clientAt("a", () => new Demand("local"));
    const parent = (name: string, job: WorkContext) =>
      job.batch("all", name === "local" ? local : family, [1, 2], { kind: "child" });
    for (const name of ["family", "local"]) {
      clientAt("worker", () => new Capability(name, { parent, child: () => null }));
    }
    const refusal = { code: "INVALID_ARGUMENT", message: expect.stringContaining("Postgres") };
    await expect(local.addAndWait("local", { kind: "parent" })).rejects.toMatchObject(refusal);
    expect(await local.addAndWait("family", { kind: "parent" })).toMatchObject({ done: 2 });
    const { id } = await family.add("family", { kind: "parent" });
    await family.result(id);
    await failOver("family");
    const batches = [{ name: "all", demand: "family", id: `1.${id}.0.all` }];
    expect((await family.lookup(id))?.batches).toEqual(batches);
    expect((await nodes.call("b", `GET /v1/items/${id}`)).batches).toEqual(batches);
  });

  test("a pause outlives a failover", async () => {
    const { call } = producer("paused");
    expect(await call("setPaused", true)).toBe(true);
    await failOver("paused");
    expect(await reportOf("paused")).toMatchObject({ paused: true, pauses: [{ by: "call" }] });
    expect(await call("setPaused", false)).toBe(true);
    await failOver("paused");
    expect(await reportOf("paused")).toMatchObject({ paused: false });
  });

  test("a page is added once, whole or not at all, also by senders that race", async () => {
    const [a, b, id] = [producer("pages"), producer("pages", "b"), "1.parent.0.send"];
    expect(await a.call("batch", { id })).toMatchObject({ isKnown: false, open: 0 });
    expect(await a.page(id, 0, [{}, { priority: 10 }])).toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(await a.page(id, 1, [{}])).toMatchObject({ isKnown: false });
    expect(await a.page(id, 0, [{}], "\0")).toMatchObject({ pages: 1, cursor: "\0", open: 1 });
    // Both senders insert their rows, and then wait for the record.
    const client = await server.poolOf("shop").connect();
    onTestFinished(() => client.release());
    await client.query("begin; select from spillway.batches for no key update");
    const raced = Promise.all([a, b].map((it) => it.page(id, 1, [{}, {}], "")));
    const waiting = "select from pg_stat_activity where wait_event_type = 'Lock'";
    await eventually(async () => (await sql(waiting)).length === 2);
    await client.query("commit");
    const record = { pages: 2, cursor: "", added: 3, open: 3, isSealed: false };
    expect(await raced).toMatchObject([record, record]);
    expect(await a.page(id, 1, [{ priority: 10 }])).toMatchObject(record);
    expect(await a.page(id, 2, [])).toMatchObject({ pages: 3, isSealed: true });
    expect(await a.page(id, 3, [{}])).toMatchObject({ pages: 3, added: 3 });
    expect(await a.bulk("count", { batch: id })).toBe(3);
  });

  test("a batch counts each child once, through a redrive, a discard and a failover", async () => {
    const [{ page, call, bulk }, { next, settle }] = [producer("ends"), worker("ends")];
    const id = "1.parent.0.send";
    const expectBatch = (counts: Json) => expectSoon(() => call("batch", { id }), counts);
    const later = [
      { kind: "later", delayMs: 600_000n },
      { priority: 0, deadlineMs: 1n },
    ];
    await page(id, 0, [{}, { kind: "again" }, { kind: "never" }, ...later]);
    const items = [await next(), await next(), await next()];
    expect(items[0]).toMatchObject({ batch: id });
    for (const [at, it] of items.entries()) settle(it, at === 0 ? completion : rejection);
    await expectBatch({ added: 5, open: 1, done: 1, dead: 2, expired: 1 });
    await failOver("ends");
    await bulk("redrive", { batch: id, kind: "again" });
    await bulk("discard", { batch: id });
    await bulk("cancel", { batch: id, kind: "later" });
    expect(await call("batch", { id })).toMatchObject({ open: 1, dead: 1, cancelled: 1 });
    settle(await next(), completion);
    await expectBatch({ open: 0, done: 2, dead: 1, cancelled: 1, expired: 1, wasCancelled: false });
    expect(await sql("select from spillway.records")).toEqual([]);
  });

  test("cancelling a batch seals it, even before its first page, but not after its end", async () => {
    const { page, call, bulk } = producer("sealed");
    const [open = "", early = "", ended = ""] = ["a", "b", "c"].map((it) => `1.parent.0.${it}`);
    await page(open, 0, [{}, {}], "2");
    await page(ended, 0, []);
    for (const batch of [open, early, ended]) await bulk("cancel", { batch });
    const sealed = { isSealed: true, wasCancelled: true, open: 0 };
    expect(await page(open, 1, [{}])).toMatchObject({ ...sealed, added: 2, cancelled: 2 });
    expect(await page(early, 0, [{}])).toMatchObject({ ...sealed, added: 0 });
    expect(await call("batch", { id: ended })).toMatchObject({ wasCancelled: false });
  });

  test("a page with the ordering key of an ancestor is refused", async () => {
    const { page, list } = producer("nested");
    const batch = `1.${(await add("nested", 1, "ordering_key => 'account'"))[0]}.0.send`;
    await page(batch, 0, [{}]);
    const id = `2.${(await list({ batch }))[0].ticket}.0.send`;
    const refusal = await page(id, 0, [{}, { orderingKey: "account" }]);
    expect(refusal).toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(await page(id, 0, [{ orderingKey: "other" }])).toMatchObject({ added: 1 });
  });

  test("an idle batch is reported while it has open rows, and else is deleted in time", async () => {
    const { page, call } = producer("idle");
    const ages = { open: "8 days", saved: "2 hours", unsaved: "2 hours", old: "8 days" };
    for (const [name, age] of Object.entries(ages)) {
      const id = `1.idle.0.${name}`;
      await page(id, 0, name === "open" ? [{}] : []);
      await call("batch", { id, isSaved: name === "saved" });
      await sql(
        "update spillway.batches set moved_at = now() - $2::interval where id = $1",
        id,
        age,
      );
    }
    const left = () => sql("select id from spillway.batches where id like '1.idle.%' order by id");
    await expectSoon(left, [{ id: "1.idle.0.open" }, { id: "1.idle.0.unsaved" }]);
    const stalledBatches = [{ id: "1.idle.0.open", open: 1 }];
    await expectSoon(() => reportOf("idle"), { stalledBatches });
  });
});
