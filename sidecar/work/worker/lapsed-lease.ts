/** Refusals and status messages for leases that expired while the application was working. */
import { formatDurationMs, formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { HeldLease } from "./held-lease.ts";
import { countError, isRecent, type RecentErrors } from "../core/recent-errors.ts";
import type { WorkRefusal } from "../core/refusal.ts";

/** An application's recently expired leases. */
export interface Lapses extends RecentErrors {
  /** The duration of the last one. */
  readonly leaseDurationMs: number;
}

/** A demand that takes longer to confirm a result counts as unresponsive. */
const confirmationMs = 1_000;

/**
 * Whether the application is to blame for an expired lease. It is not if the demand was
 * unreachable. Then heartbeats renew nothing, and a program that has pulled several jobs waits for
 * the confirmation of one result while the other leases expire.
 */
export function wasTooSlow(lease: HeldLease, settlementTimeoutMs: number, nowMs: number): boolean {
  if (lease.autoRenewed || lease.resultRefused || lease.wasDisconnected === true) return false;
  for (const { phase, dueMs } of lease.target.leases.values()) {
    const sentAtMs = dueMs - settlementTimeoutMs;
    if (phase === "settling" && nowMs - sentAtMs > confirmationMs) return false;
  }
  return true;
}

/** Counts a lease that expired without a result. */
export function countLapse(
  before: Lapses | undefined,
  leaseDurationMs: number,
  nowMs: number,
): Lapses {
  return { ...countError(before, nowMs), leaseDurationMs };
}

/** @returns a message for status, or undefined if no lease has expired recently. */
export function formatLapses(lapses: Lapses | undefined, nowMs: number): string | undefined {
  if (lapses === undefined || !isRecent(lapses.lastMs, nowMs)) return undefined;
  const { count, lastMs, leaseDurationMs } = lapses;
  const noun = count === 1 ? "lease" : "leases";
  return (
    `${String(count)} ${noun} of ${formatDurationMs(leaseDurationMs)} ended without a result. ` +
    `This last happened ${formatSeconds(nowMs - lastMs)} ago. ` +
    "Send heartbeats, or raise lease.duration of the Demand"
  );
}

/**
 * The refusal of a call for a lease that has ended.
 * @param jobState the job's state, if the demand reported it with its refusal.
 */
export function staleRefusal(lease: HeldLease, jobState?: string): WorkRefusal {
  const { endReason, endDetail, autoRenewed, target } = lease;
  if (endReason !== "LEASE_LOST") {
    const now =
      jobState === undefined ? "another worker may have the job" : `the job is now ${jobState}`;
    const why = endReason === "CANCELLED" ? endDetail : now;
    const detail = `The lease has ended: ${why}. Drop the result.`;
    return { code: "STALE_LEASE", detail };
  }
  const detail = autoRenewed
    ? "The lease has ended: the work took longer than lease.maxRuntime or " +
      "lease.progressTimeout of the Demand, or the Demand could not be reached. Drop the " +
      "result."
    : `The lease has ended: it lasts ${formatDurationMs(target.leaseDurationMs)} after the pull or ` +
      "the last heartbeat, and lease.maxRuntime in all. Drop the result. If the work takes " +
      "longer, call POST /v1/leases/{lease}/heartbeat in time.";
  return { code: "STALE_LEASE", detail };
}
