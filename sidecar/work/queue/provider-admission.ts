/**
 * The demand's side of admission: Hello and its four responses, and what happens to leases when a
 * provider reconnects or restarts. placement.ts explains the protocol.
 */
import type { Hello, Lease } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { WorkPeer } from "./demand-events.ts";
import { type DemandChannel, maxChannels } from "./demand-channels.ts";
import type { DemandOptions } from "../jobs/demand-options.ts";
import type { DemandState } from "./demand-state.ts";
import type { DemandProvider, Job } from "../core/job.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import { providersOf, toProvider } from "../core/messages.ts";
import { maxHeldLeases } from "../core/credit-limits.ts";

/** Full asks the provider to retry after a random delay of one to two times this. */
const retryAfterMs = 1_000;

/** Registers a channel, and closes it at once if the queue has too many. */
export function openChannel(
  state: DemandState,
  { channelId, peer }: { readonly channelId: number; readonly peer: WorkPeer },
  nowMs: number,
): void {
  const opened = state.channels.open(channelId, peer);
  if (state.channels.size <= maxChannels) return;
  state.closeChannel(channelId, `LIMIT_EXCEEDED: the demand has ${String(maxChannels)} channels`);
  removeChannel(state, opened, false, nowMs);
}

/** Handles the first message of a channel. */
export function handleHello(
  state: DemandState,
  channel: DemandChannel,
  hello: Hello,
  nowMs: number,
): void {
  if (
    channel.phase !== "opened" ||
    hello.demand !== state.name ||
    hello.held.length > maxHeldLeases
  ) {
    closeMalformed(state, channel, "a Hello that does not fit the channel", nowMs);
    return;
  }
  if (!endOlderIncarnations(state, channel, nowMs)) return;
  const provider = state.channels.provider(channel.peer, hello.capability);
  const renewed = renewHeld(state, provider, hello, nowMs);
  if (closePreviousChannel(state, provider, channel)) state.providersChanged = true;
  state.channels.attach(channel, provider);
  channel.contractTag = contractTagOf(hello);
  provider.slots = hello.capacity;
  provider.notReady = undefined;
  const compared = state.contractCache.compare(state.contract, hello);
  if (compared.kind === "compatible") state.mismatches.forget(provider);
  if (compared.kind !== "compatible") {
    const { nodeId, capability } = provider;
    const { reason } = compared;
    const isNew = state.mismatches.record({ nodeId, capability, reason }, nowMs);
    if (isNew && compared.kind === "incompatible") {
      state.emit({ type: "incompatible", nodeId, capability, reason });
    }
    sendIncompatible(state, channel, { reason, describe: compared.kind === "unknown" });
  } else if (state.closed) {
    sendDraining(state, channel);
  } else if (state.channels.admittedCount >= state.options.maxProviders) {
    sendFull(state, channel);
  } else {
    admit(state, channel, renewed);
    state.providersChanged = true;
  }
}

/**
 * Removes a closed channel. If `clean`, its provider's leases end at once. Otherwise they stay
 * valid until they expire.
 */
export function removeChannel(
  state: DemandState,
  channel: DemandChannel,
  clean: boolean,
  nowMs: number,
): void {
  if (channel.phase === "admitted") state.providersChanged = true;
  const provider = state.channels.detach(channel);
  if (provider === undefined) return;
  if (clean) endLeases(state, provider, "the provider left", nowMs);
  state.channels.release(provider);
}

/** Closes a channel whose peer violated the protocol. Its leases stay valid until they expire. */
export function closeMalformed(
  state: DemandState,
  channel: DemandChannel,
  reason: string,
  nowMs: number,
): void {
  state.counters.malformed += 1;
  state.closeChannel(channel.id, `MALFORMED: ${reason}`);
  removeChannel(state, channel, false, nowMs);
}

/**
 * Revokes admissions after a change: all if the demand is closed, and otherwise those beyond
 * maxProviders. A removed demand also dismisses providers without leases, because other demands may
 * need them.
 */
export function reviewAdmissions(state: DemandState): void {
  for (const channel of state.channels.all()) {
    if (channel.phase !== "admitted") continue;
    if (state.closed || (state.removed && channel.provider?.leased.size === 0)) {
      state.channels.demote(channel);
      sendDraining(state, channel);
    } else if (state.channels.admittedCount > state.options.maxProviders) {
      state.channels.demote(channel);
      sendFull(state, channel);
    }
  }
}

/** Revokes all admissions after a change of contract. The providers send a new Hello at once. */
export function revokeForContract(state: DemandState, reason: string): void {
  for (const channel of state.channels.all()) {
    if (channel.phase !== "admitted") continue;
    state.channels.demote(channel);
    sendIncompatible(state, channel, { reason, describe: true });
    state.providersChanged = true;
  }
}

/**
 * Ends the channels and leases of the node's older incarnations.
 * @returns false if this channel itself is from an older incarnation, and was closed.
 */
function endOlderIncarnations(state: DemandState, channel: DemandChannel, nowMs: number): boolean {
  for (const provider of state.channels.providersOfNode(channel.peer.nodeId)) {
    if (provider.incarnation === channel.peer.incarnation) continue;
    if (provider.incarnation > channel.peer.incarnation) {
      state.closeChannel(channel.id, "SUPERSEDED: the node has started again since");
      state.channels.detach(channel);
      return false;
    }
    if (closePreviousChannel(state, provider, channel)) state.providersChanged = true;
    endLeases(state, provider, "the provider's node started again", nowMs);
    state.channels.release(provider);
  }
  return true;
}

/**
 * Closes the provider's previous channel.
 * @returns whether that channel was admitted.
 */
function closePreviousChannel(
  state: DemandState,
  provider: DemandProvider,
  channel: DemandChannel,
): boolean {
  if (provider.channelId === undefined || provider.channelId === channel.id) return false;
  const earlier = state.channels.get(provider.channelId);
  if (earlier === undefined) return false;
  const admitted = earlier.phase === "admitted";
  state.channels.detach(earlier);
  state.closeChannel(earlier.id, "SUPERSEDED: the same provider opened another channel");
  return admitted;
}

function endLeases(
  state: DemandState,
  provider: DemandProvider,
  reason: string,
  nowMs: number,
): void {
  for (const job of [...provider.leased.values()]) {
    state.settler.lapse(job, reason, { options: state.options, nowMs });
  }
}

/**
 * Renews the leases that Hello lists. The provider's other leases lapse now, because it never
 * received them or has given them up.
 * @returns the renewed leases.
 */
function renewHeld(
  state: DemandState,
  provider: DemandProvider,
  hello: Hello,
  nowMs: number,
): Lease[] {
  const held = new Set<Job>();
  const renewed: Lease[] = [];
  if (Number(hello.heldOfIncarnation) === state.incarnation) {
    for (const lease of hello.held) {
      const job = state.store.get(Number(lease.sequence));
      if (job?.state !== "leased" || job.lease?.provider !== provider) continue;
      if (job.lease.wire.delivery !== lease.delivery) continue;
      job.lease.untilMs = nowMs + state.options.lease.durationMs;
      held.add(job);
      renewed.push(job.lease.wire);
    }
  }
  for (const job of [...provider.leased.values()]) {
    if (held.has(job)) continue;
    const reason = "the provider came back without it";
    state.settler.lapse(job, reason, { options: state.options, nowMs });
  }
  return renewed;
}

/** Sends Admit again to the admitted providers if one of its settings has changed. */
export function sendChangedSettings(state: DemandState, before: DemandOptions): void {
  const { options } = state;
  const hasSameLeases = before.lease.durationMs === options.lease.durationMs;
  if (hasSameLeases && mayLeaseAhead(before) === mayLeaseAhead(options)) return;
  for (const channel of state.channels.all())
    if (channel.phase === "admitted") sendAdmit(state, channel, []);
}

/** A job that is leased ahead would use up a limit before it has started. */
function mayLeaseAhead({ maxRunning, rateLimit }: DemandOptions): boolean {
  return [maxRunning, rateLimit].every((it) => (it?.demand ?? it?.perKey) === undefined);
}

function admit(state: DemandState, channel: DemandChannel, renewed: Lease[]): void {
  state.channels.admit(channel);
  sendAdmit(state, channel, renewed);
}

function sendAdmit(state: DemandState, channel: DemandChannel, renewed: Lease[]): void {
  const { lease } = state.options;
  state.send(
    channel.id,
    toProvider({
      case: "admit",
      value: {
        $typeName: "spillway.work.v1.Admit",
        incarnation: BigInt(state.incarnation),
        leaseDurationMs: lease.durationMs,
        maxRuntimeMs: lease.maxRuntimeMs,
        mayLeaseAhead: mayLeaseAhead(state.options),
        renewed,
        providers: providersOf(state.providers()),
      },
    }),
  );
}

function sendFull(state: DemandState, channel: DemandChannel): void {
  state.send(
    channel.id,
    toProvider({
      case: "full",
      value: {
        $typeName: "spillway.work.v1.Full",
        retryAfterMs: Math.round(retryAfterMs * (1 + state.components.random.next())),
        providers: providersOf(state.providers()),
      },
    }),
  );
}

function sendDraining(state: DemandState, channel: DemandChannel): void {
  const reason = `the demand ${state.name} is ending`;
  state.send(
    channel.id,
    toProvider({
      case: "draining",
      value: { $typeName: "spillway.work.v1.Draining", reason },
    }),
  );
}

function sendIncompatible(
  state: DemandState,
  channel: DemandChannel,
  response: { readonly reason: string; readonly describe: boolean },
): void {
  state.send(
    channel.id,
    toProvider({
      case: "incompatible",
      value: { $typeName: "spillway.work.v1.Incompatible", ...response },
    }),
  );
}
