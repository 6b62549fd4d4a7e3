import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Entry, partitionOf } from "../../../../../sidecar/sessions/store/records/index.ts";
import { mergeSearchResults } from "../../../../../sidecar/sessions/ring/index.ts";

const keys = Array.from({ length: 40 }, (_, index) => `session ${String(index)}`).toSorted(
  (one, other) => partitionOf(one) - partitionOf(other) || (one < other ? -1 : 1),
);

function entryOf(key: string, version: number): Entry {
  const firstVersion = { low: 0, high: 1 };
  return [
    key,
    { firstVersion, version: { low: version, high: 1 }, expiresAtMs: 1, hardExpiresAtMs: 1 },
  ];
}

/** What an owner has of each key, 0: nothing; and how many entries it tells at most. */
const owner = fc.record({
  versions: fc.array(fc.nat(2), { minLength: keys.length, maxLength: keys.length }),
  most: fc.integer({ min: 1, max: keys.length }),
});

test("merging the owners' search pages yields each key once, in its newest version", async () => {
  await fc.assert(
    fc.property(fc.array(owner, { minLength: 1, maxLength: 4 }), (owners) => {
      const found: Entry[] = [];
      let after = -1;
      for (;;) {
        const parts = owners.map(({ versions, most }) => {
          const rest = keys.flatMap((key, at) => {
            const version = versions[at] ?? 0;
            return at > after && version > 0 ? [entryOf(key, version)] : [];
          });
          return { entries: rest.slice(0, most), isComplete: rest.length <= most };
        });
        const page = mergeSearchResults(parts);
        found.push(...page.entries);
        if (page.isComplete) break;
        after = keys.indexOf(page.entries.at(-1)?.[0] ?? expect.fail("a page goes nowhere"));
      }
      const versionsOf = (at: number): number[] => owners.map(({ versions }) => versions[at] ?? 0);
      const expected = keys.flatMap((key, at) => {
        const newest = Math.max(...versionsOf(at));
        return newest > 0 ? [entryOf(key, newest)] : [];
      });
      expect(found).toEqual(expected);
    }),
  );
});
