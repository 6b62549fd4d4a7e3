/** Renews a provider's leases, and resends their messages after a reconnect. */
import type { Lease, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { CapabilityState } from "./capability-state.ts";
import type { PoolChannel } from "./held-lease.ts";
import { maxLeasesPerMessage, toDemand } from "./messages.ts";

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
  let leases: Lease[] = [];
  const flush = (): void => {
    if (leases.length > 0) state.send(channel, renewMessage(leases, false));
    leases = [];
  };
  for (const lease of target.leases.values()) {
    if (lease.phase !== "running" || (onlyAutoRenewed && !lease.autoRenewed)) continue;
    leases.push(lease.wire);
    if (lease.autoRenewed) {
      lease.untilMs = nowMs + target.leaseDurationMs;
      state.leases.schedule(lease, lease.untilMs);
    }
    if (leases.length >= maxLeasesPerMessage) flush();
  }
  flush();
}

/**
 * Builds a Renew message.
 * @param progress whether this is a heartbeat from the application itself.
 * @param progressText the application's description of its progress.
 */
export function renewMessage(leases: Lease[], progress: boolean, progressText = ""): ToDemand {
  return toDemand({
    case: "renew",
    value: { $typeName: "spillway.work.v1.Renew", leases, progress, progressText },
  });
}

/** Resends Started and settlements, which a reconnect may have lost. Both are idempotent. */
export function resendPending(state: CapabilityState, channel: PoolChannel, nowMs: number): void {
  for (const lease of channel.target.leases.values()) {
    if (lease.phase === "running") {
      state.sendStarted(lease);
      if (lease.autoRenewed) {
        lease.untilMs = nowMs + channel.target.leaseDurationMs;
        state.leases.schedule(lease, lease.untilMs);
      }
    } else if (lease.phase === "settling" && lease.settlement !== undefined) {
      state.send(channel, lease.settlement.message);
    }
  }
}
