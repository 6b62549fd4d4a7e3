import * as fc from "fast-check";
import { expect, test } from "vitest";
import { counts, durations, rates } from "../../../../../cli/console/page/ticks.ts";

test.each([
  [counts, 0, "0 | 1"],
  [counts, 1, "0 | 1"],
  [counts, 1_300, "0 | 500 | 1,000 | 1,500"],
  [rates, 0.026, "0/min | 1/min | 2/min"],
  [rates, 7, "0/s | 2/s | 4/s | 6/s | 8/s"],
  [durations, 1_200, "0 s | 0.5 s | 1 s | 1.5 s"],
  [durations, 252_000, "0 min | 2 min | 4 min | 6 min"],
])("ticks are round, and have one unit (%#)", (quantity, highest, labels) => {
  expect(
    quantity
      .ticks(highest)
      .map(({ label }) => label)
      .join(" | "),
  ).toBe(labels);
});

test("a few ticks cover every value", async () => {
  const values = fc.double({ min: 0, max: 1e20, noNaN: true });
  await fc.assert(
    fc.property(fc.constantFrom(counts, rates, durations), values, (quantity, highest) => {
      const ticks = quantity.ticks(highest);
      expect(ticks.length).toBeLessThanOrEqual(6);
      expect(ticks.at(-1)?.value).toBeGreaterThanOrEqual(highest * (1 - 1e-9));
    }),
  );
});
