/**
 * The worker's end of a channel: Hello, the responses to it, and what happens to leases when the
 * channel closes.
 */
import type { Admit, Workers, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { CapabilityState } from "./capability-state.ts";
import { leaseKey, type PoolChannel, type Target, type TargetRefusal } from "./held-lease.ts";
import { handleRenewed, renewLeases, resendPending } from "./lease-renewal.ts";
import { observeIncarnation } from "./lost-queue.ts";
import { maxHeldLeases } from "../core/credit-limits.ts";
import { toDemand } from "../core/messages.ts";
import { maxLeaseMs } from "../core/limits.ts";
import { chosenCount, recordAttempt, removeIfUnused } from "./target.ts";

/** How long to wait for the response to a Hello. */
const helloTimeoutMs = 5_000;

/** The delays before retrying a demand that is draining or has an incompatible contract. */
const drainingRetryMs = 5_000;
const incompatibleRetryMs = 30_000;

/**
 * Durations from a demand are clamped to these ranges. So a demand cannot cause very frequent
 * renewals or dials, or keep a slot occupied for longer than the longest lease after the
 * application has gone.
 */
const leaseRangeMs = { min: 1_000, max: maxLeaseMs } as const;
const retryRangeMs = { min: 100, max: 60_000 } as const;

const noBytes = new Uint8Array();

/** Opens a channel and sends a Hello that lists the leases still held. */
export function openChannel(state: CapabilityState, target: Target, nowMs: number): void {
  const channel: PoolChannel = {
    id: state.nextChannel(),
    target,
    phase: "asking",
    limit: 0,
    received: 0,
    revision: 0,
    loweredFrom: undefined,
    spare: "none",
    sparesReceived: 0,
    backlog: 0,
    mayLeaseAhead: false,
    creditAtMs: nowMs,
    renewAtMs: Infinity,
    acknowledgedMs: nowMs,
    helloDeadlineMs: nowMs + helloTimeoutMs,
  };
  target.channel = channel;
  target.refusal = undefined;
  state.channels.set(channel.id, channel);
  const { nodeId, demand } = target;
  state.emit({ type: "openChannel", channelId: channel.id, nodeId, demand });
  state.send(channel, helloMessage(state, target));
}

/** Sends Leave and closes the channel. The demand then ends any leases that are still held. */
export function closeChannel(state: CapabilityState, channel: PoolChannel, reason: string): void {
  const leave = toDemand({
    case: "leave",
    value: { $typeName: "spillway.work.v1.Leave", reason },
  });
  if (channel.phase !== "asking") state.send(channel, leave);
  state.emit({ type: "closeChannel", channelId: channel.id, reason });
  dropChannel(state, channel);
}

/** Closes the channel without Leave. The leases stay valid, and the next Hello lists them. */
export function abandonChannel(state: CapabilityState, channel: PoolChannel, reason: string): void {
  state.emit({ type: "closeChannel", channelId: channel.id, reason });
  dropChannel(state, channel);
}

/**
 * Removes a closed channel. Parked jobs are dropped: Started was never sent for them, so the
 * demand counts no attempt.
 */
export function dropChannel(state: CapabilityState, channel: PoolChannel): void {
  const { target } = channel;
  state.channels.delete(channel.id);
  if (target.channel === channel) target.channel = undefined;
  for (const lease of [...target.leases.values()]) {
    lease.wasDisconnected = true;
    if (lease.phase !== "parked") continue;
    state.unpark(lease);
    state.leases.remove(lease);
  }
  state.placementDirty = true;
  removeIfUnused(state, target);
}

/** Handles Admit, which admits the worker or later announces new settings. */
export function handleAdmit(
  state: CapabilityState,
  channel: PoolChannel,
  admit: Admit,
  nowMs: number,
): void {
  const { target } = channel;
  const leaseDurationMs = clamp(leaseRangeMs, admit.leaseDurationMs);
  if (channel.phase === "joined" && target.leaseDurationMs !== leaseDurationMs) {
    target.leaseDurationMs = leaseDurationMs;
    // Renew once in the next tick. Otherwise each tiny Admit could cause 1,000 renewals.
    channel.renewAtMs = nowMs;
  }
  channel.mayLeaseAhead = admit.mayLeaseAhead === true;
  if (channel.phase !== "asking") return;
  // A channel that was only opened to settle leases must not exceed maxDemands.
  const surplus = !target.chosen && chosenCount(state) >= state.options.maxDemands;
  channel.phase = surplus ? "guest" : "joined";
  target.leaseDurationMs = leaseDurationMs;
  channel.renewAtMs = nowMs + target.leaseDurationMs / 3;
  target.chosen = !surplus;
  target.wantsDescriptors = false;
  target.reason = "";
  recordAttempt(state, target, false, nowMs);
  updateWorkerCounts(target, admit.workers);
  observeIncarnation(state, target, Number(admit.incarnation), nowMs);
  const renewedKeys = new Set(admit.renewed.map(leaseKey));
  for (const lease of [...target.leases.values()]) {
    if (lease.phase !== "running" || renewedKeys.has(leaseKey(lease.wire))) continue;
    const detail = "the demand gave it to others while the connection was lost";
    state.endLease(lease, { reason: "LEASE_LOST", detail }, nowMs);
  }
  if (target.term !== undefined) {
    handleRenewed(
      state,
      channel,
      { leases: admit.renewed, sentAtMs: channel.acknowledgedMs },
      nowMs,
    );
    channel.renewAtMs = channel.acknowledgedMs + target.leaseDurationMs / 3;
  }
  resendPending(state, channel, nowMs);
  if (state.notReady !== undefined) state.sendNotReady(channel);
  state.placementDirty = true;
  closeIfIdle(state, channel);
}

/**
 * Handles a refused or revoked admission. The channel stays open as a guest until its leases are
 * settled.
 */
export function handleRefusal(
  state: CapabilityState,
  channel: PoolChannel,
  refusal: {
    readonly kind: TargetRefusal;
    readonly reason: string;
    readonly retryAfterMs?: number;
    /**
     * The demand needs the contract's descriptors: the hash is unknown, or its contract changed.
     */
    readonly describe?: boolean;
  },
  nowMs: number,
): void {
  const { target } = channel;
  if (refusal.describe === true && !target.wantsDescriptors) {
    // A new Hello follows at once, with the descriptor set and the held leases.
    target.wantsDescriptors = true;
    target.chosenAtMs = nowMs;
    abandonChannel(state, channel, "the demand asks for the contract");
    return;
  }
  const { kind, reason } = refusal;
  if (kind === "incompatible" && reason !== target.reason) {
    state.emit({ type: kind, nodeId: target.nodeId, demand: target.demand, reason });
  }
  const wasAsking = channel.phase === "asking";
  channel.phase = "guest";
  channel.loweredFrom = undefined;
  channel.renewAtMs = nowMs + target.leaseDurationMs / 3;
  target.chosen = false;
  target.wantsDescriptors = false;
  target.refusal = kind;
  target.reason = reason;
  const defaultMs = kind === "incompatible" ? incompatibleRetryMs : drainingRetryMs;
  const retryAfterMs = refusal.retryAfterMs ?? defaultMs;
  target.retryAtMs = nowMs + clamp(retryRangeMs, retryAfterMs);
  state.placementDirty = true;
  if (wasAsking) {
    resendPending(state, channel, nowMs);
    // Unlike Admit, a refusal does not list the valid leases. A Renew reveals the lost ones.
    renewLeases(state, channel, nowMs, false);
  }
  closeIfIdle(state, channel);
}

/** Closes a guest channel that has no live leases left. */
export function closeIfIdle(state: CapabilityState, channel: PoolChannel): void {
  if (channel.phase !== "guest") return;
  for (const lease of channel.target.leases.values()) {
    if (lease.phase !== "ended") return;
  }
  closeChannel(state, channel, "nothing is held any more");
}

function clamp({ min, max }: { readonly min: number; readonly max: number }, value: number) {
  return Math.min(max, Math.max(min, value));
}

/** Updates the target with the demand's own worker counts. */
export function updateWorkerCounts(target: Target, workers: Workers | undefined): void {
  if (workers === undefined) return;
  target.desired = workers.desired;
  target.max = workers.max;
  target.connected = workers.connected;
}

function helloMessage(state: CapabilityState, target: Target): ToDemand {
  const leases = [...target.leases.values()];
  // Running leases first: omitting one loses its work, but a settlement is sent again anyway.
  const held = [
    ...leases.filter((lease) => lease.phase === "running"),
    ...leases.filter((lease) => lease.phase === "settling"),
  ]
    .slice(0, maxHeldLeases)
    .map((lease) => lease.wire);
  const { contract, name, options } = state;
  return toDemand({
    case: "hello",
    value: {
      $typeName: "spillway.work.v1.Hello",
      demand: target.demand,
      request: contract.request,
      response: contract.response,
      contractHash: contract.contractHash,
      descriptorSet: target.wantsDescriptors ? contract.descriptorSet : noBytes,
      capability: name,
      capacity: options.concurrency,
      held,
      heldOfIncarnation: BigInt(held.length === 0 ? 0 : target.grantedBy),
    },
  });
}
