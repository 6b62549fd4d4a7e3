/**
 * Protects a worker from a demand that hoards credit: it delivers nothing, while another demand
 * has jobs waiting. A correct demand does that for one round trip at most, because it either uses
 * its credit or reports an empty backlog.
 */
import { closeIfIdle } from "./capability-channels.ts";
import type { CapabilityState } from "./capability-state.ts";
import { outstandingOf, type PoolChannel } from "./held-lease.ts";
import { recordAttempt } from "./target.ts";

/** How long a demand may hold credit that another one needs, without delivering a job. */
const hoardingTimeoutMs = 10_000;

/** The delay before a demand that hoarded credit is joined again. */
const hoarderRetryMs = 60_000;

/** When the next hoarding demand times out. Infinity while no other demand needs the credit. */
export function hoardingDeadlineMs({ channels }: CapabilityState): number {
  let isWaitedFor = false;
  let deadlineMs = Infinity;
  for (const channel of channels.values()) {
    if (channel.phase !== "joined") continue;
    if (outstandingOf(channel) === 0) isWaitedFor ||= channel.backlog > 0;
    else if (hoardsCredit(channel))
      deadlineMs = Math.min(deadlineMs, channel.creditAtMs + hoardingTimeoutMs);
  }
  return isWaitedFor ? deadlineMs : Infinity;
}

/** Leaves the demands that have hoarded credit for too long. Their leases can still be settled. */
export function leaveCreditHoarders(state: CapabilityState, nowMs: number): void {
  for (const [nodeId, untilMs] of state.creditHoarders) {
    if (untilMs <= nowMs) state.creditHoarders.delete(nodeId);
  }
  if (nowMs < hoardingDeadlineMs(state)) return;
  for (const channel of state.channels.values()) {
    if (channel.phase !== "joined" || !hoardsCredit(channel)) continue;
    if (nowMs < channel.creditAtMs + hoardingTimeoutMs) continue;
    const { target } = channel;
    recordAttempt(state, target, true, nowMs);
    target.reason = "it held credit and sent nothing";
    target.retryAtMs = nowMs + hoarderRetryMs;
    // Penalize the whole node. Otherwise each of its queues could hoard credit in turn.
    state.creditHoarders.set(target.nodeId, target.retryAtMs);
    if (channel.loweredFrom === undefined) state.setLimit(channel, channel.received, nowMs);
    channel.phase = "guest";
    closeIfIdle(state, channel);
  }
}

/** The demand has credit, and either reports a backlog or has not confirmed a withdrawal. */
function hoardsCredit(channel: PoolChannel): boolean {
  return outstandingOf(channel) > 0 && (channel.backlog > 0 || channel.loweredFrom !== undefined);
}
