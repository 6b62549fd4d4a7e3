/**
 * The provider's handling of heartbeats and of the four settlements: complete, fail, reject and
 * release. A settlement is retained until the demand has confirmed it.
 */
import type {
  ApplicationError,
  Settled,
  ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { SettledStatus } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import type { CapabilityInput, WorkVerb } from "./capability-events.ts";
import { closeIfIdle } from "./capability-links.ts";
import type { CapabilityState } from "./capability-state.ts";
import { type HeldLease, leaseKey, type PoolLink } from "./held-lease.ts";
import { type ApplicationErrorFacts, type ItemState, itemStates } from "./item.ts";
import { staleOf } from "./lapsed-lease.ts";
import { renewOf } from "./lease-renewal.ts";
import { toDemand } from "./messages.ts";
import type { WorkRefusal } from "./refusal.ts";
import { leaseRefusal } from "./ticket.ts";

/** The maximum number of calls that wait for the confirmation of one settlement. */
const maxCalls = 16;

type Heartbeat = Extract<WorkVerb, { readonly verb: "heartbeat" }>;
type SettlingVerb = Exclude<WorkVerb, Heartbeat>;

/** Handles a settlement or a heartbeat from the application. */
export function takeVerb(
  state: CapabilityState,
  input: Extract<CapabilityInput, { readonly type: "verb" }>,
  nowMs: number,
): void {
  const { call, verb } = input;
  const lease = state.book.get(input.lease);
  if (lease === undefined || lease.phase === "parked") {
    const known = state.remembered.get(input.lease);
    if (known !== undefined && "name" in known && known.name === verb.verb) {
      state.reply(call, { kind: "settled", state: known.state, cancelled: false });
    } else {
      const stale = known !== undefined && "code" in known ? known : leaseRefusal(input.lease);
      refuse(state, call, stale);
    }
    return;
  }
  if (verb.verb === "heartbeat") {
    takeHeartbeat(state, lease, { verb, call }, nowMs);
    return;
  }
  const tooLarge = resultTooLarge(state, verb);
  if (tooLarge !== undefined) {
    state.resultRefused(lease, tooLarge.detail, nowMs);
    refuse(state, call, tooLarge);
    return;
  }
  switch (lease.phase) {
    case "running":
      settle(state, lease, { verb, calls: [call] }, nowMs);
      return;
    case "settling":
      joinVerb(state, lease, call, verb);
      return;
    case "ended":
      takeLateVerb(state, lease, { verb, call }, nowMs);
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
  said: { readonly verb: SettlingVerb; readonly calls: number[] },
  nowMs: number,
): void {
  const message = verbMessage(lease, said.verb);
  lease.verb = { name: said.verb.verb, message, calls: said.calls };
  state.book.setPhase(lease, "settling");
  state.book.look(lease, nowMs + state.options.verbTimeoutMs);
  state.say(lease.target, message);
}

/** Handles Settled, which responds to settlements or reports that leases are lost. */
export function takeSettled(
  state: CapabilityState,
  link: PoolLink,
  settled: Settled,
  nowMs: number,
): void {
  for (const each of settled.leases) {
    const lease = link.target.leases.get(leaseKey(each));
    if (lease?.wire.delivery === each.delivery) takeWord(state, lease, settled, nowMs);
  }
  closeIfIdle(state, link);
}

function takeWord(state: CapabilityState, lease: HeldLease, settled: Settled, nowMs: number): void {
  if (settled.status !== SettledStatus.LEASE_LOST) {
    answerVerb(state, lease, settled, nowMs);
    return;
  }
  // A settlement in flight gets its own response, and its result may still be accepted.
  if (lease.verb !== undefined) return;
  const detail = "the demand has ended the lease (it was not renewed in time, or ran too long)";
  state.endLease(lease, { reason: "LEASE_LOST", detail }, nowMs);
}

function answerVerb(
  state: CapabilityState,
  lease: HeldLease,
  settled: Settled,
  nowMs: number,
): void {
  const { verb } = lease;
  if (verb === undefined) return;
  if (settled.status === SettledStatus.INVALID_RESULT) {
    const reason = `The Demand ${lease.target.demand} refused it: it is too large, or not its response message.`;
    state.resultRefused(lease, reason, nowMs);
  }
  const itemState = stateOf(settled.state);
  if (settled.status === SettledStatus.ACCEPTED) {
    state.remembered.add(lease.token, { name: verb.name, state: itemState });
  }
  for (const call of verb.calls) {
    if (settled.status === SettledStatus.ACCEPTED) {
      state.reply(call, { kind: "settled", state: itemState, cancelled: false });
    } else if (settled.status === SettledStatus.INVALID_RESULT) {
      refuse(state, call, {
        code: "INVALID_PAYLOAD",
        detail: "The result is not a valid response message, so the attempt has failed.",
      });
    } else {
      refuse(state, call, { ...staleOf(lease, settled.state || undefined), value: settled.state });
    }
  }
  state.book.forget(lease);
}

function takeHeartbeat(
  state: CapabilityState,
  lease: HeldLease,
  { verb, call }: { readonly verb: Heartbeat; readonly call: number },
  nowMs: number,
): void {
  if (lease.phase === "running") {
    if (state.say(lease.target, renewOf([lease.wire], true, verb.progress))) {
      lease.untilMs = nowMs + lease.target.leaseDurationMs;
      state.book.look(lease, lease.untilMs);
    }
    state.reply(call, { kind: "settled", state: "leased", cancelled: false });
  } else if (lease.phase === "ended" && lease.endReason === "CANCELLED") {
    state.reply(call, { kind: "settled", state: "cancelled", cancelled: true });
  } else {
    refuse(state, call, staleOf(lease));
  }
}

/**
 * A duplicate of the settlement in flight waits for the same response. A different one is stale.
 */
function joinVerb(
  state: CapabilityState,
  lease: HeldLease,
  call: number,
  verb: SettlingVerb,
): void {
  if (lease.verb?.name !== verb.verb) {
    refuse(state, call, staleOf(lease));
  } else if (lease.verb.calls.length >= maxCalls) {
    const detail = `${String(maxCalls)} calls are already waiting for this answer.`;
    refuse(state, call, { code: "TOO_MANY_WAITERS", detail, bound: maxCalls });
  } else {
    lease.verb.calls.push(call);
  }
}

/**
 * Handles a settlement of an ended lease. The result of a lost lease is still sent, because the
 * demand accepts it if the item has not been granted again.
 */
function takeLateVerb(
  state: CapabilityState,
  lease: HeldLease,
  said: { readonly verb: SettlingVerb; readonly call: number },
  nowMs: number,
): void {
  if (lease.endReason === "LEASE_LOST" && said.verb.verb === "complete") {
    settle(state, lease, { verb: said.verb, calls: [said.call] }, nowMs);
    return;
  }
  refuse(state, said.call, staleOf(lease));
  state.forgetEnded(lease);
}

function resultTooLarge(state: CapabilityState, verb: WorkVerb): WorkRefusal | undefined {
  const bound = state.options.maxResultBytes;
  if (verb.verb !== "complete" || verb.result.length <= bound) return undefined;
  return {
    code: "PAYLOAD_TOO_LARGE",
    detail: `The result has ${String(verb.result.length)} bytes, but at most ${String(bound)} are allowed. Send less, or fail the item.`,
    bound,
    value: verb.result.length,
  };
}

function refuse(state: CapabilityState, call: number, refusal: WorkRefusal): void {
  state.reply(call, { kind: "refused", refusal });
}

function verbMessage(lease: HeldLease, verb: SettlingVerb): ToDemand {
  const { wire } = lease;
  switch (verb.verb) {
    case "complete": {
      const { result } = verb;
      const value = { $typeName: "spillway.work.v1.Complete", lease: wire, result } as const;
      return toDemand({ case: "complete", value });
    }
    case "fail": {
      const error = errorMessage(verb.error);
      const value = { $typeName: "spillway.work.v1.Fail", lease: wire, error } as const;
      const { delayMs } = verb;
      return toDemand({
        case: "fail",
        value:
          delayMs === undefined ? value : { ...value, delayMs: Math.max(0, Math.round(delayMs)) },
      });
    }
    case "reject": {
      const error = errorMessage(verb.error);
      const value = { $typeName: "spillway.work.v1.Reject", lease: wire, error } as const;
      return toDemand({ case: "reject", value });
    }
    case "release": {
      const reason = verb.reason.slice(0, 4_096);
      const { delayMs } = verb;
      const value = { $typeName: "spillway.work.v1.Release", lease: wire, reason } as const;
      return toDemand({
        case: "release",
        value: delayMs === undefined ? value : { ...value, delayMs: Math.round(delayMs) },
      });
    }
    default:
      return assertNever(verb);
  }
}

function errorMessage(error: ApplicationErrorFacts): ApplicationError {
  return {
    $typeName: "spillway.work.v1.ApplicationError",
    code: error.code.slice(0, 64),
    message: error.message.slice(0, 4_096),
    retryable: error.retryable,
    details: error.details.length <= 16_384 ? error.details : "",
  };
}

/**
 * An unknown state from a newer version is shown as `ready`: this provider no longer has the item.
 */
function stateOf(text: string): ItemState {
  return itemStates.find((state) => state === text) ?? "ready";
}
