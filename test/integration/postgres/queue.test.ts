/**
 * Queues in a real PostgreSQL, on two sidecars of `spillway run` and a worker's. Each test has a
 * Demand of its own. test/scenarios covers all that needs only one pod and one connection.
 */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { imagesProto } from "../../support/example-folder.ts";
import { demandManifest, type Json } from "../../support/manifests.ts";
import { PostgresNodes } from "./postgres-nodes.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { socketCall } from "../../support/socket-client.ts";

const demands = {
  commits: {},
  late: {},
  typed: { contract: demandManifest().spec.contract },
  fair: {},
  ordered: {},
  overdue: {},
  dead: {},
  picked: {},
  large: {},
  paused: { paused: true },
  locked: {},
  changed: { contract: { ...demandManifest().spec.contract, response: "images.v1.Unused" } },
  swept: { retention: { maxAge: "1s" } },
  nightly: { schedules: [{ name: "often", kind: "tidy", cron: "* * * * *" }] },
  failover: { lease: { duration: "2m" } },
};
type Name = keyof typeof demands;

let server: PostgresServer;
let nodes: PostgresNodes;

async function sql(text: string, ...values: unknown[]): Promise<Json[]> {
  return (await server.poolOf("shop").query(text, values)).rows;
}

/** Adds `{ n }` for each n from 1 to `count`. @param more further arguments, which may use `n`. */
async function add(demand: Name, count = 1, more = ""): Promise<string[]> {
  const call = `spillway.add($1, jsonb_build_object('n', n) ${more && `, ${more}`})`;
  const rows = await sql(`select ${call} as id from generate_series(1, $2) n`, demand, count);
  return rows.map(({ id }) => id);
}

async function pull(demand: Name, max = 1, wait = "30s"): Promise<Json[]> {
  return (await nodes.call("worker", `POST /v1/capabilities/${demand}/pull`, { max, wait })).jobs;
}

function settle({ lease }: Json, verb = "complete", body: Json = {}): Promise<Json> {
  return nodes.call("worker", `POST /v1/leases/${lease}/${verb}`, body);
}

/** Settles this many jobs, one after the other. @returns their ids. */
async function work(demand: Name, count: number, verb?: string, body?: Json): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) {
    const [job] = await pull(demand);
    expect(await settle(job, verb, body)).toHaveProperty("state");
    ids.push(job.id);
  }
  return ids;
}

async function forwarderOf(demand: Name): Promise<string> {
  return (await nodes.primaryOf(demand)) === "a" ? "b" : "a";
}

/** Calls the pod that is not the primary. */
async function ask(demand: Name, route: string, body?: Json): Promise<Json> {
  return nodes.call(await forwarderOf(demand), route.replace("~", `/v1/demands/${demand}`), body);
}

function expectCounts(demand: Name, counts: Json): Promise<unknown> {
  const check = async () => expect(await ask(demand, "GET ~")).toMatchObject({ counts }) ?? true;
  return eventually(check, { intervalMs: 200 });
}

skipUnless(hasPostgres(), needsPostgres)("a queue in PostgreSQL", () => {
  beforeAll(async () => {
    server = await PostgresServer.start();
    const uri = server.uriOf(await server.createHostileDatabase("shop"));
    const plan = { demands, concurrency: 8, files: { "images.proto": imagesProto } };
    nodes = await PostgresNodes.start({ ...plan, nodes: { a: uri, b: uri, worker: undefined } });
    for (const name of Object.keys(demands)) await nodes.primaryOf(name);
  });

  afterAll(async () => {
    await nodes.remove();
    await server.remove();
  });

  test("an add runs if its transaction commits, and is unknown if it rolls back", async () => {
    const client = await server.poolOf("shop").connect();
    const addAnd = async (end: string): Promise<string> => {
      await client.query("begin");
      const { rows } = await client.query(`select spillway.add('commits', '{"to": "${end}"}')`);
      await client.query(end);
      return rows[0].add;
    };
    const undone = await addAnd("rollback");
    const kept = await addAnd("commit");
    client.release();
    const outcome = ask("commits", `GET /v1/jobs/${kept}?wait=30s`);
    const jobs = await pull("commits", 8);
    expect(jobs).toMatchObject([{ id: kept, request: { to: "commit" } }]);
    await settle(jobs[0], "complete", { sent: true });
    expect(await outcome).toMatchObject({ state: "done", outcome: { result: { sent: true } } });
    expect(await ask("commits", `GET /v1/jobs/${undone}`)).toMatchObject({
      code: "UNKNOWN_JOB",
    });
  });

  test("a row that commits after later ones have run is still found", async () => {
    const client = await server.poolOf("shop").connect();
    await client.query("begin");
    const { rows } = await client.query("select spillway.add('late', '{}')");
    expect(await add("late", 3)).toEqual(await work("late", 3));
    await client.query("commit");
    client.release();
    expect(await work("late", 1)).toEqual([rows[0].add]);
  });

  test("a row that breaks the contract is dead, and stops no other", async () => {
    const requests = ['{"width": "secret"}', '{"width": 7}'];
    const [wrong, right] = await sql(
      "select spillway.add('typed', it) as id from unnest($1::jsonb[]) it",
      requests,
    );
    expect(await pull("typed", 8)).toMatchObject([{ id: right.id, request: { width: 7 } }]);
    const { state, outcome, request } = await ask("typed", `GET /v1/jobs/${wrong.id}`);
    expect(request).not.toEqual({});
    expect([state, outcome.system.code]).toEqual(["dead", "INVALID_PAYLOAD"]);
    expect(outcome.system.message).toContain("width");
    expect(JSON.stringify(outcome) + nodes.log).not.toContain("secret");
  });

  test("a wrong row that replaces the request of a job makes that dead", async () => {
    const [right] = await sql(
      `select spillway.add('typed', request, unique_key => 'key', delay => '1 hour') as id
        from unnest(array['{"width": 7}', '{"width": "wide"}']::jsonb[]) request`,
    );
    const { outcome } = await ask("typed", `GET /v1/jobs/${right.id}`);
    expect(outcome.system.code).toBe("INVALID_PAYLOAD");
  });

  test("an urgent job and a small tenant pass a backlog that exceeds the window", async () => {
    await add("fair", 15_000, "tenant => 'large'");
    await work("fair", 1);
    const [small] = await add("fair", 1, "tenant => 'small'");
    const [urgent] = await add("fair", 1, "tenant => 'large', priority => 9");
    const awaited = new Set([small, urgent]);
    let done = 1;
    for (; awaited.size > 0 && done < 400; done += 1) awaited.delete((await work("fair", 1))[0]);
    expect([...awaited]).toEqual([]);
    await expectCounts("fair", { done });
  });

  test("the jobs of an ordering key run one at a time, in the order of their commits", async () => {
    const ids = await add("ordered", 20, "ordering_key => 'account', priority => n % 10");
    const [first, ...others] = await pull("ordered", 8);
    expect(others).toEqual([]);
    const { reasons } = await ask("ordered", `GET /v1/jobs/${ids[1]}/explain`);
    expect(JSON.stringify(reasons)).toContain(ids[0]);
    await ask("ordered", `DELETE /v1/jobs/${ids[1]}`);
    await settle(first);
    expect([first.id, ...(await work("ordered", 18))]).toEqual(ids.toSpliced(1, 1));
  });

  test("a row outside the window expires at its deadline, and a delayed one becomes due", async () => {
    await add("overdue", 2_500, "deadline_at => clock_timestamp() + interval '2 s'");
    await expectCounts("overdue", { ready: 0, expired: 2_500 });
    const due = await add("overdue", 1, "run_at => now() + interval '1.5 s'");
    expect(await ask("overdue", `GET /v1/jobs/${due[0]}`)).toMatchObject({ state: "delayed" });
    expect(await work("overdue", 1)).toEqual(due);
  });

  test("dead rows are listed in pages, redriven by code, and discarded", async () => {
    const ids = await add("dead", 5);
    await work("dead", 3, "reject", { error: { code: "BOUNCED", message: "no such user" } });
    await work("dead", 2, "reject", { error: { code: "SPAM", message: "refused" } });
    const page = await ask("dead", "GET ~/jobs?state=dead&limit=3");
    const rest = await ask("dead", `GET ~/jobs?state=dead&cursor=${page.next}`);
    expect([...page.jobs, ...rest.jobs].map((it) => it.id)).toEqual(ids);
    const redriven = await ask("dead", "POST ~/redrive", { code: "BOUNCED", limit: 2 });
    expect(redriven).toMatchObject({ changed: 2 });
    expect(await ask("dead", `POST /v1/jobs/${ids[2]}/redrive`, {})).toHaveProperty("state");
    expect(await work("dead", 3)).toEqual(ids.slice(0, 3));
    expect(await ask("dead", "POST ~/discard", { code: "SPAM" })).toMatchObject({ changed: 2 });
    await expectCounts("dead", { dead: 0, done: 3 });
  });

  test("jobs that are larger than a load all run", async () => {
    const rows = await sql(
      "select spillway.add('large', to_jsonb(repeat('x', 9000000))) as id from generate_series(1, 3)",
    );
    expect(await work("large", 3)).toEqual(rows.map(({ id }) => id));
  });

  test("a paused Demand takes adds and starts none, and the console lists its rows", async () => {
    const ids = await add("paused", 3, "tenant => 'k' || n % 2");
    await expectCounts("paused", { ready: 3 });
    expect(await pull("paused", 1, "500ms")).toEqual([]);
    const primary = await nodes.primaryOf("paused");
    const { token } = await nodes.call(primary, "POST /v1/ops-tokens");
    const list = async (query: string): Promise<Json> => {
      const path = `/v1/queues/jobs?demand=paused&${query}`;
      const call = { path, headers: { authorization: `Bearer ${token}` } };
      return JSON.parse((await socketCall(join(nodes.folder, primary, "ops.sock"), call)).text);
    };
    const page = await list("limit=2");
    const rest = await list(`limit=2&cursor=${page.next.cursor}`);
    expect([...page.jobs, ...rest.jobs].map((it) => it.id)).toEqual(ids.toReversed());
    expect((await list("key=k0")).jobs).toMatchObject([{ id: ids[1] }]);
  });

  test("a change by ids touches the rows that a person has picked, and no others", async () => {
    const [kept, redriven, discarded] = await add("picked", 3);
    await work("picked", 3, "reject", { error: { code: "SPAM", message: "refused" } });
    const [planned] = await add("picked", 1, "run_at => now() + interval '1 hour'");
    for (const [action, id] of Object.entries({ redrive: redriven, discard: discarded })) {
      const changes = await ask("picked", `POST ~/${action}`, { ids: [id, planned], limit: 2 });
      expect(changes).toMatchObject({ changed: 1 });
    }
    await ask("picked", "POST ~/cancel", { ids: [planned], limit: 1 });
    expect((await ask("picked", "GET ~/jobs")).jobs).toMatchObject([
      { id: kept, state: "dead" },
      { id: redriven, state: "ready" },
      { id: planned, state: "cancelled" },
    ]);
  });

  test("an open transaction that has the key of an add refuses only that add", async () => {
    const client = await server.poolOf("shop").connect();
    await client.query("begin");
    const { rows } = await client.query(
      "select spillway.add('locked', '1', idempotency_key => 'k')",
    );
    const jobs = [{ request: 1, options: { idempotencyKey: "k" } }, { request: 2 }];
    const addBoth = async () => (await ask("locked", "POST ~/jobs/bulk", { jobs })).jobs;
    expect(await addBoth()).toMatchObject([
      { problem: { code: "QUEUE_AWAY" } },
      { state: "ready" },
    ]);
    await client.query("commit");
    client.release();
    expect(await addBoth()).toMatchObject([{ id: rows[0].add }, { state: "ready" }]);
  });

  test("a running row that no longer fits its contract is not granted again", async () => {
    await sql(`select spillway.add('changed', '{"width": 7}')`);
    const [running] = await pull("changed");
    // This stands for a new contract, and then the term ends.
    await sql(`update spillway.jobs set request = '{"renamed": 7}' where request = '{"width": 7}'`);
    await sql(`update spillway.terms set term = term + 1, expires_at = now()
      where demand = (select id from spillway.demands where name = 'changed')`);
    expect(await settle(running, "release")).toHaveProperty("state");
    const { outcome } = await ask("changed", `GET /v1/jobs/${running.id}?wait=30s`);
    expect(outcome).toMatchObject({ system: { code: "INVALID_PAYLOAD" } });
  });

  test("an outcome is deleted after its retention, and its idempotency key stays", async () => {
    const addKeyed = () => add("swept", 1, "idempotency_key => 'once'");
    const ids = [...(await add("swept")), ...(await addKeyed())];
    await work("swept", 2);
    for (const id of ids) {
      const isGone = async () => (await ask("swept", `GET /v1/jobs/${id}`)).code;
      expect(await eventually(isGone, { intervalMs: 200 })).toBe("UNKNOWN_JOB");
    }
    expect(await addKeyed()).toEqual(ids.slice(1));
  });

  test.each(["SIGTERM", "SIGKILL"] as const)(
    "after %s of the primary, its running job goes on and the next ones follow",
    async (signal) => {
      const ids = await add("failover", 2, "ordering_key => 'account'");
      const [running] = await pull("failover");
      const primary = await nodes.primaryOf("failover");
      const other = await forwarderOf("failover");
      const outcome = nodes.call(other, `GET /v1/jobs/${ids[1]}?wait=60s`);
      const stopped = nodes.stop(primary, signal);
      const headers = { "spillway-ordering-key": "account" };
      const added = await nodes.call(other, "POST /v1/demands/failover/jobs", {}, headers);
      await stopped;
      expect(await settle(running)).toMatchObject({ state: "done" });
      expect(await work("failover", 2)).toEqual([ids[1], added.id]);
      expect(await outcome).toMatchObject({ state: "done" });
      await nodes.run(primary);
    },
  );

  test("a schedule has added one row for each of its times, across those failovers", async () => {
    const [{ id, scheduledAt }] = await pull("nightly", 1, "60s");
    const rows = await sql(
      `select kind from spillway.jobs i join spillway.demands d on d.id = i.demand
        where d.name = 'nightly' and run_at = '${scheduledAt}'`,
    );
    expect(rows).toEqual([{ kind: "tidy" }]);
    expect(await ask("nightly", `GET /v1/jobs/${id}`)).toMatchObject({ state: "running" });
  });
});
