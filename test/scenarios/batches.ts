/** A parent, and the children that it adds to its own Demand. */
import { expect } from "vitest";
import type { BatchJobOptions } from "../../clients/typescript/work/job-options.ts";
import type { Task } from "./rig/driver.ts";
import { hourMs, reject, Subject } from "./rig/scenario.ts";

export const batches = new Subject("batches", ["steps"]);

const none = { added: 0, done: 0, dead: 0, cancelled: 0, expired: 0, wasCancelled: false };

function parentOf(tasks: readonly Task[], options: BatchJobOptions = {}): Task {
  return { steps: [{ batch: "send", tasks, options }] };
}

batches.scenario("a parent gets the counts of its children", async (queue) => {
  const parent = await queue.add(parentOf([{}, { failures: 1 }, { reject }], { kind: "child" }));
  const id = `1.${parent}.0.send`;
  const counts = { ...none, id, added: 3, done: 2, dead: 1 };
  expect(await queue.result(parent)).toEqual({ result: [counts] });
  expect(await queue.lookupBatch(id)).toEqual({ ...counts, open: 0, isSealed: true });
  expect(await queue.lookupBatch(`${id}er`)).toBeUndefined();
  expect(await queue.counts({ batchId: id })).toEqual({ done: 2, dead: 1 });
  expect((await queue.lookup(parent))?.batches).toEqual([{ name: "send", demand: queue.name, id }]);
  const [child = ""] = await queue.ids({ batchId: id });
  const seen = [await queue.seen("started", child), await queue.lookup(child)];
  expect(seen).toMatchObject(Array(2).fill({ batchId: id, kind: "child" }));
});

batches.scenario("children have their parent's tenant, unless they name another", async (queue) => {
  const child = { ...parentOf([{ name: "grandchild" }]), name: "child" };
  const steps = [
    { batch: "own", tasks: [child] },
    { batch: "other", tasks: [{ name: "guest" }], options: { tenant: "globex" } },
  ];
  await queue.result(await queue.add({ name: "parent", steps }, { tenant: "acme" }));
  const tenants = Object.fromEntries(queue.events("started").map((it) => [it.name, it.tenant]));
  expect(tenants).toEqual({ parent: "acme", child: "acme", grandchild: "acme", guest: "globex" });
  expect(await queue.counts({ tenant: "acme" })).toEqual({ done: 3 });
});

batches.scenario("an empty batch ends at once", async (queue) => {
  expect(await queue.result(await queue.add(parentOf([])))).toMatchObject({ result: [none] });
});

batches.scenario("a redrive keeps a batch, and a restart adds it again", async (queue) => {
  const parent = await queue.addEnded({ ...parentOf([{}]), reject });
  for (const restart of [false, true]) {
    await queue.redriveMany({ ids: [parent] }, { restart });
    await queue.reaches(parent, "dead");
  }
  const ids = queue.events("started").flatMap(({ batchId }) => batchId ?? []);
  expect(ids).toEqual([`1.${parent}.0.send`, `1.${parent}.1.send`]);
});

batches.scenario("a batch that is cancelled as a whole says so to its parent", async (queue) => {
  const parent = await queue.add(parentOf([{}, {}, {}], { delayMs: hourMs }));
  const batchId = `1.${parent}.0.send`;
  await queue.reaches(parent, "delayed");
  await queue.cancelMany({ batchId }, { limit: 1 });
  expect(await queue.lookupBatch(batchId)).toMatchObject({ open: 2, wasCancelled: false });
  expect(await queue.cancelMany({ batchId })).toEqual({ changed: 2 });
  const counts = { ...none, added: 3, cancelled: 3, wasCancelled: true };
  expect(await queue.result(parent)).toMatchObject({ result: [counts] });
});

batches.scenario("each child counts once, through a redrive and a discard", async (queue) => {
  const parent = await queue.add(
    parentOf([{ reject }, { reject }, { failures: 1, retryMs: hourMs }]),
  );
  const batchId = `1.${parent}.0.send`;
  await queue.until(async () => (await queue.lookupBatch(batchId))?.dead === 2);
  await queue.pause();
  if (queue.has("restart")) await queue.restart();
  await queue.redriveMany({ batchId }, { limit: 1 });
  await queue.discardMany({ batchId });
  expect(await queue.lookupBatch(batchId)).toMatchObject({ added: 3, open: 2, dead: 1 });
  await queue.resume();
  await queue.until(async () => (await queue.redriveMany({ state: "delayed" })).changed > 0);
  const counts = { ...none, added: 3, done: 1, dead: 2 };
  expect(await queue.result(parent)).toMatchObject({ result: [counts] });
});

batches.scenario("children that expire are counted", { needs: ["running jobs"] }, async (queue) => {
  const parent = await queue.add(parentOf([{ hang: true }], { deadlineMs: 200 }));
  expect(await queue.result(parent)).toMatchObject({ result: [{ ...none, added: 1, expired: 1 }] });
});

batches.scenario("a page with an invalid option adds no child", async (queue) => {
  const parent = await queue.add(parentOf([{}], { delayMs: 2_000, deadlineMs: 1_000 }));
  await queue.reaches(parent, "dead");
  expect(await queue.ids()).toEqual([parent]);
});

batches.scenario(
  "a child of another tenant may have the ordering key of its parent",
  { needs: ["scheduling"] },
  async (queue) => {
    const parents = ["acme", "globex"].map((tenant) =>
      parentOf([{}], { tenant, orderingKey: "account" }),
    );
    const options = { tenant: "acme", orderingKey: "account" };
    const [refused, accepted] = await Promise.all(parents.map((it) => queue.add(it, options)));
    expect(await queue.result(accepted ?? "")).toMatchObject({ result: [{ done: 1 }] });
    expect(await queue.ids({ code: "INVALID_ARGUMENT" })).toEqual([refused]);
  },
);

batches.scenario(
  "a child may not have the ordering key of an ancestor, for which it would wait for ever",
  { needs: ["scheduling"] },
  async (queue) => {
    const children = ["account", "other"].map((orderingKey) => parentOf([{}], { orderingKey }));
    const parent = await queue.add(parentOf(children), { orderingKey: "account" });
    expect(await queue.result(parent)).toMatchObject({ result: [{ done: 1, dead: 1 }] });
    expect(await queue.counts({ code: "INVALID_ARGUMENT" })).toEqual({ dead: 1 });
  },
);
