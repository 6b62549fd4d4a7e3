import { expect, test } from "vitest";
import { controlLimits } from "../../../../../operator/control/control-limits.ts";
import { ReviewLimiter } from "../../../../../operator/control/identity/token-reviewer.ts";

const ofAddress = { perSecond: 10, burst: 20 };

/** How many turns without a wait there are. */
function atOnce(turns: ReviewLimiter, address: () => string, nowMs = 0): number {
  for (let count = 0; ; count++) {
    const turn = turns.take(address(), nowMs);
    if (!turn.ok || turn.waitMs > 0) return count;
  }
}

test("the burst is 20 reviews for one address and 50 in total", () => {
  const turns = new ReviewLimiter(ofAddress);
  expect(atOnce(turns, () => "a")).toBe(20);
  let index = 0;
  // The 21st of the first address waits, and has its turn of all.
  expect(atOnce(turns, () => `b-${index++}`)).toBe(29);
});

test("addresses in one IPv6 /64 share a rate limit", () => {
  const turns = new ReviewLimiter(ofAddress);
  let index = 0;
  expect(atOnce(turns, () => `fd00:0:0:1::${(index++).toString(16)}`)).toBe(20);
});

test("an address gets 10 reviews a second, and a request waits at most 5 s", () => {
  const turns = new ReviewLimiter(ofAddress);
  const taken = Array.from({ length: 100 }, () => turns.take("a", 0));
  const waits = taken.flatMap((turn) => (turn.ok ? [turn.waitMs] : []));
  expect(waits).toHaveLength(70);
  expect(waits.slice(19, 22)).toEqual([0, 100, 200]);
  expect(taken.at(-1)).toEqual({ ok: false, retryAfterMs: 100 });
  expect(turns.take("a", 100)).toEqual({ ok: true, waitMs: 5_000 });
});

test("the least recently used address is forgotten when too many are tracked", () => {
  // Of one address a turn in 100 s; those of all are whole again after 10 s.
  const turns = new ReviewLimiter({ perSecond: 0.01, burst: 1 });
  expect(turns.take("a", 0).ok).toBe(true);
  const others = (name: string, count: number, nowMs: number): void => {
    for (let index = 0; index < count; index++) turns.take(`${name}-${index}`, nowMs);
  };
  others("b", controlLimits.maxReviewedAddresses - 1, 0);
  expect(turns.take("a", 10_000).ok).toBe(false);
  others("c", controlLimits.maxReviewedAddresses, 10_000);
  expect(turns.take("a", 20_000).ok).toBe(true);
});
