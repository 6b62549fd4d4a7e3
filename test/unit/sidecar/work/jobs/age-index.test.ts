import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Age, AgeIndex } from "../../../../../sidecar/work/jobs/age-index.ts";

test("the index lists the same as a sorted list, from any age, after any adds and removes", async () => {
  const change = fc.record({ createdAtMs: fc.nat(60), removed: fc.option(fc.nat(), { freq: 2 }) });
  const changes = fc.array(change, { minLength: 300, maxLength: 900, size: "max" });
  const age = fc.record({ createdAtMs: fc.nat(61), sequence: fc.nat(900) });
  const compare = (one: Age, other: Age) =>
    one.createdAtMs - other.createdAtMs || one.sequence - other.sequence;
  await fc.assert(
    fc.property(changes, age, (all, from) => {
      const index = new AgeIndex<Age>();
      const members: Age[] = [];
      for (const [sequence, { createdAtMs, removed }] of all.entries()) {
        for (const member of [sequence, sequence + 0.5].map((it) => ({
          createdAtMs,
          sequence: it,
        }))) {
          members.push(member);
          index.add(member);
        }
        if (removed === null) continue;
        for (const member of members.splice(removed % members.length, 2)) index.remove(member);
      }
      const older = members.filter((it) => compare(it, from) < 0);
      expect([...index.olderThan(from)]).toEqual(older.sort(compare).reverse());
      expect(index.size).toBe(members.length);
      for (const member of members) index.remove(member);
      expect([...index.olderThan({ createdAtMs: Infinity, sequence: 0 })]).toEqual([]);
    }),
    { numRuns: 40 },
  );
});
