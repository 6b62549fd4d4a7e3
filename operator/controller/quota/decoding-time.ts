/** A rate limit on the time that the operator spends decoding the contracts of one namespace. */
import type { Clock } from "../../../runtime/pure/ports.ts";
import { TokenBucket } from "../../../runtime/pure/token-bucket.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import { LaterError } from "../loops/rejections.ts";

/**
 * Milliseconds of decoding: in a burst, and in each second after it. One descriptor set may take a
 * tenth of a second, during which no other namespace is served.
 */
const decoding = { burst: 5_000, perSecond: 100 } as const;
/** One set is charged at most this, because the machine may have been paused meanwhile. */
const maxChargeMs = 200;
/** The requeue delay of a resource whose decoding was postponed. */
const retryMs = { min: 5_000, spread: 30_000 } as const;
/** The limit of namespaces that have a bucket. */
const maxNamespaces = 1_000;

/** A token bucket of decoding time for each namespace. */
export class DecodingTime {
  readonly #clock: Clock;
  readonly #buckets = new RecentMap<string, TokenBucket>(maxNamespaces);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Decodes a descriptor set, and charges the time to its namespace.
   * @throws {LaterError} if the namespace has used up its time.
   */
  spend<T>(namespace: string, content: Uint8Array, decode: (content: Uint8Array) => T): T {
    const bucket = this.#buckets.get(namespace) ?? new TokenBucket(decoding);
    this.#buckets.set(namespace, bucket);
    const beganMs = this.#clock.nowMs();
    if (bucket.waitMs(beganMs) > 0) {
      // The delays differ, so that thousands of resources do not come back together.
      const afterMs = retryMs.min + ((content.at(-1) ?? 0) / 256) * retryMs.spread;
      throw new LaterError("many contracts of this namespace have changed lately", afterMs);
    }
    const decoded = decode(content);
    const tookMs = Math.min(this.#clock.nowMs() - beganMs, maxChargeMs);
    for (let ms = 0; ms < tookMs; ms += 1) bucket.take(beganMs, Infinity);
    return decoded;
  }
}
