import { type Rate, TokenBucket, type Reservation } from "../../runtime/pure/token-bucket.ts";
import { networkOf } from "../../runtime/pure/client-network.ts";
import { controlLimits } from "./control-limits.ts";
import { RecentMap } from "../../runtime/pure/recent-map.ts";

/**
 * Rate-limits token reviews, both in total and per source address, so that a client with forged
 * tokens only uses up its own limit. A token that arrives from the address of its own pod has
 * priority, however many other addresses send requests.
 */
export class ReviewLimiter {
  readonly #perAddress: Rate;
  readonly #total = new TokenBucket({
    perSecond: controlLimits.reviewsPerSecond,
    burst: controlLimits.reviewsPerSecond,
  });
  /** An LRU cache. A bucket that is evicted has most likely refilled anyway. */
  readonly #addresses = new RecentMap<string, TokenBucket>(controlLimits.maxReviewedAddresses);

  /** @param perAddress The rate for one address, at most the total rate. */
  constructor(perAddress: Rate) {
    this.#perAddress = perAddress;
  }

  /**
   * Reserves a review within `maxReviewWaitMs`, or says when to try again.
   * @param isFromOwnPod Whether the pod that the token names has this address.
   */
  take(address: string, nowMs: number, isFromOwnPod = false): Reservation {
    const { maxReviewWaitMs, reviewHeadStartMs, priorityReviewsPerPod } = controlLimits;
    const hasPriority =
      isFromOwnPod && this.#bucketOf(`pod ${address}`, priorityReviewsPerPod).take(nowMs).ok;
    if (hasPriority) return this.#total.take(nowMs, maxReviewWaitMs);
    const own = this.#bucketOf(networkOf(address), this.#perAddress).take(nowMs, maxReviewWaitMs);
    if (!own.ok) return own;
    const total = this.#total.take(nowMs, maxReviewWaitMs - reviewHeadStartMs);
    return total.ok ? { ok: true, waitMs: Math.max(own.waitMs, total.waitMs) } : total;
  }

  #bucketOf(key: string, rate: Rate): TokenBucket {
    const bucket = this.#addresses.get(key) ?? new TokenBucket(rate);
    this.#addresses.set(key, bucket);
    return bucket;
  }
}
