import * as fc from "fast-check";
import { expect, test } from "vitest";
import { packTtl, unpackTtl } from "../../../../../sidecar/sessions/table/slots.ts";

const minuteMs = 60_000;
const dayMs = 1_440 * minuteMs;

test("a TTL packs into 18 bits and unpacks at most 2.5 percent longer", async () => {
  await fc.assert(
    fc.property(fc.double({ min: 1, max: 36_500 * dayMs, noNaN: true }), (ttlMs) => {
      const packed = packTtl(ttlMs);
      expect(packed).toBeLessThan(2 ** 18);
      const back = unpackTtl(packed) ?? 0;
      expect(back).toBeGreaterThanOrEqual(ttlMs);
      expect(back).toBeLessThanOrEqual(Math.ceil(ttlMs) * 1.025);
    }),
  );
});

test.each([1, 1_500, minuteMs, 30 * minuteMs, dayMs, 14 * dayMs, 30 * dayMs, 365 * dayMs])(
  "a TTL of %d ms round-trips exactly",
  (ttlMs) => {
    expect(unpackTtl(packTtl(ttlMs))).toBe(ttlMs);
  },
);

test("an absent TTL round-trips as absent", () => {
  expect(unpackTtl(packTtl(undefined))).toBeUndefined();
});
