/**
 * Decides whose outcome is evicted when a limit is exceeded, and whose dead job or idempotency key
 * if the manifest limits their number. The tenant that has most loses its oldest, so a flood
 * evicts only its own.
 *
 * That holds only while the tenant has over a tenth of the limit. Otherwise the oldest of all is
 * evicted. Without this exception, many small tenants that have long been idle would fill the
 * limit, and an active one would lose its new entries at once.
 */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";

/**
 * Outcomes and keys are evicted together, once they exceed their limit by this share of it, or no
 * outcome has come for this long. Otherwise each would cost a tick and a trip to the backup.
 */
export const evictionBatch = { share: 0.01, delayMs: 1_000 } as const;

export type Measure = "count" | "bytes";

/** Whether the tenant that has most must lose its own entries. */
export function hasUnprotectedShare(own: number, limit: number): boolean {
  return own > limit / 10;
}

/** The entries of one tenant. `peek` returns the oldest. */
export interface AgeOrder<T> {
  put(entry: T): void;
  remove(entry: T): void;
  peek(): T | undefined;
}

interface Share<T> {
  readonly entries: AgeOrder<T>;
  count: number;
  bytes: number;
  /** The rank of its oldest entry. Among tenants that have as much, the lowest loses. */
  oldestRank: number;
  countIndex: number;
  bytesIndex: number;
}

/** Each change costs O(log n) in the number of tenants, besides that of its `AgeOrder`. */
export class RetentionShares<T> {
  readonly #newOrder: () => AgeOrder<T>;
  readonly #rankOf: (entry: T) => number;
  /** No share is empty. */
  readonly #byTenant = new ChurnMap<string | undefined, Share<T>>();
  readonly #byCount = new IndexedHeap<Share<T>>({
    before: (one, other) => (other.count - one.count || one.oldestRank - other.oldestRank) < 0,
    indexOf: (share) => share.countIndex,
    setIndex: (share, index) => {
      share.countIndex = index;
    },
  });
  readonly #byBytes = new IndexedHeap<Share<T>>({
    before: (one, other) => (other.bytes - one.bytes || one.oldestRank - other.oldestRank) < 0,
    indexOf: (share) => share.bytesIndex,
    setIndex: (share, index) => {
      share.bytesIndex = index;
    },
  });

  /** @param rankOf is lower for an older entry. */
  constructor(newOrder: () => AgeOrder<T>, rankOf: (entry: T) => number) {
    this.#newOrder = newOrder;
    this.#rankOf = rankOf;
  }

  add(tenant: string | undefined, entry: T, sizeBytes: number): void {
    const share = this.#byTenant.get(tenant) ?? this.#newShare(tenant);
    share.entries.put(entry);
    share.count += 1;
    share.bytes += sizeBytes;
    this.#review(tenant, share);
  }

  remove(tenant: string | undefined, entry: T, sizeBytes: number): void {
    const share = this.#byTenant.get(tenant);
    if (share === undefined) return;
    share.entries.remove(entry);
    share.count -= 1;
    share.bytes -= sizeBytes;
    this.#review(tenant, share);
  }

  countOf(tenant: string | undefined): number {
    return this.#byTenant.get(tenant)?.count ?? 0;
  }

  /** @returns the entry to evict for an exceeded limit, or undefined if it is the oldest of all. */
  victim(measure: Measure, limit: number): T | undefined {
    const largest = this.#largest(measure);
    return largest && hasUnprotectedShare(largest[measure], limit)
      ? largest.entries.peek()
      : undefined;
  }

  /** An entry of the tenant that has most. */
  ofLargest(measure: Measure): T | undefined {
    return this.#largest(measure)?.entries.peek();
  }

  #largest(measure: Measure): Share<T> | undefined {
    return (measure === "count" ? this.#byCount : this.#byBytes).peek();
  }

  #newShare(tenant: string | undefined): Share<T> {
    const entries = this.#newOrder();
    const share = { entries, count: 0, bytes: 0, oldestRank: 0, countIndex: -1, bytesIndex: -1 };
    this.#byTenant.set(tenant, share);
    return share;
  }

  #review(tenant: string | undefined, share: Share<T>): void {
    const oldest = share.entries.peek();
    if (oldest === undefined) {
      this.#byTenant.delete(tenant);
      this.#byCount.remove(share);
      this.#byBytes.remove(share);
      return;
    }
    share.oldestRank = this.#rankOf(oldest);
    this.#byCount.put(share);
    this.#byBytes.put(share);
  }
}
