import * as fc from "fast-check";
import { expect, test } from "vitest";
import { IndexedHeap } from "../../../../../runtime/pure/collections/indexed-heap.ts";

interface Member {
  key: number;
  index: number;
}

test("an indexed heap matches a sorted list for any puts, moves and removals", async () => {
  const step = fc.record({
    kind: fc.constantFrom("put", "move", "remove", "pop"),
    which: fc.nat(20),
    key: fc.integer({ min: 0, max: 50 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const heap = new IndexedHeap<Member>({
        before: (left, right) => left.key < right.key,
        indexOf: (member) => member.index,
        setIndex: (member, index) => {
          member.index = index;
        },
      });
      const members = Array.from({ length: 21 }, () => ({ key: 0, index: -1 }));
      const inside = new Set<Member>();
      for (const { kind, which, key } of steps) {
        const member = members[which];
        if (member === undefined) continue;
        if (kind === "put" || kind === "move") {
          member.key = key;
          heap.put(member);
          inside.add(member);
        } else if (kind === "remove") {
          heap.remove(member);
          inside.delete(member);
        } else {
          const first = heap.pop();
          const least = Math.min(...[...inside].map((one) => one.key));
          expect(first?.key ?? Infinity).toBe(least);
          if (first !== undefined) inside.delete(first);
        }
        expect(heap.size).toBe(inside.size);
        expect(members.filter((one) => one.index >= 0 !== inside.has(one))).toEqual([]);
        const least = Math.min(...[...inside].map((one) => one.key));
        expect(heap.peek()?.key ?? Infinity).toBe(least);
      }
    }),
  );
});
