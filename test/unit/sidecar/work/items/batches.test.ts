import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { addPage, callBatch } from "../../../../support/batch-pages.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { FailingOver, recordsOf, restoreAtOnce } from "../../../../support/queue-steps.ts";

const id = "1.parent.0.mails";
const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const look = (rig: DemandRig) => callBatch(rig, { id });

describe("a page", () => {
  test("is added once, whatever a repeat or a former parent sends, also after a failover", () => {
    const queue = new FailingOver();
    const first = { pages: 1, added: 2, open: 2, cursor: "a", isSealed: false };
    expect(addPage(queue.rig, id, 2, { next: "a" })).toMatchObject(first);
    queue.failOver();
    expect(addPage(queue.rig, id, 5, { next: "changed" })).toMatchObject(first);
    expect(addPage(queue.rig, id, 5, { number: 2 })).toMatchObject(first);
    expect(addPage(queue.rig, id, [{ priority: 99 }])).toMatchObject(first);
    const sealed = { pages: 2, added: 3, cursor: undefined, isSealed: true };
    expect(addPage(queue.rig, id, 1, { number: 1 })).toMatchObject(sealed);
    expect(addPage(queue.rig, id, 1, { number: 2 })).toMatchObject(sealed);
    expect(queue.rig.list({ batch: id })).toHaveLength(3);
  });

  test("gives each item its options and the batch's id", () => {
    const queue = new FailingOver();
    const urgent = { kind: "mail", priority: 9, maxAttempts: 1, request: Uint8Array.of(7) };
    addPage(queue.rig, id, [{ delayMs: 5n }, {}, { runAtEpochMs: 9_000n }, urgent]);
    const delivery = { kind: "mail", batch: id, isLastAttempt: true, request: urgent.request };
    expect(queue.take()).toMatchObject(delivery);
    expect(queue.rig.list({ state: "delayed" })).toHaveLength(2);
  });

  test.each([
    [id, { idempotencyKey: "k" }],
    [id, { uniqueKey: "k" }],
    [id, { kind: "no kind" }],
    [id, { runAtEpochMs: 9_000_000_000_000n }],
    ["5.parent.0.mails", {}],
    ["mails", {}],
  ])("of %s with %o is refused as a whole, and leaves no record", (name, child) => {
    const rig = new DemandRig();
    expect(addPage(rig, name, [{}, child])).toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(rig.queue.sequences()).toEqual([]);
  });

  test("may not have the ordering key of its parent or grandparent", () => {
    const rig = new DemandRig();
    const outer = `1.${rig.item(rig.add({ orderingKey: "a" })).ticket}.0.outer`;
    const refused = { code: "INVALID_ARGUMENT", value: "a" };
    expect(addPage(rig, outer, [{ orderingKey: "a" }])).toMatchObject(refused);
    addPage(rig, outer, [{ orderingKey: "b" }]);
    const inner = `2.${rig.list({ batch: outer })[0]?.ticket}.0.inner`;
    expect(addPage(rig, inner, [{ orderingKey: "a" }])).toMatchObject(refused);
    expect(addPage(rig, inner, [{ orderingKey: "c" }])).toMatchObject({ added: 1 });
  });

  test("is refused by a queue that drains, which still answers a look", () => {
    const rig = new DemandRig();
    addPage(rig, id, 1, { next: "a" });
    rig.handle({ type: "drain" });
    expect(addPage(rig, id, 1, { number: 1 })).toMatchObject({ code: "DRAINING" });
    expect(look(rig)).toMatchObject({ pages: 1 });
  });

  test("without items can seal a batch, which has then ended", () => {
    const ended = { isKnown: true, isSealed: true, open: 0, added: 0 };
    expect(addPage(new DemandRig(), id, 0)).toMatchObject(ended);
  });
});

describe("the counts", () => {
  test("follow each way in which a child ends, and outlive the children", () => {
    const queue = new FailingOver({ retention: { maxItems: 0 } });
    addPage(queue.rig, id, [{}, {}, {}, {}, { deadlineMs: 500n }, {}]);
    for (const end of ["complete", "reject", "reject"] as const) {
      queue.take();
      queue.worker[end]();
    }
    queue.rig.bulk("discard", { batch: id }, { limit: 1 });
    queue.rig.bulk("cancel", { batch: id }, { limit: 1 });
    queue.rig.elapse(2_000);
    queue.failOver();
    const counts = { added: 6, open: 1, done: 1, dead: 2, cancelled: 1, expired: 1 };
    expect(look(queue.rig)).toMatchObject({ ...counts, wasCancelled: false });
    queue.rig.bulk("redrive", { batch: id });
    expect(look(queue.rig)).toMatchObject({ ...counts, open: 2, dead: 1 });
  });

  test("match the items after any history, and the memory returns to zero", () => {
    const actions: ((queue: FailingOver) => unknown)[] = [
      ({ rig }) =>
        addPage(rig, id, [{ kind: "k" }, { deadlineMs: 900n }], {
          number: look(rig).pages,
          next: "ab",
        }),
      ...(["complete", "reject", "fail", "release"] as const).map(
        (end) => (queue: FailingOver) => queue.take() && queue.worker[end](),
      ),
      (queue) => queue.take() && queue.worker.save(String(queue.rig.nowMs)),
      ({ rig }) => rig.bulk("redrive", { batch: id }, { limit: 1 }),
      ({ rig }) => rig.bulk("cancel", { batch: id }, { limit: 1 }),
      ({ rig }) => rig.elapse(8_000),
      (queue) => queue.failOver(),
    ];
    const property = fc.property(
      fc.array(fc.constantFrom(...actions), { minLength: 20 }),
      (steps) => {
        const queue = new FailingOver({ retry: { maxAttempts: 2 } });
        for (const step of steps) {
          step(queue);
          const { ready, delayed, leased, ...ended } = queue.rig.bulk("count").counts;
          const [open, added] = [ready + delayed + leased, queue.rig.list().length];
          expect(look(queue.rig)).toMatchObject({ open, added, ...ended });
        }
        queue.rig.bulk("cancel");
        queue.rig.elapse(100 * dayMs);
        expect(queue.rig.queue.charge).toEqual(noCharge);
        expect(queue.rig.queue.sequences()).toEqual([]);
      },
    );
    fc.assert(property, { numRuns: 40 });
  });

  test("change in the tick that changes a child, so a replica has both or neither", () => {
    const queue = new FailingOver();
    addPage(queue.rig, id, 1);
    queue.take();
    const { queue: engine } = queue.rig;
    engine.trackChanges(true);
    queue.worker.complete();
    const states = [...engine.takeChanges()].map((it) => engine.record(it, 0)?.state);
    expect(states.sort()).toEqual(["batch", "done"]);
  });

  test("of a hostile record stay in their range, and its double is dropped", () => {
    const [from, to] = [new DemandRig(), new DemandRig()];
    addPage(from, id, 0, { next: "a" });
    const records = recordsOf(from.queue, 0).flatMap((it) => [it, { ...it, sequence: 9 }]);
    for (const { record } of records)
      Object.assign(record.batchState ?? {}, { added: 2 ** 32 - 1, open: 5 });
    restoreAtOnce(to, records, from.queue.numbers);
    expect(look(to)).toMatchObject({ added: 4e9, open: 0 });
    expect(addPage(to, id, 1, { number: 1 })).toMatchObject({
      code: "PAYLOAD_TOO_LARGE",
      bound: 4e9,
    });
    expect(to.queue.sequences()).toHaveLength(1);
  });
});

describe("the cancellation of a batch", () => {
  test.each([0, 1])("seals it after %d pages, so that no page follows", (pages) => {
    const rig = new DemandRig();
    if (pages > 0) addPage(rig, id, 2, { next: "a" });
    rig.bulk("cancel", { batch: id });
    const ended = { isSealed: true, wasCancelled: true, open: 0, cancelled: 2 * pages };
    expect(addPage(rig, id, 1, { number: pages })).toMatchObject({ ...ended, pages });
  });

  test("leaves one that has ended as it is", () => {
    const rig = new DemandRig();
    addPage(rig, id, 0);
    rig.bulk("cancel", { batch: id });
    expect(look(rig).wasCancelled).toBe(false);
  });

  test("does not follow from a narrower filter, nor from the parent's", () => {
    const rig = new DemandRig();
    const parent = rig.add();
    const own = `1.${rig.item(parent).ticket}.0.mails`;
    addPage(rig, own, [{ kind: "a" }, {}], { next: "a" });
    rig.cancel(parent);
    rig.bulk("cancel", { batch: own, kind: "a" });
    expect(callBatch(rig, { id: own })).toMatchObject({ isSealed: false, open: 1 });
  });
});

describe("a record", () => {
  test.each([
    [false, 7 * dayMs],
    [true, hourMs],
  ])("that is saved (%s) ends after %d ms, also across a failover", (isSaved, afterMs) => {
    const queue = new FailingOver();
    addPage(queue.rig, id, 0);
    callBatch(queue.rig, { id, isSaved });
    queue.rig.elapse(afterMs - 1);
    queue.failOver();
    expect(look(queue.rig).isKnown).toBe(true);
    queue.rig.elapse(1);
    expect(look(queue.rig)).toMatchObject({ isKnown: false, pages: 0 });
  });

  test("stays while a child is open, and is not evicted for room", () => {
    const rig = new DemandRig();
    addPage(rig, id, 1);
    rig.elapse(30 * dayMs);
    rig.bulk("cancel");
    rig.handle({ type: "memory", isShort: true, dropBytes: Infinity });
    expect(look(rig)).toMatchObject({ isKnown: true, cancelled: 1 });
  });

  test("is not revived by a dead child that is redriven after its end", () => {
    const queue = new FailingOver();
    addPage(queue.rig, id, 1);
    queue.take();
    queue.worker.reject();
    callBatch(queue.rig, { id, isSaved: true });
    queue.rig.elapse(hourMs);
    queue.rig.bulk("redrive");
    queue.take();
    expect(queue.worker.complete().state).toBe("done");
    expect(look(queue.rig)).toMatchObject({ isKnown: false, done: 0, open: 0 });
  });
});

describe("a batch that has not moved for ten minutes", () => {
  const stalled = ({ queue, nowMs }: DemandRig) => queue.report(nowMs).stalledBatches;

  test("is reported until a child ends, but not in a paused queue", () => {
    const rig = new DemandRig();
    addPage(rig, id, 2);
    rig.elapse(10 * minuteMs - 1);
    expect(stalled(rig)).toBeUndefined();
    rig.elapse(1);
    expect(stalled(rig)).toEqual([{ id, open: 2, idleSeconds: 600 }]);
    rig.setPaused(true);
    expect(stalled(rig)).toBeUndefined();
    rig.setPaused(false);
    rig.bulk("cancel", {}, { limit: 1 });
    expect(stalled(rig)).toBeUndefined();
  });

  test("is reported while its first page finds no room, and not once its parent has gone", () => {
    const rig = new DemandRig({ queue: { maxItems: 2 } });
    addPage(rig, "1.other.0.mails", 1);
    for (let minute = 0; minute < 10; minute++) {
      addPage(rig, id, 1);
      rig.elapse(minuteMs);
    }
    expect(stalled(rig)).toContainEqual({ id, open: 0, idleSeconds: 600 });
    rig.elapse(2 * minuteMs);
    expect(stalled(rig)).toHaveLength(1);
  });
});
