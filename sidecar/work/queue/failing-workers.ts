/**
 * Keeps retries away from worker pods that fail while others do not.
 *
 * **Problem.** A broken worker fails at once, so it is always free. It gets the retries too, and
 * uses up a job's attempts before a good worker has a free slot.
 *
 * **Outliers.** A worker pod is an outlier if it has failed more attempts in a row than another one
 * that could take its jobs. So there is no outlier if there is only one worker pod, or if all keep
 * failing. One successful attempt clears the status. A retry goes to an outlier only if no other
 * worker has credit.
 *
 * **Restriction.** After each failure, an outlier gets only first attempts for a while, and only
 * those for which no other worker has credit. Retries stay in their places in the ready queue, so
 * they hold up no other job, and reach the other workers in the usual order. When the time is
 * over, the outlier gets any one job as a probe, so that it can show that it has recovered. No
 * retry waits for ever: the other worker's leases end, and then it takes jobs or stops counting.
 *
 * This state is not replicated or stored. After a failover or a reconnect, the next failure finds
 * the outlier again. We do not track which worker pods have failed a job, because five broken
 * workers would still use up five attempts.
 *
 * Source: Envoy, "Outlier detection", by consecutive errors.
 */
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";
import { creditOf, type DemandChannel, type DemandChannels } from "./demand-channels.ts";
import type { DemandWorker } from "../core/job.ts";

/** A stray failure delays a retry about as long as the default backoff does. */
const restriction = { initialMs: 250, factor: 4, maxMs: 60_000 } as const;

/** A worker pod that has failed this many attempts in a row is no better than any other. */
const maxFailedInARow = 5;

/** A worker has neither a lease nor credit between two pulls, or while it serves other queues. */
const activeAfterAttemptMs = 10_000;

/** The failures of a worker pod since its last result. */
export interface Streak {
  failed: number;
  isOutlier: boolean;
  /** The latest failures in a row that it had as an outlier. They lengthen the restriction. */
  failedAsOutlier: number;
  restrictedUntilMs: number;
}

/** A tick costs nothing while no worker's last attempt has failed. */
export class FailingWorkers {
  /** When a restriction may end without an input. */
  nextDeadlineMs = Infinity;
  readonly #channels: DemandChannels;
  readonly #streaks = new Map<DemandChannel, Streak>();

  constructor(channels: DemandChannels) {
    this.#channels = channels;
  }

  /** Undefined unless the channel's worker was an outlier in the last tick. */
  outlier(channel: DemandChannel): Readonly<Streak> | undefined {
    const streak = this.#streaks.get(channel);
    return streak?.isOutlier === true ? streak : undefined;
  }

  countResult(worker: DemandWorker, nowMs: number): void {
    const channel = this.#channelOf(worker);
    if (channel === undefined) return;
    channel.activeUntilMs = nowMs + activeAfterAttemptMs;
    if (this.#streaks.delete(channel)) this.#channels.setRestricted(channel, false);
  }

  countFailure(worker: DemandWorker, nowMs: number): void {
    const channel = this.#channelOf(worker);
    if (channel === undefined) return;
    channel.activeUntilMs = nowMs + activeAfterAttemptMs;
    const { failed = 0, isOutlier = false, failedAsOutlier = 0 } = this.#streaks.get(channel) ?? {};
    const count = isOutlier ? failedAsOutlier + 1 : 0;
    this.#streaks.set(channel, {
      failed: failed + 1,
      isOutlier,
      failedAsOutlier: count,
      restrictedUntilMs: nowMs + restrictionMs(count),
    });
  }

  /** Restricts an outlier again, because it has got its probe. */
  countGrant(channel: DemandChannel, nowMs: number): void {
    const streak = this.#streaks.get(channel);
    if (streak?.isOutlier !== true) return;
    streak.restrictedUntilMs = nowMs + restrictionMs(streak.failedAsOutlier);
    this.nextDeadlineMs = Math.min(this.nextDeadlineMs, streak.restrictedUntilMs);
    this.#channels.setRestricted(channel, true);
  }

  /** Finds the outliers, and begins or ends their restrictions. Call this before granting. */
  review(nowMs: number): void {
    this.nextDeadlineMs = Infinity;
    if (this.#streaks.size === 0) return;
    const best = this.#best(nowMs);
    for (const [channel, streak] of this.#streaks) {
      if (channel.phase !== "admitted") this.#streaks.delete(channel);
      streak.isOutlier = Math.min(streak.failed, maxFailedInARow) > best.failed;
      const isRestricted = streak.isOutlier && nowMs < streak.restrictedUntilMs;
      this.#channels.setRestricted(channel, isRestricted);
      if (streak.isOutlier) this.nextDeadlineMs = Math.min(this.nextDeadlineMs, best.untilMs);
      if (isRestricted)
        this.nextDeadlineMs = Math.min(this.nextDeadlineMs, streak.restrictedUntilMs);
    }
  }

  /** The fewest failures in a row of an active worker, and until when it is active. */
  #best(nowMs: number): { readonly failed: number; readonly untilMs: number } {
    let best = { failed: maxFailedInARow, untilMs: Infinity };
    for (const channel of this.#channels.all()) {
      const { worker, phase, activeUntilMs } = channel;
      if (phase !== "admitted" || worker === undefined || worker.notReady !== undefined) continue;
      const untilMs = worker.leased.size + creditOf(channel) > 0 ? Infinity : activeUntilMs;
      const failed = this.#streaks.get(channel)?.failed ?? 0;
      if (nowMs < untilMs && failed < best.failed) best = { failed, untilMs };
      if (best.failed === 0) break;
    }
    return best;
  }

  #channelOf({ channelId }: DemandWorker): DemandChannel | undefined {
    return channelId === undefined ? undefined : this.#channels.get(channelId);
  }
}

function restrictionMs(failedAsOutlier: number): number {
  return backoffCeilingMs(restriction, failedAsOutlier + 1);
}
