import * as fc from "fast-check";
import { expect, test } from "vitest";
import { TokenBucket } from "../../../../runtime/pure/token-bucket.ts";

test("a token bucket allows a burst at once, then the average rate", () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 3 });
  for (let count = 0; count < 3; count++) expect(bucket.take(0)).toEqual({ ok: true, waitMs: 0 });
  expect(bucket.take(0)).toEqual({ ok: false, retryAfterMs: 100 });
  expect(bucket.take(100)).toEqual({ ok: true, waitMs: 0 });
});

test("waitMs returns the time until the next token without taking it", () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 1 });
  expect([bucket.waitMs(0), bucket.waitMs(0)]).toEqual([0, 0]);
  bucket.take(0);
  expect([0, 60, 100, 500].map((atMs) => bucket.waitMs(atMs))).toEqual([100, 40, 0, 0]);
});

test("tokens can be reserved ahead, in order, up to the caller's maximum wait", () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 1 });
  const turns = [0, 1, 2, 3].map(() => bucket.take(0, 200));
  expect(turns).toEqual([
    { ok: true, waitMs: 0 },
    { ok: true, waitMs: 100 },
    { ok: true, waitMs: 200 },
    { ok: false, retryAfterMs: 100 },
  ]);
});

test("a token bucket never grants more than burst plus rate in one second", async () => {
  const gaps = fc.array(fc.nat({ max: 300 }), { maxLength: 200, size: "max" });
  await fc.assert(
    fc.property(
      gaps,
      fc.integer({ min: 1, max: 50 }),
      fc.integer({ min: 1, max: 20 }),
      (all, perSecond, burst) => {
        const bucket = new TokenBucket({ perSecond, burst });
        const taken: number[] = [];
        let nowMs = 0;
        for (const gap of all) {
          nowMs += gap;
          if (bucket.take(nowMs).ok) taken.push(nowMs);
        }
        for (const fromMs of taken) {
          const within = taken.filter((at) => at >= fromMs && at < fromMs + 1_000).length;
          expect(within).toBeLessThanOrEqual(burst + perSecond);
        }
      },
    ),
  );
});
