import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { addPage, callBatch } from "../batch-pages.ts";
import { FailingOver, recordsOf, restoreAtOnce } from "../queue-steps.ts";

const id = "1.parent.0.prices";
const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

const lacksChildren = ({ queue }: DemandRig, state?: "dead" | "done") =>
  queue.lacksChildren({ batch: id, state });

function finish(queue: FailingOver, count: number, verb: "complete" | "reject" = "complete") {
  for (let index = 0; index < count; index++) {
    queue.take();
    queue.worker[verb]();
  }
}

test("children's outcomes stay for a month, and then for an hour after the parent has saved", () => {
  const queue = new FailingOver();
  addPage(queue.rig, id, 3);
  callBatch(queue.rig, { id, unpins: true });
  finish(queue, 2);
  finish(queue, 1, "reject");
  queue.rig.elapse(30 * dayMs);
  queue.failOver();
  const { rig } = queue;
  callBatch(rig, { id, isSaved: true });
  rig.elapse(hourMs - 1);
  expect([rig.list({ batch: id }).length, lacksChildren(rig)]).toEqual([3, false]);
  rig.elapse(1);
  expect([rig.list({ state: "done" }), lacksChildren(rig)]).toEqual([[], true]);
  expect(rig.queue.hasDroppedEarly).toBe(false);
});

test("a dead child outlasts its age only as long as its record", () => {
  const queue = new FailingOver();
  const { rig } = queue;
  addPage(rig, id, 1);
  rig.add();
  finish(queue, 2, "reject");
  rig.elapse(8 * dayMs);
  expect(rig.list()).toMatchObject([{ batch: id, state: "dead" }]);
  callBatch(rig, { id, isSaved: true });
  rig.elapse(hourMs);
  expect(rig.queue.sequences()).toEqual([]);
});

test("a flood of other outcomes forces out no child", () => {
  const queue = new FailingOver({ retention: { maxBytes: 20_000 } });
  addPage(queue.rig, id, 20);
  finish(queue, 20);
  for (let count = 0; count < 100; count++) queue.rig.cancel(queue.rig.add());
  queue.rig.elapse(1_000);
  expect([queue.rig.list({ batch: id }).length, lacksChildren(queue.rig)]).toEqual([20, false]);
});

test("a batch that has lost a child says so for as long as its record lasts", () => {
  const queue = new FailingOver({ retention: { maxBytes: 2_000 } });
  addPage(queue.rig, id, 9);
  finish(queue, 1, "reject");
  finish(queue, 8);
  queue.rig.elapse(dayMs);
  queue.failOver();
  const { rig } = queue;
  const lacks = ([undefined, "done", "dead"] as const).map((it) => lacksChildren(rig, it));
  expect([lacks, rig.queue.hasDroppedEarly]).toEqual([[true, true, false], true]);
  expect(rig.list({ batch: id, state: "dead" })).toHaveLength(1);
});

test("a queue knows that it has dropped outcomes early until they would have expired", () => {
  const queue = new FailingOver({ retention: { maxBytes: 3 * 2_048 } });
  for (let count = 0; count < 3; count++) queue.rig.cancel(queue.rig.add());
  queue.rig.elapse(1_000);
  expect(queue.rig.queue.hasDroppedEarly).toBe(false);
  queue.rig.cancel(queue.rig.add());
  queue.rig.elapse(hourMs);
  queue.failOver();
  expect(queue.rig.queue.hasDroppedEarly).toBe(true);
  queue.rig.elapse(60_000);
  expect([queue.rig.queue.hasDroppedEarly, queue.rig.queue.sequences()]).toEqual([false, []]);
});

test("a dead child that deadLetter.maxJobs has evicted makes the list of its batch refuse", () => {
  const queue = new FailingOver({ deadLetter: { maxJobs: 1 } });
  addPage(queue.rig, id, 2);
  finish(queue, 2, "reject");
  queue.rig.elapse(0);
  expect(lacksChildren(queue.rig)).toBe(true);
});

test.for([
  { lost: 0, lacks: false },
  { lost: 1, lacks: true },
])("a batch whose primary did not record drops lacks children if $lost are gone", (given) => {
  const old = new FailingOver();
  addPage(old.rig, id, 3);
  finish(old, 3);
  const records = recordsOf(old.rig.queue, old.rig.nowMs);
  for (const { record } of records) if (record.case === "batch") delete record.value.hasDropped;
  const rig = new DemandRig();
  restoreAtOnce(rig, records.slice(0, records.length - given.lost), old.rig.queue.numbers);
  expect(lacksChildren(rig)).toBe(given.lacks);
});

test.for(["cancel", "discard", "age", "restart"])(
  "the children of a parent that never returns after its %s end in their time",
  (end) => {
    const queue = new FailingOver();
    const { rig } = queue;
    const parent = rig.add();
    queue.take();
    queue.worker.save(JSON.stringify({ steps: [{ name: "a", batch: { demand: "thumbs", id } }] }));
    if (end === "cancel") queue.worker.sleep(hourMs);
    else queue.worker.reject();
    addPage(rig, id, 2);
    finish(queue, 1);
    finish(queue, 1, "reject");
    if (end === "cancel") rig.cancel(parent);
    if (end === "discard") rig.bulk("discard", { ids: [rig.job(parent).id] });
    if (end === "restart") rig.redrive(parent, true);
    rig.elapse(7 * dayMs + hourMs);
    expect([rig.list({ batch: id }), callBatch(rig, { id }).isKnown]).toEqual([[], false]);
  },
);
