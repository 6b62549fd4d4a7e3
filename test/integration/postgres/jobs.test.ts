/**
 * Kinds, filters, checkpoints and batches in a real PostgreSQL, through gRPC. Each test has a
 * Demand of its own. test/scenarios covers all that needs only one pod and one connection.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Capability, Demand, type WorkContext } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { eventually } from "../../support/eventually.ts";
import { GrpcCall, grpcClient, produce, work } from "../streams/grpc-client.ts";
import type { Json } from "../../support/manifests.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const demands = {
  kinds: {},
  many: {},
  backlog: {},
  steps: {},
  pages: {},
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

/** @param more further arguments, which may use the number `n` of the job, from 1. */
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
    page: (id: string, number: number, jobs: Json[], next?: string) =>
      call("batch", {
        id,
        page: { number, next, jobs: jobs.map((options) => ({ request, options })) },
      }),
    list: async (filter: Json) => (await call("list", { filter, limit: 100 })).jobs,
    /** @returns the number of jobs in all slices. */
    bulk: async (action: string, filter: Json, more: Json = {}): Promise<number> => {
      let total = 0;
      let cursor = undefined;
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
    next: () => stream.send({ case: "credit", value: 1 }).nth("job", taken++),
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

const idsOf = (jobs: Json[]): string[] => jobs.map(({ id }) => id);

skipUnless(hasPostgres(), needsPostgres)("jobs in PostgreSQL", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    const uri = server.uriOf(await server.createHostileDatabase("shop"));
    const all = { ...demands, local: { store: "Memory" } };
    const plan = { demands: all, concurrency: 8, nodes: { a: uri, b: uri, worker: undefined } };
    nodes = await PostgresNodes.start(plan);
    for (const name of Object.keys(demands)) await nodes.primaryOf(name);
  });

  afterAll(async () => {
    await nodes.remove();
    await server.remove();
  });

  test("both sorts of add carry a kind and a limit of attempts", async () => {
    const { stream } = producer("kinds");
    const { next, settle } = worker("kinds");
    await add("kinds", 1, "kind => 'resize', max_attempts => 1");
    stream.send({
      case: "add",
      value: { number: 1n, request, options: { kind: "crop", maxAttempts: 1 } },
    });
    const jobs = [await next(), await next()];
    expect(jobs).toMatchObject(["resize", "crop"].map((kind) => ({ kind, isLastAttempt: true })));
    settle(jobs[0], completion);
    settle(jobs[1], rejection);
    const kinds = [
      { name: "resize", counts: { done: 1 }, doneJobs: 1 },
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

  test("slices cover the rows that existed at the first, however far apart they are", async () => {
    const { call, bulk, list } = producer("backlog");
    await add("backlog", 1_100, "tenant => 'wrong'");
    await sql(`insert into spillway.jobs
        (row_id, demand, secret, state, priority, tenant, ready_at, recorded_at, state_at,
          request)
      select nextval('spillway.row_ids'), id, int8send(n), 'delayed', 4, '', now(), now(),
        now() + interval '1 hour', '{}'
      from spillway.demands, generate_series(1, 101000::bigint) n where name = 'backlog'`);
    const far = await add("backlog", 2, "tenant => 'wrong', kind => 'rare'");
    const filter = { tenant: "wrong" };
    expect(idsOf(await list({ kind: "rare" }))).toEqual(far);
    expect(await bulk("count", {})).toBe(102_102);
    const first = await call("bulk", { action: "cancel", filter, limit: 50 });
    expect(first.counts.ready).toBe(50);
    const late = await add("backlog", 1, "tenant => 'wrong'");
    let cancelled = 50;
    let { next: cursor } = first;
    while (cursor !== undefined) {
      const { counts, next } = await call("bulk", { action: "cancel", filter, cursor });
      cancelled = cancelled + counts.ready;
      cursor = next;
    }
    expect(cancelled).toBe(1_102);
    expect(idsOf(await list({ ...filter, state: "ready" }))).toEqual(late);
  });

  test("a checkpoint outlives a sleep, a failover and a redrive, but not a restart", async () => {
    const { bulk, call } = producer("steps");
    const { stream, next, settle } = worker("steps");
    const [id] = await add("steps");
    const first = await next();
    const checkpoint = Buffer.from("step 1");
    await stream
      .send({ case: "save", value: { delivery: first.delivery, checkpoint } })
      .nth("saved");
    const [earlier] = await add("steps");
    settle(first, { case: "sleep", value: { delayMs: 1_500 } });
    await expectSoon(() => call("lookup", id), { state: "ready" });
    // It has waited only since the end of its sleep, also for the next primary.
    await failOver("steps");
    const other = await next();
    const woken = await next();
    expect([other.id, woken]).toMatchObject([earlier, { id, checkpoint, attempt: 1 }]);
    const redrive = async (job: Json, restart: boolean) => {
      settle(job, rejection);
      await eventually(async () => (await bulk("redrive", { state: "dead" }, { restart })) > 0);
      return next();
    };
    const again = await redrive(woken, false);
    expect(again).toMatchObject({ checkpoint, generation: 0 });
    const restarted = await redrive(again, true);
    expect([restarted.checkpoint, restarted.generation]).toEqual([undefined, 1]);
    const deliveries = [first, woken, again, restarted];
    expect(deliveries.map(({ run }) => run)).toEqual([undefined, undefined, 2, 3]);
    const { createdEpochMs } = await call("lookup", id);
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
    expect((await nodes.call("b", `GET /v1/jobs/${id}`)).batches).toEqual(batches);
  });

  test("a page is added once, whole or not at all, also by senders that race", async () => {
    const a = producer("pages");
    const b = producer("pages", "b");
    const id = "1.parent.0.send";
    expect(await a.call("batch", { id })).toMatchObject({ isKnown: false, open: 0 });
    expect(await a.page(id, 0, [{}, { priority: 11 }])).toMatchObject({ code: "INVALID_ARGUMENT" });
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
    expect(await a.page(id, 1, [{ priority: 11 }])).toMatchObject(record);
    expect(await a.page(id, 2, [])).toMatchObject({ pages: 3, isSealed: true });
    expect(await a.page(id, 3, [{}])).toMatchObject({ pages: 3, added: 3 });
    expect(await a.bulk("count", { batch: id })).toBe(3);
  });

  test("an idle batch is reported while it has open rows, and a saved one is deleted in time", async () => {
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
    await expectSoon(
      left,
      ["old", "open", "unsaved"].map((it) => ({ id: `1.idle.0.${it}` })),
    );
    const stalledBatches = [{ id: "1.idle.0.open", open: 1 }];
    await expectSoon(() => reportOf("idle"), { stalledBatches });
  });
});
