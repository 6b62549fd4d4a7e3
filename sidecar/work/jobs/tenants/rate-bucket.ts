/**
 * The token bucket of a rate limit, as the time at which it will be full (the generic cell rate
 * algorithm). `TokenBucket` cannot be used, because it neither starts empty nor reserves tokens.
 * Without a rate, a bucket always has a token. A grant needs only one, so a cost may leave a debt.
 */
import type { Rate } from "../../../../runtime/pure/token-bucket.ts";
import type { Usage } from "../../core/fairness.ts";

type Bucket = Pick<Usage, "fullAtMs" | "unsent">;

/** The time in which a bucket gains one token. */
export function intervalMs({ perSecond }: Rate): number {
  return 1_000 / perSecond;
}

/** The time in which an empty bucket becomes full. */
export function fillTimeMs(rate: Rate | undefined): number {
  return rate === undefined ? 0 : rate.burst * intervalMs(rate);
}

/** When the bucket has a token that no unsent grant has reserved. */
export function tokenAtMs({ fullAtMs, unsent }: Bucket, rate: Rate | undefined): number {
  if (rate === undefined) return -Infinity;
  if (unsent > rate.burst - 1) return Infinity;
  return fullAtMs - (rate.burst - 1 - unsent) * intervalMs(rate);
}

/** Takes tokens, or with a negative number gives them back. */
export function take(bucket: Bucket, rate: Rate | undefined, tokens: number, nowMs: number): void {
  if (rate === undefined) return;
  bucket.fullAtMs = Math.max(bucket.fullAtMs, nowMs) + tokens * intervalMs(rate);
}

/** How many jobs of this cost the bucket would let start now. */
export function startsOf(bucket: Bucket, rate: Rate | undefined, cost: number, nowMs: number) {
  if (rate === undefined) return Infinity;
  const refilled = (nowMs - tokenAtMs(bucket, rate)) / intervalMs(rate);
  const spare = Math.min(refilled, rate.burst - 1 - bucket.unsent);
  return spare < 0 ? 0 : 1 + Math.floor(spare / cost);
}

/** When a bucket will be full after a change of its rate. It keeps the tokens that it has. */
export function convertedFullAtMs(
  { fullAtMs }: Bucket,
  { from, to }: { readonly from: Rate | undefined; readonly to: Rate | undefined },
  nowMs: number,
): number {
  if (from === undefined || to === undefined) return -Infinity;
  const tokens = from.burst - Math.max(0, fullAtMs - nowMs) / intervalMs(from);
  return nowMs + Math.max(0, to.burst - tokens) * intervalMs(to);
}

export function sameRate(one: Rate | undefined, other: Rate | undefined): boolean {
  return one?.perSecond === other?.perSecond && one?.burst === other?.burst;
}
