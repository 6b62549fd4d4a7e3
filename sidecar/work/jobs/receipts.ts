/**
 * Receipts make an add safe to repeat. A program whose stream ended cannot know whether its pending
 * adds arrived, so it sends them again. Each add carries the producer's random id and a number, and
 * the queue stores a receipt for it: (id, number) → job id. An add that has a receipt gets that
 * job id and creates nothing. This is Kafka's idempotent producer, with the acknowledgements of
 * RIFL (C. Lee et al., "Implementing Linearizability at Large Scale and Low Latency", SOSP 2015).
 *
 * A receipt is in one of two states:
 * - **Attached**: it is two fields of its job's record. So it is committed atomically with the
 *   job, and needs no write of its own.
 * - **Detached**: it is a small record of its own. When retention drops a job, the receipt
 *   replaces the job's record under the same sequence, so that no crash can lose both. A receipt
 *   is detached from the start if its add created no job, because an idempotency key or a unique
 *   key matched.
 *
 * A receipt is removed when the producer confirms its number, after 10 minutes, or at a limit.
 * Removing an attached one rewrites no record. A queue that restores such a record revives the
 * receipt, which is harmless. Every restored receipt gets 10 minutes again, so receipts expire in
 * the order of their sequences.
 *
 * Invariant: while its receipt exists, an add creates at most one job, however often it is
 * repeated. The failures that cause a repeat:
 * - The stream breaks, and the sidecar lives: the receipt is here, or the add never arrived.
 * - The sidecar restarts: the backup has the receipt with its job.
 * - The queue is lost: the receipt is lost with the job, and the repeat rightly adds it again.
 */
import { SequenceMap } from "../../../runtime/pure/collections/sequence-map.ts";
import type { QueueRecord } from "./state-records.ts";

/**
 * Beyond `perProducer`, a producer's oldest receipts are evicted. That is safe as long as far fewer
 * adds can be pending on a stream. Beyond `perQueue`, the producer that has most loses its oldest,
 * if it has more than `spared`. It has so many only while one waiting add keeps it from confirming
 * the later ones. Otherwise the oldest of all producers are evicted.
 */
export const receiptLimits = {
  lifetimeMs: 600_000,
  perProducer: 10_000,
  perQueue: 50_000,
  spared: 2_000,
} as const;

/**
 * The number of receipts that a limit evicts at once. Otherwise each add would copy a whole list.
 */
const evictionBatchSize = 500;

/** Expired receipts are removed at most this often. */
const sweepPeriodMs = 1_000;

/** Identifies one add. */
export interface AddId {
  readonly producerId: string;
  readonly number: number;
}

/** Where a receipt is stored. */
export interface ReceiptSlot {
  /** The sequence of its job, or its own. */
  readonly sequence: number;
  isDetached: boolean;
}

export interface Receipt extends AddId, ReceiptSlot {
  readonly id: string;
  readonly expiresAtMs: number;
}

/** The receipts of one queue. An ordinary add costs three map lookups of its producer. */
export class Receipts {
  /** Each list is sorted by number, and never empty. */
  readonly #byProducer = new Map<string, Receipt[]>();
  readonly #bySequence = new SequenceMap<Receipt>();
  readonly #detached = new Set<number>();
  readonly #onChange: (sequence: number) => void;
  #sweepAtMs = Infinity;

  /** @param onChange called when the record of a detached receipt must be written or deleted. */
  constructor(onChange: (sequence: number) => void) {
    this.#onChange = onChange;
  }

  /** The sequences of the detached receipts. */
  get detached(): ReadonlySet<number> {
    return this.#detached;
  }

  /** When `expire` must run next. */
  get nextDeadlineMs(): number {
    return this.#sweepAtMs;
  }

  find({ producerId, number }: AddId): Receipt | undefined {
    const list = this.#byProducer.get(producerId);
    const receipt = list?.[countBelow(list, number)];
    return receipt?.number === number ? receipt : undefined;
  }

  /** The receipt of a job. */
  at(sequence: number): Receipt | undefined {
    return this.#bySequence.get(sequence);
  }

  /**
   * Stores a receipt, unless the add already has one.
   * @param slot its sequence must be higher than all earlier ones.
   */
  add({ producerId, number }: AddId, id: string, slot: ReceiptSlot, nowMs: number): void {
    const list = this.#byProducer.get(producerId) ?? [];
    const index = countBelow(list, number);
    if (list[index]?.number === number) return;
    const { sequence, isDetached } = slot;
    const expiresAtMs = nowMs + receiptLimits.lifetimeMs;
    const receipt: Receipt = { producerId, number, id, sequence, isDetached, expiresAtMs };
    if (list.length === 0) this.#byProducer.set(producerId, list);
    if (index === list.length) list.push(receipt);
    else list.splice(index, 0, receipt);
    this.#bySequence.set(sequence, receipt);
    this.#sweepAtMs = Math.min(this.#sweepAtMs, expiresAtMs);
    if (isDetached) this.#detach(receipt);
    if (list.length > receiptLimits.perProducer) this.#evictOldestOf(list);
    if (this.#bySequence.size > receiptLimits.perQueue) this.#evictForQueue();
  }

  /** Detaches the receipt of a job that the queue has dropped. */
  jobDropped(sequence: number): void {
    const receipt = this.#bySequence.get(sequence);
    if (receipt !== undefined) this.#detach(receipt);
  }

  /** Removes the receipts up to this number, whose adds the producer will not repeat. */
  confirm(producerId: string, through: number): void {
    const list = this.#byProducer.get(producerId);
    if (list === undefined || !((list[0]?.number ?? Infinity) <= through)) return;
    this.#removeRange(list, 0, countBelow(list, through + 1));
  }

  #remove({ producerId, number }: Receipt): void {
    const list = this.#byProducer.get(producerId) ?? [];
    this.#removeRange(list, countBelow(list, number), 1);
  }

  expire(nowMs: number): void {
    if (nowMs < this.#sweepAtMs) return;
    const oldest = this.#removeOldest(({ expiresAtMs }) => expiresAtMs <= nowMs);
    this.#sweepAtMs = Math.max(oldest?.expiresAtMs ?? Infinity, nowMs + sweepPeriodMs);
  }

  /** The record of a detached receipt. */
  record(sequence: number): QueueRecord | undefined {
    const receipt = this.#bySequence.get(sequence);
    if (receipt?.isDetached !== true) return undefined;
    const { id: jobId, producerId, number: addNumber } = receipt;
    const $typeName = "spillway.queues.v1.ReceiptRecord";
    return { case: "receipt", value: { $typeName, jobId, producerId, addNumber } };
  }

  #evictForQueue(): void {
    const lists = [...this.#byProducer.values()];
    const longest = lists.reduce((one, other) => (other.length > one.length ? other : one));
    if (longest.length > receiptLimits.spared) return this.#evictOldestOf(longest);
    this.#removeOldest(() => this.#bySequence.size > receiptLimits.perQueue - evictionBatchSize);
  }

  /** A low number may be new, because its add has waited while those of other tenants passed. */
  #evictOldestOf(list: Receipt[]): void {
    list.sort((one, other) => one.sequence - other.sequence);
    this.#removeRange(list, 0, evictionBatchSize);
    list.sort((one, other) => one.number - other.number);
  }

  #detach(receipt: Receipt): void {
    receipt.isDetached = true;
    this.#detached.add(receipt.sequence);
    this.#onChange(receipt.sequence);
  }

  /** @returns the oldest remaining receipt. */
  #removeOldest(shouldRemove: (receipt: Receipt) => boolean): Receipt | undefined {
    for (const receipt of this.#bySequence.values()) {
      if (!shouldRemove(receipt)) return receipt;
      this.#remove(receipt);
    }
    return undefined;
  }

  #removeRange(list: Receipt[], first: number, count: number): void {
    for (const { producerId, sequence } of list.splice(first, count)) {
      this.#bySequence.delete(sequence);
      if (list.length === 0) this.#byProducer.delete(producerId);
      if (this.#detached.delete(sequence)) this.#onChange(sequence);
    }
  }
}

/** How many receipts of a sorted list have a lower number. A new add takes the fast path. */
function countBelow(list: readonly Receipt[], number: number): number {
  let low = 0;
  let high = list.length;
  if ((list[high - 1]?.number ?? 0) < number) return high;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((list[middle]?.number ?? 0) < number) low = middle + 1;
    else high = middle;
  }
  return low;
}
