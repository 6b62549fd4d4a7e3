/**
 * The token bucket of a rate limit, as the time at which it will be full (the generic cell rate
 * algorithm). `TokenBucket` cannot be used, because it neither starts empty nor reserves tokens.
 * Without a rate, a bucket always has a token.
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
  if (unsent >= rate.burst) return Infinity;
  return fullAtMs - (rate.burst - 1 - unsent) * intervalMs(rate);
}

/** Uses a token that a grant has reserved. */
export function useToken(bucket: Bucket, rate: Rate | undefined, nowMs: number): void {
  bucket.unsent -= 1;
  if (rate !== undefined) bucket.fullAtMs = Math.max(bucket.fullAtMs, nowMs) + intervalMs(rate);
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
