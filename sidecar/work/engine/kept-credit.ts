/**
 * Protects a provider from a demand that hoards credit: it delivers nothing, while another demand
 * has items waiting. A correct demand does that for one round trip at most, because it either uses
 * its credit or reports an empty backlog.
 */
import { closeIfIdle } from "./capability-links.ts";
import type { CapabilityState } from "./capability-state.ts";
import { outstandingOf, type PoolLink } from "./held-lease.ts";
import { countTry } from "./target.ts";

/** How long a demand may hold credit that another one needs, without delivering an item. */
const keptCreditMs = 10_000;

/** The delay before a demand that hoarded credit is joined again. */
const keptCreditRetryMs = 60_000;

/** When the next hoarding demand times out. Infinity while no other demand needs the credit. */
export function keptCreditDeadlineMs({ links }: CapabilityState): number {
  let isWaitedFor = false;
  let deadlineMs = Infinity;
  for (const link of links.values()) {
    if (link.phase !== "joined") continue;
    if (outstandingOf(link) === 0) isWaitedFor ||= link.backlog > 0;
    else if (keepsCredit(link)) deadlineMs = Math.min(deadlineMs, link.creditAtMs + keptCreditMs);
  }
  return isWaitedFor ? deadlineMs : Infinity;
}

/** Leaves the demands that have hoarded credit for too long. Their leases can still be settled. */
export function leaveCreditKeepers(state: CapabilityState, nowMs: number): void {
  for (const [nodeId, untilMs] of state.creditKeepers) {
    if (untilMs <= nowMs) state.creditKeepers.delete(nodeId);
  }
  if (nowMs < keptCreditDeadlineMs(state)) return;
  for (const link of state.links.values()) {
    if (link.phase !== "joined" || !keepsCredit(link)) continue;
    if (nowMs < link.creditAtMs + keptCreditMs) continue;
    const { target } = link;
    countTry(state, target, true, nowMs);
    target.reason = "it kept credit and sent nothing";
    target.retryAtMs = nowMs + keptCreditRetryMs;
    // Penalize the whole node. Otherwise each of its queues could hoard credit in turn.
    state.creditKeepers.set(target.nodeId, target.retryAtMs);
    if (link.loweredFrom === undefined) state.setLimit(link, link.received, nowMs);
    link.phase = "guest";
    closeIfIdle(state, link);
  }
}

/** The demand has credit, and either reports a backlog or has not confirmed a withdrawal. */
function keepsCredit(link: PoolLink): boolean {
  return outstandingOf(link) > 0 && (link.backlog > 0 || link.loweredFrom !== undefined);
}
