/**
 * Authenticates tokens with as few requests to the API server as possible:
 * - An accepted token is cached by its hash until it expires, and a refused one for a few seconds.
 * - Concurrent calls for the same token share one request.
 * - Malformed and expired tokens are rejected locally.
 * - Requests are limited to 50 a second, and each source address gets only a share of them.
 */
import { createHash } from "node:crypto";
import { type Refusal, RefusalCode } from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Logger, Timers, WallClock } from "../../../runtime/index.ts";
import { controlLimits } from "../control-limits.ts";
import type { ReviewResult } from "../metrics.ts";
import { type PodIdentity, podIdentityOf, tokenAudience } from "./pod-identity.ts";
import type { TokenReviews, TokenReviewStatus } from "../ports.ts";
import { type Rate, type Reservation, TokenBucket } from "../../../runtime/pure/token-bucket.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import { refusal } from "../refusal.ts";
import { parseToken } from "./token-claims.ts";
import { networkOf } from "../../../runtime/pure/client-network.ts";

/** The identity behind a token, or the refusal to send. */
export type Review =
  | {
      readonly ok: true;
      readonly identity: PodIdentity;
      /** Greater than 0. */
      readonly expiresInMs: number;
    }
  | { readonly ok: false; readonly refusal: Refusal };

export interface TokenReviewerComponents {
  readonly reviews: TokenReviews;
  /** Monotonic. */
  readonly clock: Clock;
  /** Needed because a token's expiry is a wall-clock time. */
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly log: Logger;
  /** Called for each token. `remembered` means that it needed no request of its own. */
  readonly onReviewed: (result: ReviewResult) => void;
  /** Returns a pod's addresses according to the API server, or none if the pod is not known. */
  readonly addressesOf: (podUid: string) => readonly string[];
  /** The rate limit on reviews per address. @default controlLimits.reviewsPerAddress */
  readonly reviewsPerAddress?: Rate | undefined;
}

export interface PresentedToken {
  readonly token: string;
  /** The address that the token was sent from. */
  readonly address: string;
}

type CachedReview =
  | { readonly ok: true; readonly identity: PodIdentity; readonly untilMs: number }
  | { readonly ok: false; readonly refusal: Refusal; readonly untilMs: number };

export class TokenReviewer {
  readonly #components: TokenReviewerComponents;
  readonly #limiter: ReviewLimiter;
  /** An LRU cache keyed by the token's SHA-256, so that no token is stored. */
  readonly #accepted = new RecentMap<string, CachedReview & { ok: true }>(
    controlLimits.maxAcceptedTokens,
  );
  readonly #refused = new RecentMap<string, CachedReview & { ok: false }>(
    controlLimits.maxRefusedTokens,
  );
  readonly #inFlight = new Map<string, { readonly pending: Promise<Review>; waiting: number }>();

  constructor(components: TokenReviewerComponents) {
    this.#components = components;
    this.#limiter = new ReviewLimiter(
      components.reviewsPerAddress ?? controlLimits.reviewsPerAddress,
    );
  }

  /** Never rejects. Waits at most 5 s for the rate limiter, and then for the API server. */
  async review(presented: PresentedToken): Promise<Review> {
    const { onReviewed } = this.#components;
    const { token } = presented;
    if (token.length > controlLimits.maxTokenBytes) {
      const { length } = token;
      onReviewed("refused");
      return tokenRefused(`it has ${length.toString()} characters, allowed are 16384`);
    }
    const hash = createHash("sha256").update(token).digest("hex");
    const inFlight = this.#inFlight.get(hash);
    if (inFlight !== undefined) inFlight.waiting += 1;
    if (inFlight !== undefined && inFlight.waiting > controlLimits.maxWaitingForReview) {
      onReviewed("limited");
      return reviewLimit(controlLimits.maxReviewWaitMs);
    }
    const cached = this.#fromCache(hash) ?? inFlight?.pending;
    if (cached !== undefined) {
      onReviewed("remembered");
      return cached;
    }
    const pending = this.#requestReview(presented, hash).finally(() => this.#inFlight.delete(hash));
    this.#inFlight.set(hash, { pending, waiting: 1 });
    const reviewed = await pending;
    onReviewed(resultOf(reviewed));
    return reviewed;
  }

  /** Evicts the tokens of a deleted pod, which are no longer valid. Walks the whole cache. */
  forget(podUid: string): void {
    for (const [hash, { identity }] of this.#accepted) {
      if (identity.podUid === podUid) this.#accepted.delete(hash);
    }
  }

  #fromCache(hash: string): Review | undefined {
    const nowMs = this.#components.clock.nowMs();
    const refused = this.#refused.get(hash);
    if (refused !== undefined) {
      if (refused.untilMs > nowMs) return refused;
      this.#refused.delete(hash);
    }
    const cached = this.#accepted.get(hash);
    // An expired token is reviewed again, so that the API server's clock decides and not ours.
    if (cached === undefined || cached.untilMs <= nowMs) return undefined;
    this.#accepted.set(hash, cached);
    return { ok: true, identity: cached.identity, expiresInMs: cached.untilMs - nowMs };
  }

  async #requestReview({ token, address }: PresentedToken, hash: string): Promise<Review> {
    const { addressesOf, clock, reviews, timers, wallClock } = this.#components;
    const read = parseToken(token, wallClock.nowEpochMs());
    if (!read.ok) return tokenRefused(read.reason);
    const isFromOwnPod = addressesOf(read.podUid).includes(address.replace(/^::ffff:/, ""));
    const permit = this.#limiter.take(address, clock.nowMs(), isFromOwnPod);
    if (!permit.ok) return reviewLimit(permit.retryAfterMs);
    if (permit.waitMs > 0) {
      await new Promise<void>((resolve) => timers.after(permit.waitMs, resolve));
    }
    let status: TokenReviewStatus;
    try {
      status = await reviews.review(token, tokenAudience);
    } catch (error) {
      this.#components.log.warn({ err: error }, "the API server cannot check tokens");
      return reviewUnavailable();
    }
    return this.#cache(read.expiresAtMs, hash, status);
  }

  #cache(expiresAtMs: number, hash: string, status: TokenReviewStatus): Review {
    const { clock, wallClock } = this.#components;
    const nowMs = clock.nowMs();
    const read = podIdentityOf(status);
    if (!read.ok) {
      const result = tokenRefused(read.reason);
      const untilMs = nowMs + controlLimits.refusedTokenMs;
      this.#refused.set(hash, { ...result, untilMs });
      return result;
    }
    // The API server has just accepted it, so allow at least a second whatever our clock says.
    const expiresInMs = Math.max(1_000, expiresAtMs - wallClock.nowEpochMs());
    const { identity } = read;
    const untilMs = nowMs + expiresInMs;
    this.#accepted.set(hash, { ok: true, identity, untilMs });
    return { ok: true, identity, expiresInMs };
  }
}

function resultOf(reviewed: Review): ReviewResult {
  if (reviewed.ok) return "accepted";
  if (reviewed.refusal.code === RefusalCode.REVIEW_LIMIT) return "limited";
  return reviewed.refusal.code === RefusalCode.REVIEW_UNAVAILABLE ? "unavailable" : "refused";
}

function tokenRefused(reason: string): Review & { ok: false } {
  const message =
    `The token was refused: ${reason}. Mount a projected ServiceAccount token with the ` +
    `audience ${tokenAudience}, and send the current one.`;
  return { ok: false, refusal: refusal(RefusalCode.TOKEN_REFUSED, message) };
}

function reviewLimit(retryAfterMs: number): Review {
  const { maxReviewWaitMs, reviewsPerAddress, reviewsPerSecond } = controlLimits;
  const message =
    `The operator has too many tokens to check. It checks ${reviewsPerSecond.toString()} a ` +
    `second, and ${reviewsPerAddress.perSecond.toString()} from one address, with a wait of ` +
    `at most ${maxReviewWaitMs.toString()} ms. Try again later.`;
  return { ok: false, refusal: refusal(RefusalCode.REVIEW_LIMIT, message, { retryAfterMs }) };
}

function reviewUnavailable(): Review {
  const message = "The API server cannot check tokens now. Try again later.";
  const details = { retryAfterMs: 1_000 };
  return { ok: false, refusal: refusal(RefusalCode.REVIEW_UNAVAILABLE, message, details) };
}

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
