import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { addCharges, chargeOf, noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { mayNeedEviction } from "../../../../../sidecar/work/jobs/memory-pressure.ts";
import { addPage, callBatch } from "../batch-pages.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { FailingOver, recordsOf, restoreAtOnce } from "../queue-steps.ts";

const id = "1.parent.0.mails";
const minuteMs = 60_000;
const hourMs = 3_600_000;
const dayMs = 86_400_000;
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

  test("gives each job its options and the batch's id", () => {
    const queue = new FailingOver();
    const urgent = { kind: "mail", priority: 9, maxAttempts: 1, request: Uint8Array.of(7) };
    addPage(queue.rig, id, [{ delayMs: 5 }, {}, { runAtEpochMs: 9_000 }, urgent]);
    const delivery = { kind: "mail", batch: id, isLastAttempt: true, request: urgent.request };
    expect(queue.take()).toMatchObject(delivery);
    expect(queue.rig.list({ state: "delayed" })).toHaveLength(2);
  });

  test.each([
    [id, { idempotencyKey: "k" }],
    [id, { uniqueKey: "k" }],
    [id, { kind: "no kind" }],
    [id, { runAtEpochMs: 9_000_000_000_000 }],
    ["5.parent.0.mails", {}],
    ["mails", {}],
  ])("of %s with %o is refused as a whole, and leaves no record", (name, child) => {
    const rig = new DemandRig();
    expect(addPage(rig, name, [{}, child])).toMatchObject({ code: "INVALID_ARGUMENT" });
    expect(rig.queue.sequences()).toEqual([]);
  });

  test("may not have the ordering key of its parent or grandparent", () => {
    const rig = new DemandRig();
    const outer = `1.${rig.job(rig.add({ orderingKey: "a" })).id}.0.outer`;
    const refused = { code: "INVALID_ARGUMENT", value: "a" };
    expect(addPage(rig, outer, [{ orderingKey: "a" }])).toMatchObject(refused);
    addPage(rig, outer, [{ orderingKey: "b" }]);
    const inner = `2.${rig.list({ batch: outer })[0]?.id}.0.inner`;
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

  test("without jobs can seal a batch, which has then ended", () => {
    const ended = { isKnown: true, isSealed: true, open: 0, added: 0 };
    expect(addPage(new DemandRig(), id, 0)).toMatchObject(ended);
  });
});

describe("the counts", () => {
  test("follow each way in which a child ends, and outlive the children", () => {
    const queue = new FailingOver({ retention: { maxJobs: 0 } });
    addPage(queue.rig, id, [{}, {}, {}, {}, { deadlineMs: 500 }, {}]);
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

  test("match the jobs after any history, and the memory returns to zero", async () => {
    const actions: ((queue: FailingOver) => unknown)[] = [
      ({ rig }) =>
        addPage(rig, id, [{ kind: "k" }, { deadlineMs: 900 }], {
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
          const { ready, delayed, running, ...ended } = queue.rig.bulk("count").counts;
          const open = ready + delayed + running;
          const added = queue.rig.list().length;
          expect(look(queue.rig)).toMatchObject({ open, added, ...ended });
        }
        queue.rig.bulk("cancel", { batch: id });
        callBatch(queue.rig, { id, isSaved: true });
        queue.rig.elapse(100 * dayMs);
        expect(queue.rig.queue.charge).toEqual(noCharge);
        expect(queue.rig.queue.sequences()).toEqual([]);
      },
    );
    await fc.assert(property, { numRuns: 40 });
  });

  test("change in the tick that changes a child, so a replica has both or neither", () => {
    const queue = new FailingOver();
    addPage(queue.rig, id, 1);
    queue.take();
    const { queue: engine } = queue.rig;
    engine.trackChanges(true);
    queue.worker.complete();
    const states = [...engine.takeChanges()].map((it) => engine.record(it, 0)?.case);
    expect(states.sort()).toEqual(["batch", "job"]);
  });

  test("of a hostile record stay in their range, and its double is dropped", () => {
    const from = new DemandRig();
    const to = new DemandRig();
    addPage(from, id, 0, { next: "a" });
    const records = recordsOf(from.queue, 0).flatMap((it) => [it, { ...it, sequence: 9 }]);
    for (const { record } of records)
      if (record.case === "batch")
        Object.assign(record.value.state ?? {}, { added: 2 ** 32 - 1, open: 5 });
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
    const own = `1.${rig.job(parent).id}.0.mails`;
    addPage(rig, own, [{ kind: "a" }, {}], { next: "a" });
    rig.cancel(parent);
    rig.bulk("cancel", { batch: own, kind: "a" });
    expect(callBatch(rig, { id: own })).toMatchObject({ isSealed: false, open: 1 });
  });
});

describe("a record", () => {
  test.each([hourMs, dayMs])(
    "that is saved ends after a retention of %d ms, also across a failover",
    (maxAgeMs) => {
      const queue = new FailingOver({ retention: { maxAgeMs } });
      addPage(queue.rig, id, 0);
      callBatch(queue.rig, { id, isSaved: true });
      queue.rig.elapse(maxAgeMs - 1);
      queue.failOver();
      expect(look(queue.rig).isKnown).toBe(true);
      queue.rig.elapse(1);
      expect(look(queue.rig)).toMatchObject({ isKnown: false, pages: 0 });
    },
  );

  test.each([false, true])("that is not saved has no limit on its age (unpinned: %s)", (unpins) => {
    const rig = new DemandRig();
    addPage(rig, id, 0);
    callBatch(rig, { id, unpins });
    rig.elapse(1_000 * dayMs);
    expect([look(rig).isKnown, rig.queue.nextDeadlineMs()]).toEqual([true, Infinity]);
  });

  test("stays while a child is open, and is not evicted before its parent could look", () => {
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

describe("when memory is needed", () => {
  const mebibyte = 1_048_576;
  const idAt = (index: number) => `1.parent.0.${index}`;
  const isKnown = (rig: DemandRig, index: number) => callBatch(rig, { id: idAt(index) }).isKnown;

  function endBatches(rig: DemandRig, count: number, last: { isSaved?: true; unpins?: true }) {
    for (let index = 0; index < count; index++) {
      expect(addPage(rig, idAt(index), 0).pages).toBe(1);
      callBatch(rig, { id: idAt(index), ...last });
      rig.elapse(1);
    }
  }

  function squeeze(rig: DemandRig, limitBytes: number, others = noCharge): void {
    rig.queue.setMemories([{ nodeId: "web-0", limit: chargeOf(limitBytes, 0), others }]);
    rig.queue.advance(rig.nowMs);
  }

  test("the oldest saved records make room for new batches, and all for open jobs", () => {
    const rig = new DemandRig();
    rig.limitMemory(mebibyte / 2);
    endBatches(rig, 700, { isSaved: true });
    expect([isKnown(rig, 0), isKnown(rig, 699)]).toEqual([false, true]);
    for (let count = 0; count < 250; count++) rig.add();
    expect(rig.queue.sequences()).toHaveLength(250);
  });

  test("saved records never force out the outcomes of another Demand", () => {
    const rig = new DemandRig();
    const other = new FailingOver();
    endBatches(rig, 400, { isSaved: true });
    other.rig.add();
    other.take();
    other.worker.complete(other.worker.lease(), new Uint8Array(700_000));
    squeeze(other.rig, mebibyte, rig.queue.charge);
    squeeze(rig, mebibyte, other.rig.queue.charge);
    expect([other.rig.list().length, isKnown(rig, 0)]).toEqual([1, false]);
  });

  test("a saved record stays while it has outcomes", () => {
    const rig = new DemandRig();
    addPage(rig, id, 1);
    rig.bulk("cancel");
    callBatch(rig, { id, isSaved: true });
    squeeze(rig, mebibyte, chargeOf(mebibyte, 0));
    expect([look(rig).isKnown, rig.list({ batch: id }).length]).toEqual([true, 1]);
  });

  test("the memory alarm evicts saved records", () => {
    const rig = new DemandRig();
    endBatches(rig, 3, { isSaved: true });
    rig.handle({ type: "memory", isShort: true, dropBytes: 0 });
    expect(rig.queue.charge).toEqual(noCharge);
  });

  test("records whose parents have stayed away for an hour keep only an eighth", () => {
    const queue = new FailingOver();
    endBatches(queue.rig, 200, { unpins: true });
    queue.failOver();
    const { rig } = queue;
    rig.elapse(59 * minuteMs);
    squeeze(rig, mebibyte, chargeOf(mebibyte, 0));
    expect(isKnown(rig, 0)).toBe(true);
    rig.elapse(minuteMs);
    expect([isKnown(rig, 70), isKnown(rig, 80)]).toEqual([false, true]);
  });

  test.each([
    [0, 1 / 2],
    [hourMs, 1 / 8],
  ])("thirty Demands' records that are idle for %i ms keep %f of the pod", (idleMs, share) => {
    const rigs = Array.from({ length: 30 }, () => new DemandRig());
    const sumOf = (some: DemandRig[]) =>
      some.reduce((sum, { queue }) => addCharges(sum, queue.charge), noCharge);
    for (const rig of rigs) {
      endBatches(rig, 33, { unpins: true });
      rig.elapse(idleMs);
    }
    for (const rig of [...rigs, ...rigs, ...rigs]) {
      const others = sumOf(rigs.filter((it) => it !== rig));
      squeeze(rig, mebibyte, addCharges(others, chargeOf(mebibyte, 0)));
    }
    expect(sumOf(rigs).totalBytes).toBeLessThanOrEqual(share * mebibyte);
    expect(sumOf(rigs).totalBytes).toBeGreaterThan((share * mebibyte) / 2);
  });

  test("a flood of unsaved records evicts none of another Demand's backlog", () => {
    const flooded = new DemandRig();
    const other = new DemandRig();
    endBatches(flooded, 900, { unpins: true });
    endBatches(other, 100, { unpins: true });
    other.elapse(59 * minuteMs);
    squeeze(other, mebibyte, flooded.queue.charge);
    squeeze(flooded, mebibyte, other.queue.charge);
    expect([isKnown(flooded, 0), isKnown(other, 0)]).toEqual([false, true]);
  });

  test("an idle Demand with unsaved records is woken only in a nearly full pod", () => {
    const rig = new DemandRig();
    endBatches(rig, 10, { unpins: true });
    const isWoken = (bytes: number) =>
      mayNeedEviction({ nodeId: "web-0", limit: chargeOf(bytes, 0), others: rig.queue.charge });
    expect([isWoken(mebibyte), isWoken(11_000)]).toEqual([false, true]);
  });

  test("a record stays if its parent would not notice the loss", () => {
    const queue = new FailingOver();
    endBatches(queue.rig, 1, {});
    queue.rig.bulk("cancel", { batch: idAt(1) });
    queue.failOver();
    queue.rig.elapse(dayMs);
    squeeze(queue.rig, 0);
    expect(queue.rig.queue.sequences()).toHaveLength(2);
  });

  test.each([false, true])("a former parent repeats no evicted page (failover: %s)", (fails) => {
    const queue = new FailingOver({ queue: { maxJobs: 2 } });
    addPage(queue.rig, idAt(0), 1);
    const fences = [look(queue.rig).fence];
    // The refusal makes a record without pages.
    expect(addPage(queue.rig, id, 1).code).toBe("QUEUE_FULL");
    fences.push(look(queue.rig).fence);
    queue.rig.bulk("cancel");
    addPage(queue.rig, id, 0);
    callBatch(queue.rig, { id, isSaved: true });
    squeeze(queue.rig, 0);
    if (fails) queue.failOver();
    for (const fence of fences) {
      expect(addPage(queue.rig, id, 1, { fence })).toMatchObject({ isKnown: false, open: 0 });
    }
    const { fence } = callBatch(queue.rig, { id: idAt(1) });
    expect(addPage(queue.rig, idAt(1), 1, { fence })).toMatchObject({ open: 1 });
  });

  test("the eviction of older records holds up no first page", () => {
    const rig = new DemandRig();
    endBatches(rig, 3, { isSaved: true });
    const { fence } = look(rig);
    squeeze(rig, 0);
    expect(addPage(rig, id, 1, { fence })).toMatchObject({ open: 1 });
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
    const rig = new DemandRig({ queue: { maxJobs: 2 } });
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
