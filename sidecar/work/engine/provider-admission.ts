/**
 * The demand's side of admission: Hello and its four responses, and what happens to leases when a
 * provider reconnects or restarts. placement.ts explains the protocol.
 */
import type { Hello, Lease } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { WorkPeer } from "./demand-events.ts";
import { type DemandLink, maxLinks } from "./demand-links.ts";
import type { DemandState } from "./demand-state.ts";
import type { DemandProvider, Item } from "./item.ts";
import { contractTagOf } from "./known-contracts.ts";
import { providersOf, toProvider } from "./messages.ts";

/** The maximum number of leases in one Hello. */
const maxHeld = 1_000;

/** Full asks the provider to retry after a random delay of one to two times this. */
const retryAfterMs = 1_000;

/** Registers a channel, and closes it at once if the queue has too many. */
export function openLink(
  state: DemandState,
  { link, peer }: { readonly link: number; readonly peer: WorkPeer },
  nowMs: number,
): void {
  const opened = state.links.open(link, peer);
  if (state.links.size <= maxLinks) return;
  state.closeLink(link, `LIMIT_EXCEEDED: the demand has ${String(maxLinks)} links`);
  loseLink(state, opened, false, nowMs);
}

/** Handles the first message of a channel. */
export function takeHello(state: DemandState, link: DemandLink, hello: Hello, nowMs: number): void {
  if (link.phase !== "opened" || hello.demand !== state.name || hello.held.length > maxHeld) {
    breakLink(state, link, "a Hello that does not fit the link", nowMs);
    return;
  }
  if (!endOlder(state, link, nowMs)) return;
  const provider = state.links.provider(link.peer, hello.capability);
  const kept = keepHeld(state, provider, hello, nowMs);
  if (detachEarlier(state, provider, link)) state.providersChanged = true;
  state.links.attach(link, provider);
  link.contractTag = contractTagOf(hello);
  provider.slots = hello.capacity;
  provider.obstacle = undefined;
  const compared = state.knownContracts.compare(state.contract, hello);
  if (compared.kind === "fits") state.mismatches.forget(provider);
  if (compared.kind !== "fits") {
    const { nodeId, capability } = provider;
    const { reason } = compared;
    const isNews = state.mismatches.note({ nodeId, capability, reason }, nowMs);
    if (isNews && compared.kind === "differs") {
      state.emit({ type: "incompatible", nodeId, capability, reason });
    }
    sendIncompatible(state, link, { reason, describe: compared.kind === "unknown" });
  } else if (state.draining || state.closed) {
    sendDraining(state, link);
  } else if (state.links.admittedCount >= state.options.maxProviders) {
    sendFull(state, link);
  } else {
    admit(state, link, kept);
    state.providersChanged = true;
  }
}

/**
 * Removes a closed channel. If `clean`, its provider's leases end at once. Otherwise they stay
 * valid until they expire.
 */
export function loseLink(
  state: DemandState,
  link: DemandLink,
  clean: boolean,
  nowMs: number,
): void {
  if (link.phase === "admitted") state.providersChanged = true;
  const provider = state.links.detach(link);
  if (provider === undefined) return;
  if (clean) endLeases(state, provider, "the provider left", nowMs);
  state.links.release(provider);
}

/** Closes a channel whose peer violated the protocol. Its leases stay valid until they expire. */
export function breakLink(
  state: DemandState,
  link: DemandLink,
  reason: string,
  nowMs: number,
): void {
  state.counters.malformed += 1;
  state.closeLink(link.link, `MALFORMED: ${reason}`);
  loseLink(state, link, false, nowMs);
}

/**
 * Revokes admissions after a change: all if the demand is closed, and otherwise those beyond
 * maxProviders. A removed demand also dismisses providers without leases, because other demands may
 * need them.
 */
export function reviewLinks(state: DemandState): void {
  for (const link of state.links.all()) {
    if (link.phase !== "admitted") continue;
    if (state.closed || (state.removed && link.provider?.leased.size === 0)) {
      state.links.demote(link);
      sendDraining(state, link);
    } else if (state.links.admittedCount > state.options.maxProviders) {
      state.links.demote(link);
      sendFull(state, link);
    }
  }
}

/** Revokes all admissions after a change of contract. The providers send a new Hello at once. */
export function refuseContract(state: DemandState, reason: string): void {
  for (const link of state.links.all()) {
    if (link.phase !== "admitted") continue;
    state.links.demote(link);
    sendIncompatible(state, link, { reason, describe: true });
    state.providersChanged = true;
  }
}

/**
 * Ends the channels and leases of the node's older incarnations.
 * @returns false if this channel itself is from an older incarnation, and was closed.
 */
function endOlder(state: DemandState, link: DemandLink, nowMs: number): boolean {
  for (const provider of state.links.providersOfNode(link.peer.nodeId)) {
    if (provider.incarnation === link.peer.incarnation) continue;
    if (provider.incarnation > link.peer.incarnation) {
      state.closeLink(link.link, "SUPERSEDED: the node has started again since");
      state.links.detach(link);
      return false;
    }
    if (detachEarlier(state, provider, link)) state.providersChanged = true;
    endLeases(state, provider, "the provider's node started again", nowMs);
    state.links.release(provider);
  }
  return true;
}

/**
 * Closes the provider's previous channel.
 * @returns whether that channel was admitted.
 */
function detachEarlier(state: DemandState, provider: DemandProvider, link: DemandLink): boolean {
  if (provider.link === undefined || provider.link === link.link) return false;
  const earlier = state.links.get(provider.link);
  if (earlier === undefined) return false;
  const admitted = earlier.phase === "admitted";
  state.links.detach(earlier);
  state.closeLink(earlier.link, "SUPERSEDED: the same provider opened another link");
  return admitted;
}

function endLeases(
  state: DemandState,
  provider: DemandProvider,
  reason: string,
  nowMs: number,
): void {
  for (const item of [...provider.leased.values()]) {
    state.settlement.lapse(item, reason, { options: state.options, nowMs });
  }
}

/**
 * Renews the leases that Hello lists. The provider's other leases lapse now, because it never
 * received them or has given them up. Leases that another pod granted are left to expire.
 * @returns the renewed leases.
 */
function keepHeld(
  state: DemandState,
  provider: DemandProvider,
  hello: Hello,
  nowMs: number,
): Lease[] {
  const held = new Set<Item>();
  const kept: Lease[] = [];
  if (Number(hello.heldOfIncarnation) === state.components.self.incarnation) {
    for (const lease of hello.held) {
      const item = state.store.get(Number(lease.sequence));
      if (item?.state !== "leased" || item.lease?.provider !== provider) continue;
      if (item.lease.wire.delivery !== lease.delivery) continue;
      item.lease.untilMs = nowMs + state.options.lease.durationMs;
      held.add(item);
      kept.push(item.lease.wire);
    }
  }
  for (const item of [...provider.leased.values()]) {
    if (held.has(item) || item.lease?.isMoved === true) continue;
    const reason = "the provider came back without it";
    state.settlement.lapse(item, reason, { options: state.options, nowMs });
  }
  return kept;
}

/** Sends a changed lease duration to the admitted providers, so that they renew in time. */
export function tellLeaseDuration(state: DemandState): void {
  for (const link of state.links.all()) if (link.phase === "admitted") sendAdmit(state, link, []);
}

function admit(state: DemandState, link: DemandLink, kept: Lease[]): void {
  state.links.admit(link);
  sendAdmit(state, link, kept);
}

function sendAdmit(state: DemandState, link: DemandLink, kept: Lease[]): void {
  const { lease } = state.options;
  state.send(
    link.link,
    toProvider({
      case: "admit",
      value: {
        $typeName: "spillway.work.v1.Admit",
        incarnation: BigInt(state.components.self.incarnation),
        leaseDurationMs: lease.durationMs,
        maxRuntimeMs: lease.maxRuntimeMs,
        kept,
        providers: providersOf(state.providers()),
      },
    }),
  );
}

function sendFull(state: DemandState, link: DemandLink): void {
  state.send(
    link.link,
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

function sendDraining(state: DemandState, link: DemandLink): void {
  const reason = `the demand ${state.name} is ending`;
  state.send(
    link.link,
    toProvider({
      case: "draining",
      value: { $typeName: "spillway.work.v1.Draining", reason },
    }),
  );
}

function sendIncompatible(
  state: DemandState,
  link: DemandLink,
  answer: { readonly reason: string; readonly describe: boolean },
): void {
  state.send(
    link.link,
    toProvider({
      case: "incompatible",
      value: { $typeName: "spillway.work.v1.Incompatible", ...answer },
    }),
  );
}
