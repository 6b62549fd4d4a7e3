import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compareStamps, noStamp, stampAfter, stampMs } from "../../../../runtime/pure/stamp.ts";

const times = fc.integer({ min: 1, max: 2 ** 47 });

test("a version follows the clock and is later than the previous one, even if the clock goes back", async () => {
  await fc.assert(
    fc.property(fc.array(times, { minLength: 1, maxLength: 30 }), (clock) => {
      let last = noStamp;
      for (const nowMs of clock) {
        const next = stampAfter(nowMs, last);
        expect(compareStamps(next, last)).toBeGreaterThan(0);
        expect(compareStamps(last, next)).toBeLessThan(0);
        expect(stampMs(next)).toBeGreaterThanOrEqual(nowMs);
        if (nowMs > stampMs(last)) expect(stampMs(next)).toBe(nowMs);
        last = next;
      }
    }),
  );
});

test("a stopped clock gives 65,536 versions per millisecond, then moves to the next", () => {
  let last = stampAfter(1_000, noStamp);
  for (let count = 1; count < 65_536; count += 1) last = stampAfter(1_000, last);
  expect(stampMs(last)).toBe(1_000);
  expect(stampMs(stampAfter(1_000, last))).toBe(1_001);
});

test("a version compares equal whether its words are read as signed or unsigned", () => {
  expect(compareStamps({ low: -1, high: 0 }, { low: 4_294_967_295, high: 0 })).toBe(0);
  expect(stampMs({ low: -1, high: 0 })).toBe(65_535);
});
