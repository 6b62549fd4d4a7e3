/** More tenants are held than one scan of the database reads, and the others must not notice. */
import { expect } from "vitest";
import { addRows } from "./rig/add-rows.ts";
import type { Queue } from "./rig/queue.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const heldTenants = new Subject("held-tenants", ["sql", "clock"]);

/** Gives 1,600 tenants a ready row each, which they may not run. */
const holds = {
  paused: async (queue: Queue) => {
    const names = Array.from({ length: 1_600 }, (_, n) => `held-${n + 1}`);
    for (let at = 0; at < names.length; at += 200) {
      await Promise.all(names.slice(at, at + 200).map((it) => queue.tenant(it).pause()));
    }
  },
  "at their rate": async (queue: Queue) => {
    const rateLimit = { perSecond: 0.001, burst: 1 };
    for (let at = 0; at < 1_600; at += 200) {
      const some = Array.from({ length: 200 }, (_, n) => queue.tenant(`held-${at + n + 1}`));
      await Promise.all(some.map((it) => it.configure({ rateLimit })));
    }
    const ids = await addRows(queue, 1_600, {}, "tenant => 'held-' || n");
    await queue.until(async () => (await queue.counts()).done === ids.length);
  },
};

for (const [how, hold] of Object.entries(holds)) {
  heldTenants.scenario(
    `tenants that are ${how} delay no other`,
    { concurrency: 50 },
    async (queue) => {
      await hold(queue);
      await addRows(queue, 1_600, { name: "held" }, "tenant => 'held-' || n");
      await queue.wait(1_500);
      const startEpochMs = queue.nowEpochMs;
      const tookMs = () => queue.nowEpochMs - startEpochMs;
      // None of these may wait for its page, of which one is turned each second.
      for (const tenant of ["a", "held-5x", "held-9x", "z"]) {
        await queue.addEnded({}, { tenant });
        await queue.addEnded({}, { tenant: `${tenant}1`, uniqueKey: "unique" });
      }
      expect(tookMs()).toBeLessThan(500);
      const delayed = await addRows(
        queue,
        1,
        {},
        "tenant => 'b', run_at => now() + interval '0.3 s'",
      );
      await queue.result(delayed[0] ?? "");
      await queue.tenant("held-7").resume();
      await queue.tenant("held-7").configure({});
      expect(await queue.firstStarted(1)).toEqual(["held"]);
      expect(tookMs()).toBeLessThan(1_200);
    },
  );
}

heldTenants.scenario("an old row that is redriven is found at once", async (queue) => {
  const ids: string[] = [];
  for (const tenant of ["a", "held-5x", "z"])
    ids.push(await queue.addEnded({ reject }, { tenant }));
  await holds.paused(queue);
  await addRows(queue, 1_600, {}, "tenant => 'held-' || n");
  await queue.wait(1_500);
  await queue.redriveMany({ ids });
  await queue.wait(250);
  expect(queue.events("started")).toHaveLength(6);
});

heldTenants.scenario("a row that commits late is found at once", async (queue) => {
  await holds.paused(queue);
  await addRows(queue, 1_600, {}, "tenant => 'held-' || n");
  for (const tenant of ["a", "held-5x", "z"])
    await queue.add({ name: tenant }, { tenant, delayMs: hourMs });
  await queue.addEnded();
  await queue.wait(1_500);
  await queue.sql(
    `update spillway.jobs set state = 'ready', ready_at = now()
    where state = 'delayed' and demand = (select id from spillway.demands where name = $1)`,
    queue.name,
  );
  await queue.wait(250);
  expect(queue.started).toHaveLength(3);
});
