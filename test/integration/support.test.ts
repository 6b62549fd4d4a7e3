import { describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { FakeClock } from "../support/fake-clock.ts";
import { SeededRandom } from "../support/seeded-random.ts";
import { skipUnless, suiteAction } from "../support/skip-unless.ts";

describe("eventually", () => {
  test("resolves as soon as the probe does, and retries when the probe throws", async () => {
    let calls = 0;
    const answer = await eventually(
      () => {
        calls += 1;
        if (calls < 3) throw new Error("not yet");
        return calls;
      },
      { intervalMs: 1 },
    );
    expect(answer).toBe(3);
  });

  test("reports the awaited condition and the last error at the deadline", async () => {
    const never = eventually(
      () => {
        throw new Error("2 of 3 there");
      },
      { timeoutMs: 5, intervalMs: 1, what: "the third worker" },
    );
    await expect(never).rejects.toThrow(
      "the third worker did not come true within 5 ms: 2 of 3 there",
    );
  });

  test("retries when the probe returns false", async () => {
    const never = eventually(() => false, { timeoutMs: 5, intervalMs: 1 });
    await expect(never).rejects.toThrow("within 5 ms");
  });
});

describe("FakeClock", () => {
  test("moves only when it is advanced, and never backwards", () => {
    const clock = new FakeClock(10);
    expect(clock.advance(5)).toBe(15);
    expect(clock.advanceTo(20)).toBe(20);
    expect(clock.nowMs()).toBe(20);
    expect(() => clock.advance(-1)).toThrow("does not go back");
  });
});

describe("SeededRandom", () => {
  test("replays from its seed, and another seed gives another run", () => {
    const run = (seed: number): number[] => {
      const random = new SeededRandom(seed);
      return Array.from({ length: 20 }, () => random.integer(0, 9));
    };
    expect(run(7)).toEqual(run(7));
    expect(run(7)).not.toEqual(run(8));
  });

  test("is uniform over its range, both ends included", () => {
    const random = new SeededRandom(1);
    const counts = [0, 0, 0, 0];
    for (let draw = 0; draw < 40_000; draw++) {
      const value = random.integer(0, 3);
      counts[value] = (counts[value] ?? 0) + 1;
    }
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(400);
  });
});

describe("skipUnless", () => {
  test("skips on a developer's machine and fails with CI=true", () => {
    expect(suiteAction(true, true)).toBe("run");
    expect(suiteAction(false, false)).toBe("skip");
    expect(suiteAction(false, true)).toBe("fail");
  });

  skipUnless(true, "never said")("a suite whose condition holds", () => {
    test("runs", () => expect(true).toBe(true));
  });
});
