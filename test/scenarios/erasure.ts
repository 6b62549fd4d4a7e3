/** After `erase`, a queue has nothing of a tenant, and all of the others. */
import { expect } from "vitest";
import type { Queue } from "./rig/queue.ts";
import { hourMs, refusalOf, reject, Subject } from "./rig/scenario.ts";

export const erasure = new Subject("erasure");

const tenant = "erased-customer";
const secret = "erased-data";

async function expectNothingLeft(queue: Queue, ids: readonly string[]): Promise<void> {
  expect(await queue.counts({ tenant })).toEqual({});
  for (const id of ids) expect(await queue.lookup(id)).toBeUndefined();
  const seen = [await queue.list(), await queue.tenants(), await queue.tenants({ managed: true })];
  expect(JSON.stringify(seen)).not.toContain("erased");
  if (!queue.has("sql")) return;
  for (const table of ["jobs", "records"]) {
    const text = `select t::text as text from spillway.${table} t
      where demand = (select id from spillway.demands where name = $1)`;
    const rows = (await queue.sql(text, queue.name)).map((it) => it.text).join();
    expect(rows).not.toMatch(new RegExp(`erased|${Buffer.from("erased").toString("hex")}`));
  }
}

/** @returns the ids of a done, a dead, a cancelled, a delayed and a ready job. */
async function addEach(queue: Queue, name: string, result: string): Promise<string[]> {
  const add = (key: string, delayMs = 0) =>
    queue.add({ result }, { tenant: name, idempotencyKey: key, orderingKey: key, delayMs });
  const done = await add("done");
  await queue.result(done);
  const dead = await queue.addEnded({ reject: { ...reject, message: result } }, { tenant: name });
  await queue.tenant(name).pause({ reason: result });
  await queue.tenant(name).configure({ weight: 2 });
  const cancelled = await add("cancelled");
  await queue.cancel(cancelled);
  return [done, dead, cancelled, await add("delayed", hourMs), await add("ready")];
}

erasure.scenario(
  "it deletes jobs in every state, keys and settings, and can be repeated",
  async (queue) => {
    const ids = await addEach(queue, tenant, secret);
    const others = await addEach(queue, "other", "kept");
    expect(await queue.tenant(tenant).erase()).toEqual({ changed: 5 });
    await expectNothingLeft(queue, ids);
    expect(await queue.tenant(tenant).erase()).toEqual({ changed: 0 });
    expect(await queue.ids()).toEqual(others);
    expect(await queue.tenant("other").status()).toMatchObject({
      settings: { weight: 2 },
      pause: {},
    });
    await queue.tenant(tenant).resume();
    const again = await queue.addEnded({ result: "new" }, { tenant, idempotencyKey: "done" });
    expect(await queue.result(again)).toEqual({ result: "new" });
  },
);

erasure.scenario(
  "a worker is told of the cancellation, and so is a caller that waits",
  { needs: ["running jobs", "settling"] },
  async (queue) => {
    const running = await queue.add({ hang: true, result: secret }, { tenant });
    const waiting = await queue.add({ name: "waiting" }, { tenant });
    await queue.seen("started", running);
    const results = Promise.all([queue.result(running), queue.result(waiting)]);
    await queue.wait(200);
    await queue.tenant(tenant).erase();
    await queue.seen("cancelled", running);
    expect(await results).toEqual([{ system: "CANCELLED" }, { system: "CANCELLED" }]);
    await queue.addEnded();
    expect(queue.started).toEqual([]);
    await expectNothingLeft(queue, [running, waiting]);
  },
);

erasure.scenario("it covers merged adds, and their keys", async (queue) => {
  const add = (name: string, key: string, result = secret) =>
    queue.add({ result }, { tenant: name, uniqueKey: "u", idempotencyKey: key, delayMs: hourMs });
  const ids = [await add(tenant, "erased-1"), await add(tenant, "erased-2")];
  await queue.counts();
  const other = await add("other", "k", "kept");
  ids.push(await add(tenant, "erased-3"));
  expect(await queue.tenant(tenant).erase()).toEqual({ changed: 1 });
  await expectNothingLeft(queue, ids);
  expect(await queue.ids()).toEqual([other]);
  await queue.tenant(tenant).resume();
  expect(ids).not.toContain(await add(tenant, "erased-2", "new"));
});

erasure.scenario(
  "it covers the keys of jobs that are no longer retained",
  { spec: { retention: { maxAge: "1s" } } },
  async (queue) => {
    const id = await queue.addEnded({ result: secret }, { tenant, idempotencyKey: "erased-1" });
    await queue.until(async () => (await queue.lookup(id)) === undefined);
    await queue.tenant(tenant).erase();
    await expectNothingLeft(queue, [id]);
    await queue.tenant(tenant).resume();
    expect(await queue.add({}, { tenant, idempotencyKey: "erased-1" })).not.toBe(id);
  },
);

erasure.scenario(
  "another tenant's batch counts its jobs as cancelled",
  { needs: ["steps"] },
  async (queue) => {
    await queue.tenant(tenant).pause();
    const steps = [{ batch: "all", tasks: [{}, {}], options: { tenant } }];
    const parent = await queue.add({ steps }, { tenant: "other" });
    await queue.until(
      async () =>
        (await queue.ids({ tenant })).length === 2 || queue.wake(parent).then(() => false),
    );
    await queue.tenant(tenant).erase();
    expect(await queue.result(parent)).toMatchObject({
      result: [{ added: 2, cancelled: 2, dead: 0, wasCancelled: false }],
    });
  },
);

erasure.scenario(
  "it seals the batch of a parent, so that no page follows, and keeps other tenants' children",
  { needs: ["steps", "running jobs"] },
  async (queue) => {
    await queue.tenant("other").pause();
    const steps = [
      { step: "erased-step" },
      { batch: "all", tasks: [{}, {}], options: { tenant: "other" } },
    ];
    const parent = await queue.add({ steps }, { tenant });
    await queue.until(async () => (await queue.ids({ tenant: "other" })).length === 2);
    const [batch] = (await queue.lookup(parent))?.batches ?? [];
    await queue.tenant(tenant).erase();
    expect(await queue.lookupBatch(batch?.id ?? "")).toMatchObject({ open: 2, wasCancelled: true });
    await expectNothingLeft(queue, [parent]);
  },
);

erasure.scenario(
  "erasing the jobs without a tenant needs all, and leaves the others",
  async (queue) => {
    await queue.addEnded();
    const named = await queue.addEnded({}, { tenant: "other" });
    expect(await refusalOf(queue.tenant("").erase())).toBe("INVALID_ARGUMENT");
    expect(await queue.tenant("").status()).toMatchObject({ heldBackBy: [] });
    expect(await queue.tenant("").erase({ all: true })).toEqual({ changed: 1 });
    expect(await queue.ids()).toEqual([named]);
    await queue.addEnded();
  },
);

erasure.scenario("nothing comes back after a restart", { needs: ["restart"] }, async (queue) => {
  const ids = await addEach(queue, tenant, secret);
  await queue.tenant(tenant).erase();
  await queue.restart();
  await expectNothingLeft(queue, ids);
});
