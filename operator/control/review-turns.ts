import { type Rate, TokenBucket, type Reservation } from "../../runtime/pure/token-bucket.ts";
import { networkOf } from "../../runtime/pure/client-network.ts";
import { controlLimits } from "./control-limits.ts";
import { RecentMap } from "../../runtime/pure/recent-map.ts";

/**
 * Rate-limits token reviews, both in total and per source address, so that a client with forged
 * tokens only uses up its own limit. A token that arrives from the address of its own pod has
 * priority, however many other addresses send requests.
 */
export class ReviewTurns {
  readonly #ofAddress: Rate;
  readonly #all = new TokenBucket({
    perSecond: controlLimits.reviewsPerSecond,
    burst: controlLimits.reviewsPerSecond,
  });
  /** An LRU cache. A bucket that is evicted has most likely refilled anyway. */
  readonly #addresses = new RecentMap<string, TokenBucket>(controlLimits.maxReviewedAddresses);

  /** @param perAddress The rate for one address, at most the total rate. */
  constructor(ofAddress: Rate) {
    this.#ofAddress = ofAddress;
  }

  /**
   * Reserves a review within `maxReviewWaitMs`, or says when to try again.
   * @param isFromOwnPod Whether the pod that the token names has this address.
   */
  take(address: string, nowMs: number, isOfPod = false): Reservation {
    const { maxReviewWaitMs, reviewHeadStartMs, reviewsOfPod } = controlLimits;
    const isFirst = isOfPod && this.#bucketOf(`pod ${address}`, reviewsOfPod).take(nowMs).ok;
    if (isFirst) return this.#all.take(nowMs, maxReviewWaitMs);
    const turn = this.#bucketOf(networkOf(address), this.#ofAddress).take(nowMs, maxReviewWaitMs);
    if (!turn.ok) return turn;
    const common = this.#all.take(nowMs, maxReviewWaitMs - reviewHeadStartMs);
    return common.ok ? { ok: true, waitMs: Math.max(turn.waitMs, common.waitMs) } : common;
  }

  #bucketOf(key: string, rate: Rate): TokenBucket {
    const bucket = this.#addresses.get(key) ?? new TokenBucket(rate);
    this.#addresses.set(key, bucket);
    return bucket;
  }
}
