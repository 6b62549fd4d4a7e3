import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DelayQueue, type DelayQueueMember } from "../../../../operator/reconcile/delay-queue.ts";

test("a delay queue returns ready members in rank order, like a sorted list", async () => {
  const step = fc.record({
    kind: fc.constantFrom("add", "remove", "take"),
    which: fc.nat({ max: 9 }),
    delayMs: fc.integer({ min: -20, max: 50 }),
    rank: fc.nat({ max: 1_000_000 }),
    passMs: fc.nat({ max: 20 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: "max" }), (steps) => {
      const line = new DelayQueue<DelayQueueMember>();
      const members = Array.from({ length: 10 }, () => ({ readyAtMs: 0, rank: 0, heapIndex: -1 }));
      let inside: DelayQueueMember[] = [];
      let nowMs = 0;
      for (const [index, { kind, which, delayMs, rank, passMs }] of steps.entries()) {
        nowMs += passMs;
        const member = members[which];
        if (member === undefined) continue;
        if (kind === "add" && !inside.includes(member)) {
          // No two have the same rank.
          Object.assign(member, { readyAtMs: nowMs + delayMs, rank: rank * 1_000 + index });
          line.add(member, nowMs);
          inside.push(member);
        } else if (kind === "remove") {
          if (inside.includes(member)) line.remove(member);
          inside = inside.filter((it) => it !== member);
        } else if (kind === "take") {
          const ready = inside.filter(({ readyAtMs }) => readyAtMs <= nowMs);
          const expected = ready.toSorted((left, right) => left.rank - right.rank)[0];
          expect(line.take(nowMs)).toBe(expected);
          inside = inside.filter((it) => it !== expected);
        }
        const times = inside.map(({ readyAtMs }) => Math.max(readyAtMs, nowMs));
        expect(line.nextMs(nowMs)).toBe(Math.min(...times));
      }
    }),
  );
});
