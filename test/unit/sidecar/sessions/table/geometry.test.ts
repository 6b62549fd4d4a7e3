import { describe, expect, test } from "vitest";
import { geometryOf, layoutOf, requestOf } from "../../../../../sidecar/sessions/table/geometry.ts";

test("a table of 100,000 entries has a quarter more slots, in sets of 16", () => {
  const geometry = geometryOf({ entryCount: 100_000, entrySizeBytes: 320 });
  expect(geometry).toEqual({ sets: 7_813, slotBytes: 320 });
  expect(layoutOf(geometry)).toMatchObject({
    countersAt: 4_096,
    controlsAt: 36_736,
    slotsAt: 1_143_168,
    fileBytes: 41_145_728,
  });
});

test("the smallest table has two sets, and word-aligned slots", () => {
  const least = geometryOf({ entryCount: 1, entrySizeBytes: 65 });
  expect(least).toEqual({ sets: 2, slotBytes: 72 });
});

test("a geometry round-trips through the request derived from it", () => {
  for (let entryCount = 1; entryCount < 5_000; entryCount += 7) {
    const geometry = geometryOf({ entryCount, entrySizeBytes: 100 });
    expect(geometryOf(requestOf(geometry))).toEqual(geometry);
  }
});

describe("an invalid table size", () => {
  test.each([
    [{ entryCount: 0, entrySizeBytes: 320 }, "entryCount is 0. It must be a whole number from 1"],
    [{ entryCount: 1.5, entrySizeBytes: 320 }, "entryCount is 1.5. It must be"],
    [{ entryCount: 67_108_865, entrySizeBytes: 320 }, "to 67108864"],
    [
      { entryCount: 1, entrySizeBytes: 63 },
      "entrySizeBytes is 63. It must be a whole number from 64",
    ],
    [{ entryCount: 1, entrySizeBytes: 1_048_577 }, "to 1048576"],
  ])("is refused: %o", (request, words) => {
    expect(() => geometryOf(request)).toThrow(words);
  });
});
