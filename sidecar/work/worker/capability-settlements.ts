/**
 * The worker's handling of heartbeats, checkpoints and the four settlements: complete, fail,
 * reject and release. A checkpoint or a settlement is retained until the demand has confirmed it.
 */
import type {
  ApplicationError,
  Saved,
  Settled,
  ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { SettledStatus } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import type { CapabilityInput, FinalSettlement, Settlement } from "./capability-events.ts";
import { closeIfIdle } from "./capability-channels.ts";
import { releaseForPause } from "./capability-intake.ts";
import type { CapabilityState } from "./capability-state.ts";
import { type HeldLease, leaseKey, type PoolChannel } from "./held-lease.ts";
import { shortenStack } from "../../../runtime/pure/stack-trace.ts";
import { type ApplicationErrorInfo, type JobState, jobStates } from "../core/job.ts";
import { staleRefusal } from "./lapsed-lease.ts";
import { renewMessage, reportStepSoon } from "./lease-renewal.ts";
import { splitWait } from "./long-waits.ts";
import { maxCheckpointBytes } from "../core/limits.ts";
import { toDemand } from "../core/messages.ts";
import { stepNameOf } from "../core/progress.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import { leaseRefusal } from "../core/job-id.ts";

/** The maximum number of calls that wait for the confirmation of one settlement. */
const maxCalls = 16;

const tooManyCalls: WorkRefusal = {
  code: "TOO_MANY_WAITERS",
  detail: `${String(maxCalls)} calls are already waiting for this answer.`,
  bound: maxCalls,
};

type Heartbeat = Extract<Settlement, { readonly kind: "heartbeat" }>;

/** How long a job should rest after the queue had no memory for its checkpoint. */
const fullRetryMs = 5_000;

export const restartRelease = { kind: "release", reason: "the application was restarted" } as const;

/** Handles a settlement or a heartbeat from the application. */
export function handleLeaseAction(
  state: CapabilityState,
  input: Extract<CapabilityInput, { readonly type: "leaseAction" }>,
  nowMs: number,
): void {
  const { call, action } = input;
  const lease = state.leases.get(input.lease);
  if (lease === undefined || lease.phase === "parked") {
    const cached = state.settlementCache.get(input.lease);
    if (cached !== undefined && "name" in cached && cached.name === action.kind) {
      state.reply(call, { kind: "settled", state: cached.state, cancelled: false });
    } else {
      const stale = cached !== undefined && "code" in cached ? cached : leaseRefusal(input.lease);
      refuse(state, call, stale);
    }
    return;
  }
  if (action.kind === "heartbeat") {
    handleHeartbeat(state, lease, { heartbeat: action, call }, nowMs);
    return;
  }
  if (action.kind === "save") {
    const refusal = lease.phase === "running" ? saveRefusal(lease, action) : staleRefusal(lease);
    if (refusal === undefined) save(state, lease, action.checkpoint, call);
    else refuse(state, call, refusal);
    return;
  }
  const tooLarge = resultTooLarge(state, action);
  if (tooLarge !== undefined) {
    state.resultRefused(lease, tooLarge.detail, nowMs);
    refuse(state, call, tooLarge);
    return;
  }
  switch (lease.phase) {
    case "running":
      // Only results count. A worker that fails at once must not take more jobs for that.
      if (action.kind === "complete") state.runTimes.add(nowMs - (lease.startedAtMs ?? nowMs));
      else state.runTimes.forget();
      settle(state, lease, { settlement: action, calls: [call] }, nowMs);
      if (isPause(action)) releaseForPause(state, lease);
      return;
    case "settling":
      joinSettlement(state, lease, call, action);
      return;
    case "ended":
      handleLateSettlement(state, lease, { settlement: action, call }, nowMs);
      return;
    default:
      assertNever(lease.phase);
  }
}

/**
 * Sends a settlement for the application or for the sidecar itself, and retains it until it is
 * confirmed.
 */
export function settle(
  state: CapabilityState,
  lease: HeldLease,
  request: { readonly settlement: FinalSettlement; readonly calls: number[] },
  nowMs: number,
): void {
  const { settlement } = request;
  // A pause uses no attempt anyway, and must reach the queue.
  const isExcused = state.isRestarting && settlement.kind === "fail" && !isPause(settlement);
  const message = settlementMessage(lease, isExcused ? restartRelease : settlement);
  if (lease.save !== undefined) state.endSave(lease, { kind: "refused", refusal: settledFirst });
  lease.settlement = { name: settlement.kind, message, calls: request.calls };
  state.leases.setPhase(lease, "settling");
  state.leases.schedule(lease, nowMs + state.options.settlementTimeoutMs);
  state.trySend(lease.target, message);
}

function isPause(settlement: FinalSettlement): boolean {
  if (settlement.kind !== "fail") return false;
  return (settlement.pauseTenantMs ?? 0) > 0 || (settlement.pauseDemandMs ?? 0) > 0;
}

const settledFirst: WorkRefusal = {
  code: "STALE_LEASE",
  detail: "The attempt has ended before the queue had confirmed the checkpoint.",
};

function saveRefusal(
  lease: HeldLease,
  { checkpoint: { length: value } }: { readonly checkpoint: Uint8Array },
): WorkRefusal | undefined {
  if ((lease.save?.calls.length ?? 0) >= maxCalls) return tooManyCalls;
  if (value > 0 && value <= maxCheckpointBytes) return undefined;
  const detail =
    `The checkpoint has ${String(value)} bytes, but it must have 1 to ` +
    `${String(maxCheckpointBytes)}. Store large data elsewhere, and save a reference to it.`;
  const code = value === 0 ? "INVALID_ARGUMENT" : "PAYLOAD_TOO_LARGE";
  return { code, detail, bound: maxCheckpointBytes, value };
}

/** A later Save replaces one that is not confirmed, whose calls then get its response. */
function save(state: CapabilityState, lease: HeldLease, checkpoint: Uint8Array, call: number) {
  const { number: before = 0n, calls = [] } = lease.save ?? {};
  const number = before + 1n;
  const value = { $typeName: "spillway.work.v1.Save", lease: lease.wire, number } as const;
  const message = toDemand({ case: "save", value: { ...value, checkpoint } });
  lease.save = { number, message, calls: [...calls, call] };
  state.trySend(lease.target, message);
}

export function handleSaved(state: CapabilityState, channel: PoolChannel, saved: Saved): void {
  const { lease: wire, number, refusalCode, detail } = saved;
  const lease = wire && channel.target.leases.get(leaseKey(wire));
  if (lease?.save?.number !== number || lease.wire.delivery !== wire?.delivery) return;
  const refusal: WorkRefusal =
    refusalCode === "PAYLOAD_TOO_LARGE"
      ? { code: refusalCode, detail }
      : { code: "QUEUE_FULL", detail, retryAfterMs: fullRetryMs };
  const sent = lease.save.message?.kind;
  if (refusalCode === undefined && sent?.case === "save") lease.checkpoint = sent.value.checkpoint;
  const confirmed = { kind: "settled", state: "running", cancelled: false } as const;
  state.endSave(lease, refusalCode === undefined ? confirmed : { kind: "refused", refusal });
}

/** Handles Settled, which responds to settlements or reports that leases are lost. */
export function handleSettled(
  state: CapabilityState,
  channel: PoolChannel,
  settled: Settled,
  nowMs: number,
): void {
  for (const wire of settled.leases) {
    const lease = channel.target.leases.get(leaseKey(wire));
    if (lease?.wire.delivery === wire.delivery) applySettled(state, lease, settled, nowMs);
  }
  closeIfIdle(state, channel);
}

function applySettled(
  state: CapabilityState,
  lease: HeldLease,
  settled: Settled,
  nowMs: number,
): void {
  if (settled.status !== SettledStatus.LEASE_LOST) {
    finishSettlement(state, lease, settled, nowMs);
    return;
  }
  // A settlement in flight gets its own response, and its result may still be accepted.
  if (lease.settlement !== undefined) return;
  const detail = "the demand has ended the lease (it was not renewed in time, or ran too long)";
  state.endLease(lease, { reason: "LEASE_LOST", detail }, nowMs);
}

function finishSettlement(
  state: CapabilityState,
  lease: HeldLease,
  settled: Settled,
  nowMs: number,
): void {
  const { settlement } = lease;
  if (settlement === undefined) return;
  if (settled.status === SettledStatus.INVALID_RESULT) {
    const reason = `The Demand ${lease.target.demand} refused it: it is too large, or not its response message.`;
    state.resultRefused(lease, reason, nowMs);
  }
  const jobState = stateOf(settled.state);
  if (settled.status === SettledStatus.ACCEPTED) {
    state.settlementCache.add(lease.token, { name: settlement.name, state: jobState });
  }
  for (const call of settlement.calls) {
    if (settled.status === SettledStatus.ACCEPTED) {
      state.reply(call, { kind: "settled", state: jobState, cancelled: false });
    } else if (settled.status === SettledStatus.INVALID_RESULT) {
      refuse(state, call, {
        code: "INVALID_PAYLOAD",
        detail: "The result is not a valid response message, so the attempt has failed.",
      });
    } else {
      refuse(state, call, {
        ...staleRefusal(lease, settled.state || undefined),
        value: settled.state,
      });
    }
  }
  state.leases.remove(lease);
}

function handleHeartbeat(
  state: CapabilityState,
  lease: HeldLease,
  { heartbeat, call }: { readonly heartbeat: Heartbeat; readonly call: number },
  nowMs: number,
): void {
  if (lease.phase === "running") {
    const { progress, step } = heartbeat;
    if (step !== undefined) lease.step = stepNameOf(step);
    if (step !== undefined && progress === undefined) reportStepSoon(lease, nowMs);
    else reportProgress(state, lease, progress, nowMs);
    state.reply(call, { kind: "settled", state: "running", cancelled: false });
  } else if (lease.phase === "ended" && lease.endReason === "CANCELLED") {
    state.reply(call, { kind: "settled", state: "cancelled", cancelled: true });
  } else {
    refuse(state, call, staleRefusal(lease));
  }
}

function reportProgress(
  state: CapabilityState,
  lease: HeldLease,
  text: string | undefined,
  nowMs: number,
): void {
  const sentAtMs = lease.target.term !== undefined ? nowMs : undefined;
  const renew = renewMessage([lease], true, text, sentAtMs);
  if (state.trySend(lease.target, renew) && sentAtMs === undefined) {
    lease.untilMs = nowMs + lease.target.leaseDurationMs;
    state.leases.schedule(lease, lease.untilMs);
  }
}

/**
 * A duplicate of the settlement in flight waits for the same response. A different one is stale.
 */
function joinSettlement(
  state: CapabilityState,
  lease: HeldLease,
  call: number,
  settlement: FinalSettlement,
): void {
  if (lease.settlement?.name !== settlement.kind) {
    refuse(state, call, staleRefusal(lease));
  } else if (lease.settlement.calls.length >= maxCalls) {
    refuse(state, call, tooManyCalls);
  } else {
    lease.settlement.calls.push(call);
  }
}

/**
 * Handles a settlement of an ended lease. The result of a lost lease is still sent, because the
 * demand accepts it if the job has not been granted again.
 */
function handleLateSettlement(
  state: CapabilityState,
  lease: HeldLease,
  request: { readonly settlement: FinalSettlement; readonly call: number },
  nowMs: number,
): void {
  if (lease.endReason === "LEASE_LOST" && request.settlement.kind === "complete") {
    settle(state, lease, { settlement: request.settlement, calls: [request.call] }, nowMs);
    return;
  }
  refuse(state, request.call, staleRefusal(lease));
  state.removeEnded(lease);
}

function resultTooLarge(state: CapabilityState, action: Settlement): WorkRefusal | undefined {
  const bound = state.options.maxResultBytes;
  if (action.kind !== "complete" || action.result.length <= bound) return undefined;
  return {
    code: "PAYLOAD_TOO_LARGE",
    detail: `The result has ${String(action.result.length)} bytes, but at most ${String(bound)} are allowed. Send less, or fail the job.`,
    bound,
    value: action.result.length,
  };
}

function refuse(state: CapabilityState, call: number, refusal: WorkRefusal): void {
  state.reply(call, { kind: "refused", refusal });
}

function settlementMessage(lease: HeldLease, settlement: FinalSettlement): ToDemand {
  const { wire } = lease;
  const { cost } = settlement;
  switch (settlement.kind) {
    case "complete": {
      const { result } = settlement;
      const value = { $typeName: "spillway.work.v1.Complete", lease: wire, result, cost } as const;
      return toDemand({ case: "complete", value });
    }
    case "fail": {
      const error = errorMessage(settlement.error);
      const value = { $typeName: "spillway.work.v1.Fail", lease: wire, error, cost } as const;
      const { delayMs, pauseTenantMs } = settlement;
      const delay = delayMs !== undefined && { delayMs: splitWait(delayMs)[0] };
      const pauseDemandMs = splitWait(settlement.pauseDemandMs ?? 0)[0] || undefined;
      const [pauseMs, longPauseTenantMs] = splitWait(pauseTenantMs ?? 0);
      const pause = pauseMs > 0 && { pauseTenantMs: pauseMs, longPauseTenantMs };
      return toDemand({ case: "fail", value: { ...value, ...delay, ...pause, pauseDemandMs } });
    }
    case "reject": {
      const error = errorMessage(settlement.error);
      const value = { $typeName: "spillway.work.v1.Reject", lease: wire, error, cost } as const;
      return toDemand({ case: "reject", value });
    }
    case "release": {
      const reason = settlement.reason.slice(0, 4_096);
      const { delayMs, cause } = settlement;
      const value = { $typeName: "spillway.work.v1.Release", lease: wire, reason, cost } as const;
      const [shortMs, longDelayMs] = splitWait(delayMs ?? 0);
      const delay = delayMs !== undefined && { delayMs: shortMs, longDelayMs };
      return toDemand({ case: "release", value: { ...value, ...delay, ...(cause && { cause }) } });
    }
    default:
      return assertNever(settlement);
  }
}

function errorMessage(error: ApplicationErrorInfo): ApplicationError {
  return {
    $typeName: "spillway.work.v1.ApplicationError",
    code: error.code.slice(0, 64),
    message: error.message.slice(0, 4_096),
    retryable: error.retryable,
    details: error.details.length <= 16_384 ? error.details : "",
    stack: error.stack ? shortenStack(error.stack) : undefined,
    step: stepNameOf(error.step),
  };
}

/**
 * An unknown state from a newer version is shown as `ready`: this worker no longer has the job.
 */
function stateOf(text: string): JobState {
  return jobStates.find((state) => state === text) ?? "ready";
}
