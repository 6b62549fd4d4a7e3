/** An erased tenant stays erased. */
import { expect } from "vitest";
import { hourMs, refusalOf, Subject } from "./rig/scenario.ts";

export const tombstones = new Subject("tombstones");

const tenant = "former";

tombstones.scenario("its adds are refused until it is resumed, and no other's", async (queue) => {
  await queue.tenant(tenant).erase();
  for (const options of [{}, { idempotencyKey: "k" }, { uniqueKey: "u" }, { delayMs: hourMs }]) {
    expect(await refusalOf(queue.add({}, { ...options, tenant }))).toBe("TENANT_ERASED");
  }
  await queue.addEnded({}, { tenant: "other" });
  expect(await queue.counts()).toEqual({ done: 1 });
  await queue.tenant(tenant).resume();
  await queue.addEnded({}, { tenant });
});

tombstones.scenario("after a resume, the first job that a queue ever gets runs", async (queue) => {
  await queue.tenant(tenant).erase();
  await queue.tenant(tenant).resume();
  expect(await queue.result(await queue.add({ result: 1 }, { tenant }))).toEqual({ result: 1 });
});

tombstones.scenario("the jobs without a tenant get none", async (queue) => {
  await queue.tenant("").erase({ all: true });
  expect(await queue.result(await queue.add({ result: 1 }))).toEqual({ result: 1 });
});

tombstones.scenario(
  "its children in a late page count as cancelled, and the parent goes on",
  { needs: ["steps"] },
  async (queue) => {
    await queue.tenant(tenant).erase();
    const steps = [
      { batch: "late", tasks: [{}, {}], options: { tenant } },
      { batch: "own", tasks: [{}] },
    ];
    const parent = await queue.add({ steps }, { tenant: "other" });
    expect(await queue.result(parent)).toMatchObject({
      result: [{ added: 2, cancelled: 2, done: 0, wasCancelled: false }, { done: 1 }],
    });
    expect(await queue.counts({ tenant })).toEqual({});
    expect(await queue.ids({ batchId: `1.${parent}.0.late` })).toEqual([]);
  },
);

tombstones.scenario(
  "it outlasts a restart, and ends after 24 hours",
  { needs: ["restart", "clock"] },
  async (queue) => {
    await queue.tenant(tenant).erase();
    await queue.restart(23 * hourMs);
    expect(await refusalOf(queue.add({}, { tenant }))).toBe("TENANT_ERASED");
    await queue.restart(hourMs);
    await queue.addEnded({}, { tenant });
  },
);

tombstones.scenario(
  "an add in SQL fails no transaction, and its job never runs",
  { needs: ["sql"] },
  async (queue) => {
    await queue.tenant(tenant).erase();
    await queue.addInSql({ name: "late" }, { tenant });
    await queue.result(await queue.addInSql({ name: "other" }));
    await queue.tenant(tenant).resume();
    await queue.addEnded({ name: "back" }, { tenant });
    expect(queue.started).toEqual(["other", "back"]);
    expect(await queue.counts({ tenant })).toEqual({ done: 1 });
  },
);
