import fc from "fast-check";
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { mixedAdds, QueuePlayer, restoreQueue, stepsOf } from "../../../../support/queue-steps.ts";

const adds = fc
  .tuple(mixedAdds, fc.constantFrom("x", "y", "z"))
  .map(([{ orderingKey: _orderingKey, ...options }, uniqueKey]) => ({ ...options, uniqueKey }));

test("a unique key has one running item and one waiting item, with the latest request", () => {
  const property = fc.property(stepsOf(adds), (steps) => {
    const player = new QueuePlayer();
    const open = (key: string | undefined) =>
      player.inState("ready", "delayed", "leased").filter((it) => it.options.uniqueKey === key);
    const pull = () => {
      const item = player.play({ is: "pull" });
      if (item === undefined) return;
      expect(open(item.options.uniqueKey)[0]).toBe(item);
      const last = player.adds.findLastIndex(({ ticket }) => ticket === item.ticket);
      expect(new Set(item.granted)).toEqual(new Set([last]));
    };
    const redriven = new Set<object>();
    for (const step of steps) {
      for (const item of player.inState("dead")) redriven.add(item);
      const last = step.is === "add" ? open(step.options.uniqueKey).at(-1) : undefined;
      if (step.is === "pull") pull();
      else player.play(step);
      if (last !== undefined) {
        const isReplaced = player.adds.at(-1)?.ticket === last.ticket;
        expect(isReplaced).toBe(last.granted.length === 0 && !redriven.has(last));
      }
      for (const key of ["x", "y", "z"]) expect(open(key).length).toBeLessThanOrEqual(2);
    }
    // No item stays blocked.
    for (let round = 0; round < 7; round++) {
      player.rig.elapse(600_000);
      pull();
      player.play({ is: "complete", pick: 0 });
    }
    expect(player.inState("ready", "delayed", "leased")).toEqual([]);
    expect(player.rig.queue.snapshot(player.rig.nowMs)).toMatchObject({ blockedItems: 0 });
  });
  fc.assert(property, { numRuns: 150 });
});

test("a debounced item starts one delay after the last add, and at most after ten delays", () => {
  const property = fc.property(
    fc.array(fc.nat(99), { maxLength: 40 }),
    fc.nat(40),
    (gaps, moveAt) => {
      let rig = new DemandRig();
      const options = { uniqueKey: "x", delayMs: 100 };
      const latestMs = rig.nowMs + 1_000;
      rig.add(options);
      for (const [index, gapMs] of gaps.entries()) {
        if (rig.nowMs + gapMs >= latestMs) break;
        rig.elapse(gapMs);
        if (index === moveAt) rig = restoreQueue(rig, new DemandRig());
        expect(rig.item(rig.add(options))).toMatchObject({
          sequence: 1,
          delayedUntilMs: Math.min(rig.nowMs + 100, latestMs),
        });
      }
    },
  );
  fc.assert(property);
});

test("an add that could overtake others of its ordering key is refused", () => {
  const reply = new DemandRig().tryAdd({ uniqueKey: "x", orderingKey: "account" });
  expect(reply).toMatchObject({ refusal: { code: "INVALID_ARGUMENT" } });
});

test("a replacement is recorded, with its deadline, and can end a delay", () => {
  const rig = new DemandRig();
  rig.add({ uniqueKey: "x", delayMs: 500, deadlineMs: 1_000 });
  rig.queue.trackChanges(true);
  rig.add({ uniqueKey: "x", deadlineMs: 5_000 }, Uint8Array.of(7, 7));
  expect([...rig.queue.takeChanges()]).toEqual([1]);
  expect(rig.queue.record(1, rig.nowMs)).toMatchObject({ state: "ready", deadlineInMs: 5_000 });
  expect(rig.queue.snapshot(rig.nowMs).pendingBytes).toBe(2);
});

test("a full queue accepts a replacement, but not beyond maxBytes", () => {
  const rig = new DemandRig({ queue: { maxItems: 2, maxItemsPerKey: 2, maxBytes: 10 } });
  rig.add({ uniqueKey: "x" });
  rig.add();
  expect(rig.tryAdd({ uniqueKey: "x" }, new Uint8Array(9))).toMatchObject({ created: false });
  expect(rig.tryAdd({ uniqueKey: "x" }, new Uint8Array(10))).toMatchObject({
    refusal: { code: "QUEUE_FULL" },
  });
});

test("a repeat of an add does not overwrite a later request", () => {
  const rig = new DemandRig();
  const origin = (number: number) => ({
    producerId: "p",
    number,
    confirmedThrough: 0,
    isRepeat: false,
  });
  for (const number of [1, 2, 3, 2]) {
    rig.add({ uniqueKey: "x", origin: origin(number) }, Uint8Array.of(number));
  }
  expect(rig.queue.details(1, rig.nowMs)?.request).toEqual(Uint8Array.of(3));
});

test("an item behind a running one shows UNIQUE_KEY_BLOCKED, and a redrive is refused", () => {
  const rig = new DemandRig();
  const worker = rig.provider("worker-0", 9);
  const dead = rig.add({ uniqueKey: "x" });
  worker.reject();
  const { ticket } = rig.item(rig.add({ uniqueKey: "x" }));
  expect(rig.queue.explain(rig.add({ uniqueKey: "x" }), rig.nowMs)?.reasons.slice(0, 1)).toEqual([
    { code: "UNIQUE_KEY_BLOCKED", ticket },
  ]);
  expect(rig.redrive(dead)).toMatchObject({ refusal: { code: "INVALID_ARGUMENT", value: "x" } });
});
