/**
 * Renews a worker's leases, and resends their messages after a reconnect.
 *
 * A replicated queue promises that valid leases never overlap. So its leases are not extended when
 * a Renew is sent, but when it is acknowledged, and then from the time of sending. A delivery may
 * have been held back, so its lease counts from the last acknowledged Renew before it. Therefore
 * Renew is also sent without leases, and each new lease is renewed once.
 *
 * Each Renew names the running steps of its leases. A change of step sends no message of its own,
 * but brings the channel's next Renew forward. The queue does not store these names in its records.
 */
import type { Renewed, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { CapabilityState } from "./capability-state.ts";
import { type HeldLease, leaseKey, type PoolChannel } from "./held-lease.ts";
import { maxLeasesPerMessage, toDemand } from "../core/messages.ts";

/** The queue learns of a step within this time. Steps cause at most one renewal in it. */
const stepReportMs = 1_000;

/**
 * Renews the leases that the sidecar keeps alive.
 * @param onlyAutoRenewed false renews all running leases.
 */
export function renewLeases(
  state: CapabilityState,
  channel: PoolChannel,
  nowMs: number,
  onlyAutoRenewed = true,
): void {
  const { target } = channel;
  channel.renewAtMs = nowMs + target.leaseDurationMs / 3;
  let leases: HeldLease[] = [];
  const sentAtMs = target.term !== undefined ? nowMs : undefined;
  const flush = (): void => {
    if (leases.length > 0 || sentAtMs !== undefined)
      state.send(channel, renewMessage(leases, false, "", sentAtMs));
    leases = [];
  };
  for (const lease of target.leases.values()) {
    const isNew = sentAtMs !== undefined && lease.wasRenewed !== true;
    const isDue = !onlyAutoRenewed || lease.autoRenewed || isNew;
    if (lease.phase !== "running" || !isDue) continue;
    leases.push(lease);
    if (lease.autoRenewed && sentAtMs === undefined) {
      lease.untilMs = nowMs + target.leaseDurationMs;
      state.leases.schedule(lease, lease.untilMs);
    }
    if (leases.length >= maxLeasesPerMessage) flush();
  }
  flush();
}

export function reportStepSoon({ target: { channel } }: HeldLease, nowMs: number): void {
  if (channel === undefined || channel.phase === "asking") return;
  channel.renewAtMs = Math.min(channel.renewAtMs, nowMs + stepReportMs);
}

/** Extends the leases whose renewal a replicated queue has acknowledged. */
export function handleRenewed(
  state: CapabilityState,
  channel: PoolChannel,
  { leases, sentAtMs }: Pick<Renewed, "leases" | "sentAtMs">,
  nowMs: number,
): void {
  if (!(sentAtMs >= channel.acknowledgedMs && sentAtMs <= nowMs)) return;
  channel.acknowledgedMs = sentAtMs;
  for (const wire of leases) {
    const lease = channel.target.leases.get(leaseKey(wire));
    if (lease?.phase !== "running") continue;
    lease.wasRenewed = true;
    lease.untilMs = sentAtMs + channel.target.leaseDurationMs;
    state.leases.schedule(lease, lease.untilMs);
  }
}

/**
 * Builds a Renew message.
 * @param progress whether this is a heartbeat from the application itself.
 * @param progressText the application's description of its progress.
 * @param sentAtMs asks for an acknowledgement.
 */
export function renewMessage(
  held: readonly HeldLease[],
  progress: boolean,
  progressText = "",
  sentAtMs?: number,
): ToDemand {
  const leases = held.map(({ wire }) => wire);
  const steps = held.some(({ step }) => step) ? held.map(({ step = "" }) => step) : [];
  const value = {
    $typeName: "spillway.work.v1.Renew",
    leases,
    progress,
    progressText,
    steps,
  } as const;
  return toDemand({
    case: "renew",
    value: sentAtMs === undefined ? value : { ...value, sentAtMs },
  });
}

/** Resends Started, Save and settlements, which a reconnect may have lost. All are idempotent. */
export function resendPending(state: CapabilityState, channel: PoolChannel, nowMs: number): void {
  for (const lease of channel.target.leases.values()) {
    if (lease.phase === "running") {
      state.sendStarted(lease);
      if (lease.step !== undefined) reportStepSoon(lease, nowMs);
      if (lease.save?.message !== undefined) state.send(channel, lease.save.message);
      if (lease.autoRenewed && channel.target.term === undefined) {
        lease.untilMs = nowMs + channel.target.leaseDurationMs;
        state.leases.schedule(lease, lease.untilMs);
      }
    } else if (lease.phase === "settling" && lease.settlement !== undefined) {
      state.send(channel, lease.settlement.message);
    }
  }
}
