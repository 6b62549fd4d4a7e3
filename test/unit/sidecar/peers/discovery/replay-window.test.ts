import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ReplayWindow } from "../../../../../sidecar/peers/discovery/replay-window.ts";

describe("a replay window", () => {
  test("accepts each number once, even out of order", () => {
    const window = new ReplayWindow();
    const answers = [1, 3, 3, 2, 2, 1].map((n) => window.accept(n));
    expect(answers).toEqual(["new", "new", "duplicate", "new", "duplicate", "duplicate"]);
  });

  test("rejects a number 256 behind the highest, and accepts one 255 behind", () => {
    const window = new ReplayWindow();
    window.accept(1000);
    expect(window.accept(744)).toBe("old");
    expect(window.accept(745)).toBe("new");
  });

  test("accepts a number that a large jump has skipped", () => {
    const window = new ReplayWindow();
    window.accept(1);
    window.accept(100_000);
    expect(window.accept(100_000 - 255)).toBe("new");
  });

  test("agrees with a set of all numbers seen", async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 1, max: 900 }), { maxLength: 400 }), (numbers) => {
        const window = new ReplayWindow();
        const seen = new Set<number>();
        let highest = 0;
        for (const n of numbers) {
          const expected = n + 256 <= highest ? "old" : seen.has(n) ? "duplicate" : "new";
          expect(window.accept(n)).toBe(expected);
          seen.add(n);
          highest = Math.max(highest, n);
        }
      }),
    );
  });
});
