import { ReleaseCause } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";
import type { Random } from "../../../runtime/pure/ports.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";
import { allFailures, maxFailures } from "../items/checkpoints.ts";
import { unknownKindBackoff } from "../items/kinds.ts";
import type { DemandOptions } from "../items/demand-options.ts";
import {
  type ApplicationErrorInfo,
  type DemandProvider,
  type Item,
  type ItemLease,
  laneOf,
  type LeaseEnd,
  type SystemCode,
} from "../core/item.ts";
import type { EndState, ItemStore } from "../items/item-store.ts";
import { clampCount } from "../core/item-counters.ts";

/** It stands before each cause in an error's message. Source: app/v1/work.proto. */
const causeSeparator = "; caused by ";

export interface SettlerListener {
  /** An outcome was recorded. */
  ended(item: Item): void;
  /** An attempt has failed. `lapsed` means that its lease expired or its provider was lost. */
  attemptFailed(item: Item, lapsed: boolean): void;
  /** A provider has delivered a result, or failed in a way that another attempt could mend. */
  providerEnded(provider: DemandProvider, hasFailed: boolean, nowMs: number): void;
}

export interface FailedAttempt {
  /** The application's error. Undefined if the lease lapsed. */
  readonly error: ApplicationErrorInfo | undefined;
  /** One sentence for the system outcome, in case this was the last attempt. */
  readonly reason: string;
  /** Overrides the backoff. */
  readonly delayMs: number | undefined;
}

/**
 * Applies the end of a lease to its item: an outcome, a retry or a requeue. It only changes the
 * store, and sends no messages.
 */
export class Settler {
  /** When a replicated queue was last unable to acknowledge renewals. */
  stalledAtMs = -Infinity;
  readonly #store: ItemStore;
  readonly #random: Random;
  readonly #listener: SettlerListener;
  readonly #results = new SlabAllocator();

  constructor(store: ItemStore, random: Random, listener: SettlerListener) {
    this.#store = store;
    this.#random = random;
    this.#listener = listener;
  }

  /** Records the result. The lease may have lapsed, as long as no other provider holds the item. */
  complete(item: Item, lease: ItemLease, result: Uint8Array, nowMs: number): void {
    const hasFailed = lease.startedAtMs !== undefined && lease.isInterrupted !== true;
    if (lease.end === "lapsed" && hasFailed) this.#store.retractFailure(item);
    lease.end = "complete";
    this.#listener.providerEnded(lease.provider, false, nowMs);
    // The result is retained for an hour, and must not pin other payloads that arrived with it.
    const retained = this.#results.retain(result, 0, result.length);
    this.#end(item, "done", { run: item.run, kind: "result", result: retained }, nowMs);
  }

  /** Makes the item dead without further attempts. */
  reject(item: Item, lease: ItemLease, error: ApplicationErrorInfo, nowMs: number): void {
    lease.end = "reject";
    this.#store.checkpoints.countProgress(item);
    item.failed += 1;
    this.#store.recordFailure(item, error, nowMs);
    this.#listener.attemptFailed(item, false);
    this.#endWithError(item, error, nowMs);
  }

  /** Requeues the item without counting an attempt. */
  release(
    item: Item,
    lease: ItemLease,
    how: { readonly nowMs: number; readonly delayMs: number; readonly cause?: ReleaseCause },
  ): void {
    const { nowMs, cause = ReleaseCause.UNSPECIFIED } = how;
    let { delayMs } = how;
    lease.end = "release";
    this.#store.checkpoints.countProgress(item);
    const hasCause = cause !== ReleaseCause.UNSPECIFIED;
    if (hasCause || lease.startedAtMs === undefined) item.acquired = Math.max(0, item.acquired - 1);
    // The time until it wakes is no waiting time.
    if (hasCause) item.order = 0;
    item.isSleepDelay = cause === ReleaseCause.SLEEP || cause === ReleaseCause.LOOK;
    if (item.isSleepDelay) this.#store.kinds.markServed(item);
    if (cause === ReleaseCause.LOOK || cause === ReleaseCause.UNKNOWN_KIND) {
      this.#store.limiter.returnTokens(laneOf(item).key);
    }
    if (cause === ReleaseCause.UNKNOWN_KIND) {
      this.#store.kinds.countUnknown(item, nowMs);
      const ceilingMs = backoffCeilingMs(unknownKindBackoff, item.delivery);
      delayMs = Math.round((ceilingMs * (1 + this.#random.next())) / 2);
    }
    this.#store.requeue(item, nowMs + delayMs, nowMs);
  }

  /** Requeues an item that has held its fairness key, behind the others of that key. */
  hold(item: Item, lease: ItemLease, readyAtMs: number, nowMs: number): void {
    // A duplicate of the Fail is recognized by the way in which the lease ended.
    lease.end = "fail";
    this.#store.checkpoints.countProgress(item);
    item.holds = clampCount(item.holds + 1);
    item.order = 0;
    item.isRetryDelay = true;
    const { key } = laneOf(item);
    key.owesTurn = key.lanes.length > 1;
    this.#store.requeue(item, readyAtMs, nowMs);
  }

  /** Counts a failed attempt: a Fail, or a lapse after the start. The item is retried or dies. */
  fail(
    item: Item,
    end: LeaseEnd,
    attempt: FailedAttempt,
    at: { readonly options: DemandOptions; readonly nowMs: number },
  ): void {
    if (item.lease !== undefined) item.lease.end = end;
    this.#store.checkpoints.countProgress(item);
    item.failed += 1;
    const step = item.lease?.step;
    const error = attempt.error ?? { code: undefined, message: attempt.reason, step };
    this.#store.recordFailure(item, error, at.nowMs);
    this.#listener.attemptFailed(item, end === "lapsed");
    const { retry } = at.options;
    const isRetryable = attempt.error?.retryable !== false;
    if (isRetryable && item.lease !== undefined)
      this.#listener.providerEnded(item.lease.provider, true, at.nowMs);
    if (isRetryable && attemptsLeft(item, retry) > 0) {
      this.#store.retries.countFailure(item, at.nowMs);
      const waitMs = attempt.delayMs ?? backoffMs(retry.backoff, item.failed, this.#random);
      item.isRetryDelay = true;
      this.#store.requeue(item, at.nowMs + waitMs, at.nowMs);
      return;
    }
    // The application's last error is more useful than ATTEMPTS_EXHAUSTED.
    if (attempt.error !== undefined) {
      this.#endWithError(item, attempt.error, at.nowMs);
    } else {
      const [failed, allowed] = [allFailures(item), allFailures(item) + attemptsLeft(item, retry)];
      const message = `${String(failed)} of ${String(allowed)} attempts failed; the last: ${attempt.reason}`;
      this.#endWithSystemError(item, "dead", { code: "ATTEMPTS_EXHAUSTED", message }, at.nowMs);
    }
  }

  /**
   * The lease expired or its provider was lost. This counts as an attempt only after the start, and
   * not if the queue itself may have been the cause.
   */
  lapse(
    item: Item,
    reason: string,
    at: { readonly options: DemandOptions; readonly nowMs: number },
  ): void {
    const lease = item.lease;
    if (lease === undefined) return;
    if (lease.startedAtMs !== undefined) {
      const isRenewedSinceStall = lease.untilMs > this.stalledAtMs + at.options.lease.durationMs;
      if (isRenewedSinceStall) {
        this.fail(item, "lapsed", { error: undefined, reason, delayMs: undefined }, at);
        return;
      }
      item.interrupted += 1;
      // A late result must not take back the failure of an earlier attempt.
      lease.isInterrupted = true;
    }
    lease.end = "lapsed";
    this.#store.checkpoints.countProgress(item);
    this.#store.requeue(item, at.nowMs, at.nowMs);
  }

  /** Ends an item that was cancelled, is past its deadline or is invalid, and its lease. */
  withdraw(
    item: Item,
    state: "cancelled" | "expired" | "dead",
    system: { readonly code: SystemCode; readonly message: string },
    nowMs: number,
  ): void {
    const lease = item.state === "leased" ? item.lease : undefined;
    if (lease !== undefined) lease.end = "withdrawn";
    if (lease?.startedAtMs !== undefined) this.#store.recordFailure(item, system, nowMs);
    this.#endWithSystemError(item, state, system, nowMs);
  }

  /**
   * The causes, the stack trace and the step stay with the attempt. An outcome goes to the
   * producer, and to anybody who has the ticket, while a cause may quote a secret such as a signed
   * address.
   */
  #endWithError(
    item: Item,
    { stack: _stack, step: _step, ...error }: ApplicationErrorInfo,
    nowMs: number,
  ): void {
    const [message = ""] = error.message.split(causeSeparator, 1);
    this.#end(item, "dead", { run: item.run, kind: "error", error: { ...error, message } }, nowMs);
  }

  #endWithSystemError(
    item: Item,
    state: EndState,
    system: { readonly code: SystemCode; readonly message: string },
    nowMs: number,
  ): void {
    this.#end(item, state, { run: item.run, kind: "system", system }, nowMs);
  }

  #end(item: Item, state: EndState, outcome: Parameters<ItemStore["end"]>[2], nowMs: number): void {
    this.#store.end(item, state, outcome, nowMs);
    this.#store.batches.countEnded(item.batch, state, 1, nowMs);
    this.#listener.ended(item);
  }
}

/** How many more attempts may fail before the item is dead, unless they make progress. */
export function attemptsLeft(item: Item, retry: DemandOptions["retry"]): number {
  const maxAttempts = item.options?.maxAttempts ?? retry.maxAttempts;
  return Math.min(maxAttempts - item.failed, maxFailures - allFailures(item));
}

/**
 * The delay after a failed attempt: exponential backoff with full jitter, rounded to an integer.
 * @param failed the number of failed attempts so far, at least 1.
 */
export function backoffMs(
  backoff: DemandOptions["retry"]["backoff"],
  failed: number,
  random: Random,
): number {
  return Math.round(random.next() * backoffCeilingMs(backoff, failed));
}
