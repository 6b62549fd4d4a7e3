import { expect, test } from "vitest";
import type { AddOrigin } from "../../../../../sidecar/work/queue/demand-events.ts";
import { receiptLimits, Receipts } from "../../../../../sidecar/work/jobs/receipts.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { restoreQueue } from "../queue-steps.ts";

function first(number: number, fields: Partial<AddOrigin> = {}): { origin: AddOrigin } {
  return { origin: { producerId: "p", number, confirmedThrough: 0, isRepeat: false, ...fields } };
}

const repeat = (number: number) => first(number, { isRepeat: true });

function idOf(reply: ReturnType<DemandRig["tryAdd"]>): string {
  if (reply?.kind !== "added") throw new Error(`not added: ${JSON.stringify(reply)}`);
  return reply.id;
}

test("a repeat gets the first id, also from a queue that is full or draining", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1 } });
  const id = idOf(rig.tryAdd(first(1)));
  expect(rig.tryAdd(repeat(1))).toMatchObject({ id, created: false });
  expect(rig.tryAdd(first(1, { producerId: "other" }))?.kind).toBe("refused");
  rig.handle({ type: "drain" });
  expect(rig.tryAdd(repeat(1))).toMatchObject({ id });
  expect(rig.tryAdd(repeat(2))).toMatchObject({ refusal: { code: "DRAINING" } });
});

test("a receipt outlives its job's outcome, until it is confirmed or 10 minutes have passed", () => {
  const rig = new DemandRig({ retention: { maxAgeMs: 1_000 } });
  const sequences = [rig.add(first(1)), rig.add(first(2))];
  const ids = sequences.map((it) => rig.job(it).id);
  for (const sequence of sequences) rig.cancel(sequence);
  rig.elapse(599_000);
  expect(rig.queue.job(1)).toBeUndefined();
  expect([1, 2].map((number) => idOf(rig.tryAdd(repeat(number))))).toEqual(ids);
  rig.tryAdd(first(2, { isRepeat: true, confirmedThrough: 1 }));
  expect(rig.queue.sequences()).toEqual([2]);
  rig.elapse(1_000);
  expect(rig.queue.sequences()).toEqual([]);
  expect(rig.queue.nextDeadlineMs()).toBe(Infinity);
});

test("a repeat of a deduplicated add gets the same job id after its idempotency key expires", () => {
  const rig = new DemandRig({ retention: { maxAgeMs: 1_000 } });
  const keyed = { idempotencyKey: "order-1" };
  const id = idOf(rig.tryAdd(keyed));
  expect(rig.tryAdd({ ...keyed, ...first(1) })).toMatchObject({ id });
  rig.cancel(1);
  rig.elapse(2_000);
  for (const it of [rig, restoreQueue(rig, new DemandRig())]) {
    expect(it.tryAdd({ ...keyed, ...repeat(1) })).toMatchObject({ id, created: false });
  }
});

test("a repeat shares the position of its waiting first add, even if that caller leaves", () => {
  const rig = new DemandRig({ queue: { maxJobs: 1, overflow: "wait", maxWaiters: 2 } });
  const blocking = rig.add();
  rig.tryAdd(first(1));
  const left = rig.lastCall;
  rig.tryAdd(first(2));
  expect([rig.tryAdd(repeat(1)), rig.tryAdd(repeat(1))]).toEqual([undefined, undefined]);
  const calls = [rig.lastCall - 1, rig.lastCall];
  rig.handle({ type: "addCancelled", call: left });
  rig.cancel(blocking);
  const replies = rig.effects.filter((it) => it.type === "reply").slice(-2);
  expect(replies).toMatchObject(calls.map((call) => ({ call, reply: { sequence: 2 } })));
  expect(rig.queue.snapshot(rig.nowMs)).toMatchObject({ waiters: 1, totals: { added: 2 } });
});

test.each([{ producerId: "" }, { producerId: "x".repeat(65) }, { number: 0 }, { number: 2 ** 53 }])(
  "an origin with %o is refused",
  (fields) => {
    const refused = new DemandRig().tryAdd(first(1, fields));
    expect(refused).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
  },
);

test("receipts stay bounded if a producer never confirms, or if many producers leave", () => {
  const receipts = new Receipts(() => undefined);
  let sequence = 0;
  const add = (producerId: string, number: number): void => {
    sequence += 1;
    receipts.add({ producerId, number }, "id", { sequence, isDetached: true }, 0);
  };
  const { perProducer, perQueue } = receiptLimits;
  add("quiet", 1);
  for (let number = 1; number <= perProducer + 5; number++) add("busy", number);
  const has = (producerId: string, number: number) => !!receipts.find({ producerId, number });
  expect([has("busy", 5), has("busy", perProducer / 2), has("quiet", 1)]).toEqual([
    false,
    true,
    true,
  ]);
  for (let index = 0; index < perQueue; index++) add(String(index), 1);
  expect(receipts.detached.size).toBeLessThanOrEqual(perQueue);
  expect([has("busy", perProducer), has(String(perQueue - 1), 1)]).toEqual([false, true]);
});

test("producers that cannot confirm lose their own receipts, and not those of a quiet one", () => {
  const receipts = new Receipts(() => undefined);
  const quiet = { producerId: "quiet", number: 1 };
  receipts.add(quiet, "id", { sequence: 0, isDetached: true }, 0);
  for (let sequence = 1; sequence < receiptLimits.perQueue + 1_000; sequence++) {
    const addId = { producerId: `busy-${String(sequence % 6)}`, number: sequence };
    receipts.add(addId, "id", { sequence, isDetached: true }, 0);
  }
  expect(receipts.find(quiet)).toBeDefined();
  expect(receipts.detached.size).toBeLessThanOrEqual(receiptLimits.perQueue);
});

test("the receipt of an add that many later ones have passed is not evicted first", () => {
  const receipts = new Receipts(() => undefined);
  const { perProducer } = receiptLimits;
  const numbers = [...Array.from({ length: perProducer }, (_, index) => index + 2), 1];
  for (const [sequence, number] of numbers.entries()) {
    receipts.add({ producerId: "busy", number }, "id", { sequence, isDetached: true }, 0);
  }
  const has = (number: number) => receipts.find({ producerId: "busy", number }) !== undefined;
  expect([1, 2, perProducer].map(has)).toEqual([true, false, true]);
});
