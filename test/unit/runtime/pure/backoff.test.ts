import { expect, test } from "vitest";
import { JitteredBackoff, backoffCeilingMs } from "../../../../runtime/pure/backoff.ts";

test("the backoff grows with each consecutive failure, up to the maximum", () => {
  const backoff = { initialMs: 100, maxMs: 1_000 };
  const waits = [1, 2, 3, 4, 5, 5_000].map((failures) => backoffCeilingMs(backoff, failures));
  expect(waits).toEqual([100, 200, 400, 800, 1_000, 1_000]);
  expect(backoffCeilingMs({ ...backoff, factor: 1 }, 50)).toBe(100);
});

test("a jittered backoff waits between half and all of the current ceiling", () => {
  const options = { initialMs: 100, maxMs: 800 };
  const least = new JitteredBackoff(options, { next: () => 0 });
  const most = new JitteredBackoff(options, { next: () => 0.999_999 });
  const waits = (backoff: JitteredBackoff): number[] =>
    Array.from({ length: 5 }, () => Math.round(backoff.nextMs()));
  expect(waits(least)).toEqual([50, 100, 200, 400, 400]);
  expect(waits(most)).toEqual([100, 200, 400, 800, 800]);
  least.reset();
  expect(least.nextMs()).toBe(50);
});
