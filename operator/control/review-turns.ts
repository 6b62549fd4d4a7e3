/**
 * Whose turn it is to have a token reviewed: so many a second for all, and fewer for each address,
 * so that who shows tokens that nobody issued takes no turns of the others. A pod that shows its
 * token from its own address goes first, however many addresses ask.
 */
import { type Rate, TokenBucket, type Reservation } from "../../runtime/pure/token-bucket.ts";
import { networkOf } from "../../runtime/pure/client-network.ts";
import { controlLimits } from "./control-limits.ts";
import { RecentMap } from "../../runtime/pure/recent-map.ts";

/** Hands out turns, in order. */
export class ReviewTurns {
  readonly #ofAddress: Rate;
  readonly #all = new TokenBucket({
    perSecond: controlLimits.reviewsPerSecond,
    burst: controlLimits.reviewsPerSecond,
  });
  /** Least recently used first: one that is forgotten has most likely all its turns again. */
  readonly #addresses = new RecentMap<string, TokenBucket>(controlLimits.maxReviewedAddresses);

  /** @param ofAddress of one address, at most that of all. */
  constructor(ofAddress: Rate) {
    this.#ofAddress = ofAddress;
  }

  /**
   * Takes a turn after a wait of at most `maxReviewWaitMs`, or says when to try again.
   * @param isOfPod the pod that the token names has this address.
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
