/**
 * The provider's end of a channel: Hello, the responses to it, and what happens to leases when the
 * channel closes.
 */
import type { Admit, Providers, ToDemand } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { CapabilityState } from "./capability-state.ts";
import { leaseKey, type PoolLink, type Target, type TargetRefusal } from "./held-lease.ts";
import { renewLink, repeatHeld } from "./lease-renewal.ts";
import { metIncarnation } from "./lost-queue.ts";
import { maxNamed, toDemand } from "./messages.ts";
import { longestLeaseMs } from "./option-bound.ts";
import { activeCount, countTry, forgetIfGone } from "./target.ts";

/** How long to wait for the response to a Hello. */
const answerTimeoutMs = 5_000;

/** The delays before retrying a demand that is draining or has an incompatible contract. */
const drainingRetryMs = 5_000;
const incompatibleRetryMs = 30_000;

/**
 * Durations from a demand are clamped to these ranges. So a demand cannot cause very frequent
 * renewals or dials, or keep a slot occupied for longer than the longest lease after the
 * application has gone.
 */
const leaseRangeMs = { min: 1_000, max: longestLeaseMs } as const;
const retryRangeMs = { min: 100, max: 60_000 } as const;

const nothing = new Uint8Array();

/** Opens a channel and sends a Hello that lists the leases still held. */
export function openLink(state: CapabilityState, target: Target, nowMs: number): void {
  const link: PoolLink = {
    link: state.nextLink(),
    target,
    phase: "asking",
    limit: 0,
    received: 0,
    revision: 0,
    loweredFrom: undefined,
    backlog: 0,
    creditAtMs: nowMs,
    renewAtMs: Infinity,
    askedUntilMs: nowMs + answerTimeoutMs,
  };
  target.link = link;
  target.refusal = undefined;
  state.links.set(link.link, link);
  const { nodeId, demand } = target;
  state.emit({ type: "openLink", link: link.link, nodeId, demand });
  state.send(link, helloOf(state, target));
}

/** Sends Leave and closes the channel. The demand then ends any leases that are still held. */
export function closeLink(state: CapabilityState, link: PoolLink, reason: string): void {
  const leave = toDemand({
    case: "leave",
    value: { $typeName: "spillway.work.v1.Leave", reason },
  });
  if (link.phase !== "asking") state.send(link, leave);
  state.emit({ type: "closeLink", link: link.link, reason });
  dropLink(state, link);
}

/** Closes the channel without Leave. The leases stay valid, and the next Hello lists them. */
export function abandonLink(state: CapabilityState, link: PoolLink, reason: string): void {
  state.emit({ type: "closeLink", link: link.link, reason });
  dropLink(state, link);
}

/**
 * Removes a closed channel. Parked items are dropped: Started was never sent for them, so the
 * demand counts no attempt.
 */
export function dropLink(state: CapabilityState, link: PoolLink): void {
  const { target } = link;
  state.links.delete(link.link);
  if (target.link === link) target.link = undefined;
  for (const lease of [...target.leases.values()]) {
    lease.wasDisconnected = true;
    if (lease.phase !== "parked") continue;
    state.unpark(lease);
    state.book.forget(lease);
  }
  state.placementDirty = true;
  forgetIfGone(state, target);
}

/** Handles Admit, which admits the provider or later announces a new lease duration. */
export function takeAdmit(
  state: CapabilityState,
  link: PoolLink,
  admit: Admit,
  nowMs: number,
): void {
  const { target } = link;
  const leaseDurationMs = within(leaseRangeMs, admit.leaseDurationMs);
  if (link.phase === "joined" && target.leaseDurationMs !== leaseDurationMs) {
    target.leaseDurationMs = leaseDurationMs;
    // Renew once in the next tick. Otherwise each tiny Admit could cause 1,000 renewals.
    link.renewAtMs = nowMs;
  }
  if (link.phase !== "asking") return;
  // A channel that was only opened to settle leases must not exceed maxDemands.
  const surplus = !target.chosen && activeCount(state) >= state.options.maxDemands;
  link.phase = surplus ? "guest" : "joined";
  target.leaseDurationMs = leaseDurationMs;
  link.renewAtMs = nowMs + target.leaseDurationMs / 3;
  target.chosen = !surplus;
  target.wantsDescription = false;
  target.reason = "";
  countTry(state, target, false, nowMs);
  takeProviders(target, admit.providers);
  metIncarnation(state, target, Number(admit.incarnation), nowMs);
  const kept = new Set(admit.kept.map(leaseKey));
  for (const lease of [...target.leases.values()]) {
    if (lease.phase !== "running" || kept.has(leaseKey(lease.wire))) continue;
    const detail = "the demand gave it to others while the connection was lost";
    state.endLease(lease, { reason: "LEASE_LOST", detail }, nowMs);
  }
  repeatHeld(state, link, nowMs);
  if (state.obstacle !== undefined) state.sendObstacle(link);
  state.placementDirty = true;
  closeIfIdle(state, link);
}

/**
 * Handles a refused or revoked admission. The channel stays open as a guest until its leases are
 * settled.
 */
export function takeRefusal(
  state: CapabilityState,
  link: PoolLink,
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
  const { target } = link;
  if (refusal.describe === true && !target.wantsDescription) {
    // A new Hello follows at once, with the descriptor set and the held leases.
    target.wantsDescription = true;
    target.chosenAtMs = nowMs;
    abandonLink(state, link, "the demand asks for the contract");
    return;
  }
  const { kind, reason } = refusal;
  if (kind === "incompatible" && reason !== target.reason) {
    state.emit({ type: kind, nodeId: target.nodeId, demand: target.demand, reason });
  }
  const wasAsking = link.phase === "asking";
  link.phase = "guest";
  link.loweredFrom = undefined;
  link.renewAtMs = nowMs + target.leaseDurationMs / 3;
  target.chosen = false;
  target.wantsDescription = false;
  target.refusal = kind;
  target.reason = reason;
  const defaultMs = kind === "incompatible" ? incompatibleRetryMs : drainingRetryMs;
  const asked = refusal.retryAfterMs ?? defaultMs;
  target.retryAtMs = nowMs + within(retryRangeMs, asked);
  state.placementDirty = true;
  if (wasAsking) {
    repeatHeld(state, link, nowMs);
    // Unlike Admit, a refusal does not list the valid leases. A Renew reveals the lost ones.
    renewLink(state, link, nowMs, false);
  }
  closeIfIdle(state, link);
}

/** Closes a guest channel that has no live leases left. */
export function closeIfIdle(state: CapabilityState, link: PoolLink): void {
  if (link.phase !== "guest") return;
  for (const lease of link.target.leases.values()) {
    if (lease.phase !== "ended") return;
  }
  closeLink(state, link, "nothing is held any more");
}

function within({ min, max }: { readonly min: number; readonly max: number }, value: number) {
  return Math.min(max, Math.max(min, value));
}

/** Updates the target with the demand's own provider counts. */
export function takeProviders(target: Target, providers: Providers | undefined): void {
  if (providers === undefined) return;
  target.desired = providers.desired;
  target.max = providers.max;
  target.connected = providers.connected;
}

function helloOf(state: CapabilityState, target: Target): ToDemand {
  const leases = [...target.leases.values()];
  // Running leases first: omitting one loses its work, but a settlement is sent again anyway.
  const held = [
    ...leases.filter((lease) => lease.phase === "running"),
    ...leases.filter((lease) => lease.phase === "settling"),
  ]
    .slice(0, maxNamed)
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
      descriptorSet: target.wantsDescription ? contract.descriptorSet : nothing,
      capability: name,
      capacity: options.concurrency,
      held,
      heldOfIncarnation: BigInt(held.length === 0 ? 0 : target.grantedBy),
    },
  });
}
