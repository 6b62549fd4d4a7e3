import * as fc from "fast-check";
import { expect, test } from "vitest";
import { paginate } from "../../../../../sidecar/http/bodies/page.ts";

const itself = (entry: string): string => entry;

test("pagination returns every remaining entry once, in order, despite changes between pages", async () => {
  const strings = fc.uniqueArray(fc.string(), { maxLength: 30 });
  await fc.assert(
    fc.property(
      strings,
      fc.array(strings, { minLength: 1, maxLength: 9 }),
      fc.integer({ min: 1, max: 7 }),
      (staying, passing, limit) => {
        const seen: string[] = [];
        let cursor: string | undefined;
        for (let turn = 0; turn === 0 || cursor !== undefined; turn += 1) {
          const all = new Set([...(passing[turn % passing.length] ?? []), ...staying]);
          const query = { limit, ...(cursor === undefined ? {} : { cursor }) };
          const { entries, next } = paginate([...all], itself, query);
          expect(entries.length).toBeLessThanOrEqual(limit);
          seen.push(...entries);
          expect(seen).toEqual([...new Set(seen)].sort());
          cursor = next;
        }
        expect(staying.filter((entry) => !seen.includes(entry))).toEqual([]);
      },
    ),
  );
});

test("removing the cursor's entry neither skips nor repeats another entry", () => {
  const first = paginate(["a", "b", "c", "d"], itself, { limit: 2 });
  expect(first).toEqual({ entries: ["a", "b"], next: "b" });
  expect(paginate(["a", "c", "d"], itself, { limit: 2, cursor: "b" })).toEqual({
    entries: ["c", "d"],
  });
});
