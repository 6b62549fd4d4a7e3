/** The SQL that deletes late rows of erased tenants, the children of batches, and keys. */
import { expect } from "vitest";
import type { JobOptions } from "../../clients/typescript/index.ts";
import { addsForm, plainAddsForm, plainAddsOf } from "../../sidecar/work/postgres/add-statement.ts";
import type { AddOptions } from "../../sidecar/work/core/add-options.ts";
import { BareDemand } from "./rig/bare-demand.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const sweeps = new Subject("sweeps", ["sql", "clock", "restart"]);

const tenant = "gone";
const request = Buffer.from("{}");

/**
 * Adds as a transaction that is still open. There is one session, so its row waits in no Demand.
 * @returns its commit.
 */
async function beginAdd(queue: Queue, more: string): Promise<() => Promise<unknown>> {
  await queue.sql(`do $$ begin
    perform spillway.add('${queue.name}', '{"name": "late"}', tenant => '${tenant}', ${more});
    update spillway.jobs set demand = -2 - demand where row_id = currval('spillway.row_ids');
  end $$`);
  return () => queue.sql("update spillway.jobs set demand = -2 - demand where demand < -1");
}

async function countOf(queue: Queue, table: string, where = "true"): Promise<number> {
  const text = `select count(*) from spillway.${table}
    where demand = (select id from spillway.demands where name = $1) and ${where}`;
  return (await queue.sql(text, queue.name))[0].count;
}

const lateRowsOf = (queue: Queue) => countOf(queue, "jobs", "position('late' in request) > 0");

for (const more of ["priority => 4", "unique_key => 'u'", "delay => '30 days'"]) {
  sweeps.scenario(
    `an add that commits after the erasure is deleted unrun: ${more}`,
    async (queue) => {
      await queue.counts();
      const commit = await beginAdd(queue, more);
      await queue.tenant(tenant).erase();
      await commit();
      // No primary runs until the tombstone is over.
      await queue.restart(25 * hourMs);
      await queue.addEnded({ name: "new" }, { tenant });
      await queue.until(async () => (await countOf(queue, "tombstones")) === 0);
      expect([await lateRowsOf(queue), queue.started]).toEqual([0, ["new"]]);
    },
  );
}

for (const [more, options] of [
  ["ordering_key => 'k', delay => '1 day'", { orderingKey: "k" }],
  ["unique_key => 'k'", { uniqueKey: "k" }],
  ["idempotency_key => 'k', delay => '1 day'", { idempotencyKey: "k" }],
] satisfies [string, JobOptions][]) {
  sweeps.scenario(`a late add does not affect a resumed tenant: ${more}`, async (queue) => {
    await queue.counts();
    const commit = await beginAdd(queue, more);
    await queue.tenant(tenant).erase();
    await queue.tenant(tenant).resume();
    await commit();
    await queue.addEnded({ name: "new" }, { tenant, ...options });
    await queue.restart(60_000);
    await queue.until(async () => (await lateRowsOf(queue)) === 0);
    expect(queue.started).toEqual(["new"]);
  });
}

sweeps.scenario(
  "a sweep visits few tenants, and the next one goes on from there",
  async (queue) => {
    await queue.counts();
    for (const it of "abcde") await queue.addEnded({ name: it }, { tenant: it });
    const commit = await beginAdd(queue, "delay => '30 days'");
    await queue.tenant(tenant).erase();
    const id = `(select id from spillway.demands where name = '${queue.name}')`;
    await commit();
    await queue.sql(`update spillway.tombstones set checks_at = 'epoch' where demand = ${id}`);
    const seen: number[][] = [];
    for (let call = 0; call < 4; call++) {
      const [{ most }] = await queue.sql(`select spillway.sweep_tombstones(${id}, 2) as most`);
      seen.push([most, await lateRowsOf(queue)]);
    }
    expect(seen.join(" ")).toBe("2,1 2,1 1,0 0,0");
  },
);

function rule(title: string, body: (bare: BareDemand, queue: Queue) => Promise<void>): void {
  sweeps.scenario(title, async (queue) => body(await BareDemand.register(queue), queue));
}

/** Adds as a sidecar. @returns the rows of the result. */
function addAll(bare: BareDemand, queue: Queue, ...given: (AddOptions & { receipt?: string })[]) {
  const adds = given.map(({ receipt, ...options }) => ({
    request,
    contractTag: 0,
    receipt,
    options,
  }));
  const { text, values = [] } = addsForm.queryOf([{ id: bare.id, adds, isCareful: false }], 0);
  return queue.sql(text, ...values);
}

rule("a tombstone refuses a sidecar's add, but answers its repeat", async (bare, queue) => {
  const [first] = await addAll(bare, queue, { tenant, receipt: "1" });
  await bare.call("set_tombstone", tenant, hourMs);
  const again = [{ tenant, receipt: "2" }, { tenant, receipt: "1" }, { tenant: "other" }];
  expect(await addAll(bare, queue, ...again)).toMatchObject([
    { row_id: null, state: "erased" },
    first,
    { state: "ready" },
  ]);
  const adds = Array.from({ length: 16 }, () => ({ request, contractTag: 0, options: { tenant } }));
  const plain = plainAddsOf(bare.id, adds) ?? expect.fail("they are not plain");
  const { text, values = [] } = plainAddsForm.queryOf([plain], 0);
  expect(await queue.sql(text, ...values)).toEqual([{ value: null }]);
  await bare.add(`tenant => '${tenant}'`);
  expect(await bare.column("jobs", "tenant")).toEqual([tenant, "other"]);
});

rule("a tombstone stops the runs of a schedule", async (bare) => {
  const scheduleRowId = await bare.add(
    `tenant => '${tenant}', unique_key => 'u', cron => '* * * * *'`,
  );
  await bare.call("set_tombstone", tenant, hourMs);
  const adds = [{ scheduleRowId, options: { uniqueKey: "u", runAtEpochMs: 1 } }];
  await bare.write(await bare.claim(), [], [], { adds });
  expect(await bare.column("jobs", "row_id")).toEqual([scheduleRowId]);
});

rule("a resume keeps the jobs that an unfinished erasure has left", async (bare) => {
  await bare.add(`tenant => '${tenant}'`);
  const load = () => bare.rows("load", [4], [tenant], [0], [9], [], 1_000);
  await bare.call("set_tombstone", tenant, hourMs);
  expect(await load()).toEqual([]);
  expect(await bare.call("set_tombstone", tenant, null)).toBe(true);
  expect(await load()).toHaveLength(1);
});

rule("the key of a window lasts five minutes, whatever becomes of its job", async (bare, queue) => {
  const keyed = ["open", "done", "discarded"].map((idempotencyKey) => ({
    idempotencyKey,
    keyLifetime: "window",
  }));
  const add = async () => (await addAll(bare, queue, ...keyed)).map(({ row_id }) => row_id);
  const ids = await add();
  await bare.write(await bare.claim(), [ids[1]], ["done"], { deleted: [ids[2]] });
  await queue.restart(295_000);
  await bare.call("sweep", 0, 0, 0);
  expect(await add()).toEqual(ids);
  await queue.restart(5_000);
  expect(new Set([...ids, ...(await add())]).size).toBe(6);
});

rule("the key of an outcome ends with it", async (bare, queue) => {
  const add = async () =>
    (await addAll(bare, queue, { idempotencyKey: "k", keyLifetime: "outcome" }))[0].row_id;
  const id = await add();
  await bare.write(await bare.claim(), [id], ["done"]);
  await bare.call("sweep", hourMs, 0, 0);
  expect(await add()).toBe(id);
  await bare.call("sweep", 0, 0, hourMs);
  expect(await add()).not.toBe(id);
});

/** Adds a batch whose children have ended in these states. */
async function addEnded(bare: BareDemand, id: string, states: string[], parents: unknown[] = []) {
  const adds = JSON.stringify(states.map(() => ({ at: 0, start: 1, length: 2 })));
  await bare.call("call_batch", id, false, parents[0], 0, null, adds, request, parents[1]);
  const ids = await bare.column("jobs", "row_id");
  await bare.write(await bare.claim(), ids.slice(ids.length - states.length), states);
}

rule("children stay until an age after their record was saved", async (bare, queue) => {
  await addEnded(bare, "send", ["done", "dead", "cancelled"]);
  const sweep = () => bare.call("sweep", hourMs, hourMs, 0, null, null, 2);
  await queue.restart(30 * 24 * hourMs);
  expect([await sweep(), await sweep()], "the second meets no row").toEqual([1, 0]);
  expect(await bare.rows("start_rows", 9, 1_000), "they are no recent outcomes").toEqual([]);
  await bare.call("call_batch", "send", true, null, null, null, null, null);
  await queue.restart(hourMs - 1_000);
  await sweep();
  expect(await bare.column("jobs", "state")).toEqual(["done", "dead", "cancelled"]);
  expect(await bare.call("has_all_children", "send")).toBe(true);
  await queue.restart(2_000);
  await sweep();
  expect(await bare.column("jobs", "state")).toEqual(["cancelled"]);
  expect(await bare.call("has_all_children", "send")).toBe(false);
  await sweep();
  expect([await bare.column("jobs", "state"), await bare.column("batches", "id")]).toEqual([
    [],
    [],
  ]);
});

rule(
  "a record ends without a save only if its parent has ended or is gone",
  async (bare, queue) => {
    for (const state of ["cancelled", "dead", "delayed", "done"]) {
      await addEnded(bare, state, [], [await bare.add("", `state = '${state}', state_at = now()`)]);
    }
    const rowId = await bare.add();
    const [parentId] = (
      await bare.column("jobs", `spillway.job_id('${bare.name}', row_id, secret)`)
    ).slice(-1);
    await addEnded(bare, `1.${String(parentId)}.0.gone`, [], [null, rowId]);
    await addEnded(bare, "1.in-another-database.0.a", [], [null, rowId]);
    await queue.sql("delete from spillway.jobs where row_id = $1", rowId);
    for (let round = 0; round < 2; round++) {
      await queue.restart(2 * hourMs);
      await bare.call("sweep", hourMs, 9 * hourMs, 0);
    }
    expect(await bare.column("batches", "id")).toEqual([
      "1.in-another-database.0.a",
      "dead",
      "delayed",
    ]);
  },
);

sweeps.scenario(
  "a list of a batch without a record is refused, but for its dead jobs",
  async (queue) => {
    const batchId = "1.parent.0.send";
    expect(await refusalOf(queue.list({ batchId }))).toBe("OUTCOME_DROPPED");
    expect(await queue.ids({ batchId, state: "dead" })).toEqual([]);
  },
);

rule("the children of an erased tenant count as cancelled, late ones too", async (bare) => {
  const adds = (...tenants: string[]) =>
    JSON.stringify(tenants.map((it) => ({ at: 0, start: 1, length: 2, options: { tenant: it } })));
  await bare.call("call_batch", "send", false, null, 0, request, adds(tenant), request);
  await bare.call("set_tombstone", tenant, hourMs);
  await bare.call("finish_tombstone", tenant);
  const last = [1, null, adds(tenant, "other"), request];
  expect(await bare.call("call_batch", "send", false, null, ...last)).toMatchObject({
    added: 3,
    cancelled: 2,
    open: 1,
  });
  expect(await bare.column("jobs", "tenant")).toEqual(["other"]);
});

sweeps.scenario(
  "a window leaves keys and dead jobs to their rows",
  { spec: { retention: { maxAge: "1s" }, queue: { maxBytes: "64Ki" } } },
  async (queue) => {
    const dead = [];
    for (let n = 0; n < 8; n++)
      dead.push(await queue.addEnded({ reject, result: "x".repeat(17_000) }));
    const id = await queue.addEnded({}, { idempotencyKey: "k" });
    await queue.until(async () => (await queue.lookup(id)) === undefined);
    expect(await countOf(queue, "records")).toBe(0);
    await queue.restart(23 * hourMs);
    expect(await queue.ids({ state: "dead" })).toEqual(dead);
    expect(await queue.add({}, { idempotencyKey: "k" })).toBe(id);
  },
);
