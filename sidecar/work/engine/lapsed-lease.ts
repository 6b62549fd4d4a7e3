/** Leases that ran out while the application worked: its refusals, and what status tells. */
import { formatDurationMs, formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { HeldLease } from "./held-lease.ts";
import { countTrouble, isTold, type Trouble } from "./past-trouble.ts";
import type { WorkRefusal } from "./refusal.ts";

/** Leases of an application that ran out. */
export interface Lapses extends Trouble {
  /** Of the last one. */
  readonly leaseDurationMs: number;
}

/** A demand that takes longer to confirm a result counts as unresponsive. */
const confirmationMs = 1_000;

/**
 * Whether the application is to blame for a lease that ran out. It is not if the demand could not
 * be reached: then heartbeats renew nothing, and a program that has pulled several items waits for
 * the confirmation of one result while the other leases run out.
 */
export function wasTooSlow(lease: HeldLease, verbTimeoutMs: number, nowMs: number): boolean {
  if (lease.renewed || lease.resultRefused || lease.wasDisconnected === true) return false;
  for (const { phase, dueMs } of lease.target.leases.values()) {
    const sentAtMs = dueMs - verbTimeoutMs;
    if (phase === "settling" && nowMs - sentAtMs > confirmationMs) return false;
  }
  return true;
}

/** Counts a lease that ran out without a result. */
export function countLapse(
  before: Lapses | undefined,
  leaseDurationMs: number,
  nowMs: number,
): Lapses {
  return { ...countTrouble(before, nowMs), leaseDurationMs };
}

/** @returns one sentence; undefined when there is nothing to tell, or nothing any more. */
export function lapsesText(lapses: Lapses | undefined, nowMs: number): string | undefined {
  if (lapses === undefined || !isTold(lapses.lastMs, nowMs)) return undefined;
  const { count, lastMs, leaseDurationMs } = lapses;
  const noun = count === 1 ? "lease" : "leases";
  return (
    `${String(count)} ${noun} of ${formatDurationMs(leaseDurationMs)} ended without a result. ` +
    `This last happened ${formatSeconds(nowMs - lastMs)} ago. ` +
    "Send heartbeats, or raise lease.duration of the Demand"
  );
}

/**
 * The refusal of a verb for a lease that has ended.
 * @param itemState as the demand told it with its refusal.
 */
export function staleOf(lease: HeldLease, itemState?: string): WorkRefusal {
  const { endReason, endDetail, renewed, target } = lease;
  if (endReason !== "LEASE_LOST") {
    const now = itemState === undefined ? "another worker may have the item" : `now ${itemState}`;
    const why = endReason === "CANCELLED" ? endDetail : `the item is ${now}`;
    const detail = `The lease has ended: ${why}. Drop the result.`;
    return { code: "STALE_LEASE", detail };
  }
  const detail = renewed
    ? "The lease has ended: the work took longer than lease.maxRuntime or " +
      "lease.progressTimeout of the Demand, or the Demand could not be reached. Drop the " +
      "result."
    : `The lease has ended: it lasts ${formatDurationMs(target.leaseDurationMs)} after the pull or ` +
      "the last heartbeat, and lease.maxRuntime in all. Drop the result. If the work takes " +
      "longer, call POST /v1/leases/{lease}/heartbeat in time.";
  return { code: "STALE_LEASE", detail };
}
