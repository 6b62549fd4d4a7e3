// Runs beside the files of docs/jobs/recipes.md, with a sidecar whose queues are in PostgreSQL.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Demand } from "spillway";

const recipe = (name) => import(`./${name}.ts`);

/** @returns the Demand's waiting jobs, once one job is done. */
async function countsAfterOne(t, name) {
  const demand = new Demand(name);
  await t.waitFor(async () => assert.equal((await demand.counts()).done, 1), { timeout: 50_000 });
  const { ready, delayed } = await demand.counts();
  return { ready, delayed };
}

test("a new time replaces a user's digest, which then adds the next", async (t) => {
  const { schedule, sent, subscribers } = await recipe("digests");
  subscribers.add("ann");
  for (const delayMs of [86_400_000, 0]) await schedule("ann", new Date(Date.now() + delayMs));
  assert.deepEqual(await countsAfterOne(t, "digests"), { ready: 0, delayed: 1 });
  assert.deepEqual(sent, ["ann"]);
});
