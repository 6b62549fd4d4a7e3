/**
 * Handles the messages that providers send to a queue. No message from a peer causes a throw.
 * demand-queue.ts explains the protocol.
 */
import type {
  ApplicationError,
  Complete,
  Credit,
  Fail,
  Lease,
  Renew,
  Started,
  ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { SettledStatus } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import { obstacleOf } from "./application-obstacle.ts";
import { breakLink, loseLink, takeHello } from "./provider-admission.ts";
import type { DemandLink } from "./demand-links.ts";
import type { DemandState } from "./demand-state.ts";
import {
  EndedItem,
  type ApplicationErrorFacts,
  type DemandProvider,
  Item,
  type ItemLease,
  type LeaseEnd,
} from "./item.ts";
import { contractTagOf } from "./known-contracts.ts";
import { maxNamed, toProvider } from "./messages.ts";
import { maxDurationMs } from "./option-bound.ts";
import { progressOf } from "./progress.ts";

/** The channel that a message arrived on, and when. */
interface Arrival {
  readonly link: DemandLink;
  readonly nowMs: number;
}

export function takeMessage(
  state: DemandState,
  link: DemandLink,
  message: ToDemand,
  nowMs: number,
): void {
  const { kind } = message;
  const from: Arrival = { link, nowMs };
  // Ignore messages from a newer version.
  if (kind.case === undefined) return;
  if (kind.case === "hello") {
    takeHello(state, link, kind.value, nowMs);
    return;
  }
  if (link.phase === "opened") {
    breakLink(state, link, `${kind.case} before Hello`, nowMs);
    return;
  }
  switch (kind.case) {
    case "credit":
      takeCredit(state, from, kind.value);
      return;
    case "started":
      takeStarted(state, from, kind.value);
      return;
    case "complete":
      takeVerb(state, from, completeVerb(state, from, kind.value));
      return;
    case "fail":
      takeVerb(state, from, failVerb(state, from, kind.value));
      return;
    case "reject":
      takeVerb(state, from, {
        lease: kind.value.lease,
        end: "reject",
        apply: (item, lease) => {
          state.settlement.reject(item, lease, factsOf(kind.value.error, false), nowMs);
          return SettledStatus.ACCEPTED;
        },
      });
      return;
    case "release":
      takeVerb(state, from, {
        lease: kind.value.lease,
        end: "release",
        apply: (item, lease) => {
          const delayMs = Math.min(kind.value.delayMs ?? 0, maxDurationMs);
          state.settlement.release(item, lease, { nowMs, delayMs });
          return SettledStatus.ACCEPTED;
        },
      });
      return;
    case "renew":
      takeRenew(state, from, kind.value);
      return;
    case "obstacle":
      // Only used in explanations. Grants depend on credit alone.
      if (link.provider !== undefined) link.provider.obstacle = obstacleOf(kind.value);
      return;
    case "leave":
      state.closeLink(link.link, "the provider left");
      loseLink(state, link, true, nowMs);
      return;
    default:
      assertNever(kind);
  }
}

function takeCredit(state: DemandState, from: Arrival, credit: Credit): void {
  const { link } = from;
  if (credit.revision <= link.revision) {
    breakLink(state, link, "a Credit revision that does not grow", from.nowMs);
    return;
  }
  link.revision = credit.revision;
  // This Credit crossed the message that revoked the admission. A guest gets no items.
  if (link.phase !== "admitted") return;
  const limit = Number(credit.limit);
  const lowered = limit < link.limit;
  state.links.setLimit(link, limit);
  state.credited.push(link);
  if (!lowered) return;
  state.send(
    link.link,
    toProvider({
      case: "creditTaken",
      value: {
        $typeName: "spillway.work.v1.CreditTaken",
        revision: credit.revision,
        delivered: BigInt(link.delivered),
      },
    }),
  );
}

function takeStarted(state: DemandState, { link, nowMs }: Arrival, { leases }: Started): void {
  if (leases.length > maxNamed) {
    breakLink(state, link, "a Started of more than 1,000 leases", nowMs);
    return;
  }
  const { maxRuntimeMs, progressTimeoutMs } = state.options.lease;
  for (const each of leases) {
    const item = heldItem(state, link, each);
    const lease = item?.lease;
    if (item === undefined || lease === undefined || lease.startedAtMs !== undefined) continue;
    state.store.start(item, lease, nowMs);
    lease.runtimeUntilMs = nowMs + maxRuntimeMs;
    lease.progressUntilMs = nowMs + (progressTimeoutMs ?? Infinity);
    state.store.reschedule(item);
  }
}

function takeRenew(state: DemandState, from: Arrival, renew: Renew): void {
  const { link, nowMs } = from;
  if (renew.leases.length > maxNamed) {
    breakLink(state, link, "a Renew of more than 1,000 leases", nowMs);
    return;
  }
  const { durationMs, progressTimeoutMs } = state.options.lease;
  const progress = progressOf(renew, nowMs);
  for (const lease of renew.leases) {
    const item = heldItem(state, link, lease);
    if (item?.lease === undefined) {
      const known = state.store.get(Number(lease.sequence));
      state.tellSettled(link.link, lease, SettledStatus.LEASE_LOST, known?.state ?? "");
      continue;
    }
    item.lease.untilMs = nowMs + durationMs;
    if (renew.progress && item.lease.progressUntilMs !== Infinity) {
      item.lease.progressUntilMs = nowMs + (progressTimeoutMs ?? Infinity);
    }
    if (progress !== undefined) item.lease.progress = progress;
  }
}

/** A provider's settlement of one lease. */
interface Verb {
  readonly lease: Lease | undefined;
  readonly end: LeaseEnd;
  /** Ends the lease. */
  apply(item: Item, lease: ItemLease): SettledStatus;
}

/**
 * Applies a settlement if its lease is live. A duplicate of an applied settlement is confirmed
 * again, and any other settlement is stale and changes nothing. The exception is a late Complete,
 * which is accepted while the item waits for its next grant.
 */
function takeVerb(state: DemandState, from: Arrival, verb: Verb): void {
  const { link } = from;
  if (verb.lease === undefined) {
    breakLink(state, link, `a ${verb.end} without a lease`, from.nowMs);
    return;
  }
  const item = state.store.get(Number(verb.lease.sequence));
  const lease = item instanceof Item ? leaseOfLink(item, link, verb.lease) : undefined;
  if (!(item instanceof Item) || lease === undefined) {
    const copy = item instanceof EndedItem && isCopy(item, link, verb);
    const status = copy ? SettledStatus.ACCEPTED : SettledStatus.STALE_LEASE;
    state.tellSettled(link.link, verb.lease, status, item?.state ?? "");
    return;
  }
  let status: SettledStatus = SettledStatus.STALE_LEASE;
  if (lease.end === undefined) {
    status = verb.apply(item, lease);
  } else if (lease.end === verb.end) {
    status = SettledStatus.ACCEPTED;
  } else if (isLateComplete(item, lease, verb.end)) {
    status = verb.apply(item, lease);
    if (status === SettledStatus.ACCEPTED) state.counters.lateCompletes += 1;
  }
  state.tellSettled(link.link, verb.lease, status, item.state);
}

function isLateComplete(item: Item, lease: ItemLease, end: LeaseEnd): boolean {
  return (
    end === "complete" &&
    lease.end === "lapsed" &&
    lease === item.lease &&
    (item.state === "ready" || item.state === "delayed")
  );
}

function completeVerb(state: DemandState, from: Arrival, complete: Complete): Verb {
  return {
    lease: complete.lease,
    end: "complete",
    apply: (item, lease) => {
      // The worker's sidecar has already checked the result. A new contract there means a new
      // channel, so a lease from an earlier channel may have been checked against the old one.
      const { link, contractTag } = from.link;
      const isChecked = lease.link === link && contractTag === contractTagOf(state.contract);
      const fault = resultFault(state, complete.result, isChecked);
      if (fault === undefined) {
        state.settlement.complete(item, lease, complete.result, from.nowMs);
        return SettledStatus.ACCEPTED;
      }
      // An invalid late result changes nothing, because the attempt was counted when it lapsed.
      if (lease.end !== undefined) {
        // Do not validate further results for this lease: validation can be expensive.
        lease.end = "fail";
        return SettledStatus.STALE_LEASE;
      }
      const error = { code: "INVALID_RESULT", message: fault, retryable: true, details: "" };
      const attempt = { error, reason: fault, delayMs: undefined };
      state.settlement.fail(item, "fail", attempt, { options: state.options, nowMs: from.nowMs });
      return SettledStatus.INVALID_RESULT;
    },
  };
}

function failVerb(state: DemandState, from: Arrival, fail: Fail): Verb {
  return {
    lease: fail.lease,
    end: "fail",
    apply: (item) => {
      const error = factsOf(fail.error, true);
      const delayMs =
        fail.delayMs === undefined ? undefined : Math.min(fail.delayMs, maxDurationMs);
      const attempt = { error, reason: error.message, delayMs };
      state.settlement.fail(item, "fail", attempt, { options: state.options, nowMs: from.nowMs });
      return SettledStatus.ACCEPTED;
    },
  };
}

function resultFault(
  state: DemandState,
  result: Uint8Array,
  isChecked: boolean,
): string | undefined {
  const bound = state.options.queue.maxPayloadBytes;
  if (result.length > bound) {
    return `the result has ${String(result.length)} bytes; the bound is ${String(bound)}`;
  }
  return isChecked ? undefined : state.components.results?.check(result);
}

/** The item, if this is its live lease and the channel's provider holds it. */
function heldItem(state: DemandState, link: DemandLink, wire: Lease | undefined): Item | undefined {
  if (wire === undefined) return undefined;
  const item = state.store.get(Number(wire.sequence));
  if (!(item instanceof Item)) return undefined;
  const lease = leaseOfLink(item, link, wire);
  return lease !== undefined && lease.end === undefined ? item : undefined;
}

/** The item's lease with this delivery number, if it was granted to the channel's provider. */
function leaseOfLink({ lease }: Item, link: DemandLink, wire: Lease): ItemLease | undefined {
  const named = lease?.wire.delivery === wire.delivery ? lease : lease?.previous;
  if (named?.wire.delivery !== wire.delivery || link.provider === undefined) return undefined;
  return sameProvider(named.provider, link.provider) ? named : undefined;
}

/** Whether the settlement is a duplicate of the one that ended this delivery of an ended item. */
function isCopy(item: EndedItem, { provider }: DemandLink, verb: Verb): boolean {
  const past = verb.lease === undefined ? undefined : item.deliveryOf(verb.lease.delivery);
  if (past === undefined || provider === undefined || past.end !== verb.end) return false;
  return sameProvider(past.provider, provider);
}

/**
 * Also compares by value: a provider without a channel or leases is forgotten, and gets a new
 * object when it returns.
 */
function sameProvider(left: DemandProvider, right: DemandProvider): boolean {
  return (
    left === right ||
    (left.incarnation === right.incarnation &&
      left.nodeId === right.nodeId &&
      left.capability === right.capability)
  );
}

function factsOf(error: ApplicationError | undefined, retryable: boolean): ApplicationErrorFacts {
  if (error === undefined) {
    return { code: "UNKNOWN", message: "the provider named no error", retryable, details: "" };
  }
  return {
    code: error.code.slice(0, 64),
    message: error.message.slice(0, 4_096),
    retryable: retryable && error.retryable,
    details: error.details.length <= 16_384 ? error.details : "",
  };
}
