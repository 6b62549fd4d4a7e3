/**
 * The channels of a queue and their providers: who is admitted, how much credit each channel has,
 * and which one gets the next item.
 *
 * A channel is `opened` until its Hello arrives. Then it is `admitted`, which counts towards
 * maxProviders and can get items, or a `guest`. A guest gets no items, but can renew and settle the
 * leases that it already holds. So a lease survives a lost connection even if another provider has
 * been admitted in the meantime.
 */
import { SequenceMap } from "../../../runtime/pure/sequence-map.ts";
import type { Delivery } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { DemandProvider } from "./item.ts";

/** The maximum number of channels of one queue, admitted or not. */
export const maxLinks = 4_096;

/** The cap on a channel's credit, whatever its provider sends. No capability has more slots. */
export const maxLinkCredit = 1_000;

/**
 * A provider gets no more items while it has not sent Started for this many bytes of requests.
 * Otherwise leases would expire while their items wait for the network. The last item may exceed
 * the limit, so that an item of any size can be delivered.
 */
const maxUnstartedBytes = 4 * 1_048_576;

/** The queue's end of a channel. */
export interface DemandLink {
  readonly link: number;
  readonly peer: WorkPeer;
  phase: "opened" | "admitted" | "guest";
  /** Set by Hello. */
  provider: DemandProvider | undefined;
  /** The `contractTagOf` the contract in Hello. 0 before Hello. */
  contractTag: number;
  /**
   * The deliveries allowed and made since Admit. Invariant: `delivered` only grows below `limit`.
   */
  limit: number;
  delivered: number;
  revision: number;
  /** Whether the last Backlog message said that items are waiting. */
  backlogTold: boolean;
  /** The deliveries of this tick that have not been sent yet. */
  outbox: Delivery[];
  /** The index in the round-robin ring, or -1. */
  ringIndex: number;
}

export class DemandLinks {
  readonly #links = new Map<number, DemandLink>();
  readonly #providers = new Map<string, DemandProvider>();
  /** The channels that can get an item now, served round-robin by `#cursor`. */
  readonly #ring: DemandLink[] = [];
  #cursor = 0;
  /** Channels that have credit, but whose providers have reached `maxUnstartedBytes`. */
  readonly #withEnough = new Set<DemandLink>();
  /** Admitted channels without credit that have not been notified of a backlog. */
  readonly #untold = new Set<DemandLink>();
  #admitted = 0;

  /** The number of providers that count towards maxProviders. */
  get admittedCount(): number {
    return this.#admitted;
  }

  get size(): number {
    return this.#links.size;
  }

  get(link: number): DemandLink | undefined {
    return this.#links.get(link);
  }

  all(): IterableIterator<DemandLink> {
    return this.#links.values();
  }

  providers(): IterableIterator<DemandProvider> {
    return this.#providers.values();
  }

  /** The providers of a node, in any incarnation. Scans all providers. */
  providersOfNode(nodeId: NodeId): DemandProvider[] {
    return [...this.#providers.values()].filter((provider) => provider.nodeId === nodeId);
  }

  open(link: number, peer: WorkPeer): DemandLink {
    const opened: DemandLink = {
      link,
      peer,
      phase: "opened",
      provider: undefined,
      contractTag: 0,
      limit: 0,
      delivered: 0,
      revision: 0,
      backlogTold: false,
      outbox: [],
      ringIndex: -1,
    };
    this.#links.set(link, opened);
    return opened;
  }

  /** Finds or creates the provider that sent a Hello. */
  provider(peer: WorkPeer, capability: string): DemandProvider {
    const key = providerKey(peer.nodeId, capability);
    const known = this.#providers.get(key);
    if (known !== undefined) return known;
    const provider: DemandProvider = {
      nodeId: peer.nodeId,
      capability,
      incarnation: peer.incarnation,
      link: undefined,
      admitted: false,
      leased: new SequenceMap(),
      unstartedBytes: 0,
      rttMs: undefined,
      slots: 0,
      obstacle: undefined,
    };
    this.#providers.set(key, provider);
    return provider;
  }

  /** Binds a channel to its provider, as a guest. Detach the provider's previous channel first. */
  attach(link: DemandLink, provider: DemandProvider): void {
    link.provider = provider;
    link.phase = "guest";
    provider.link = link.link;
  }

  /** Admits a guest. It starts without credit. */
  admit(link: DemandLink): void {
    if (link.provider === undefined || link.phase === "admitted") return;
    link.phase = "admitted";
    link.provider.admitted = true;
    this.#admitted += 1;
    this.#untold.add(link);
  }

  /** Revokes the admission. The provider can still settle its leases. */
  demote(link: DemandLink): void {
    if (link.phase !== "admitted" || link.provider === undefined) return;
    link.phase = "guest";
    link.provider.admitted = false;
    this.#admitted -= 1;
    this.#leaveRing(link);
    this.#withEnough.delete(link);
    this.#untold.delete(link);
  }

  /** Removes a channel. Its provider is retained while it holds leases. */
  detach(link: DemandLink): DemandProvider | undefined {
    this.demote(link);
    this.#links.delete(link.link);
    const provider = link.provider;
    if (provider?.link === link.link) provider.link = undefined;
    return provider;
  }

  /** Removes the provider if it has neither a channel nor a lease. */
  release(provider: DemandProvider): void {
    if (provider.link !== undefined || provider.leased.size > 0) return;
    const key = providerKey(provider.nodeId, provider.capability);
    if (this.#providers.get(key) === provider) this.#providers.delete(key);
  }

  /** Sets the cumulative delivery limit, capped at `maxChannelCredit` above the deliveries made. */
  setLimit(link: DemandLink, limit: number): void {
    link.limit = Math.min(limit, link.delivered + maxLinkCredit);
    this.#placeInRing(link);
  }

  /** Resumes the throttled channels whose providers have started enough items, and returns them. */
  resumeStarted(): DemandLink[] {
    if (this.#withEnough.size === 0) return [];
    const resumed = [...this.#withEnough].filter((link) => !hasEnough(link));
    for (const link of resumed) this.#placeInRing(link);
    return resumed;
  }

  /** The next channel in round-robin order. Undefined if none has credit. */
  nextWithCredit(): DemandLink | undefined {
    if (this.#cursor >= this.#ring.length) this.#cursor = 0;
    return this.#ring[this.#cursor];
  }

  /** Adds a delivery to the channel from `nextWithCredit`, and advances the cursor. */
  countDelivery(link: DemandLink, delivery: Delivery): void {
    link.delivered += 1;
    link.outbox.push(delivery);
    this.#cursor += 1;
    this.#placeInRing(link);
  }

  /** The channels to notify of a backlog. Each is returned only once until `clearBacklog`. */
  takeUntold(): DemandLink[] {
    if (this.#untold.size === 0) return [];
    const links = [...this.#untold];
    this.#untold.clear();
    for (const link of links) link.backlogTold = true;
    return links;
  }

  /** Records that the provider is being notified that no items are waiting. */
  backlogOver(link: DemandLink): void {
    link.backlogTold = false;
    this.#placeInRing(link);
  }

  #placeInRing(link: DemandLink): void {
    this.#withEnough.delete(link);
    if (link.phase === "admitted" && creditOf(link) > 0) {
      this.#untold.delete(link);
      if (hasEnough(link)) {
        this.#leaveRing(link);
        this.#withEnough.add(link);
        return;
      }
      if (link.ringIndex < 0) {
        link.ringIndex = this.#ring.length;
        this.#ring.push(link);
      }
      return;
    }
    this.#leaveRing(link);
    if (link.phase === "admitted" && !link.backlogTold) this.#untold.add(link);
  }

  #leaveRing(link: DemandLink): void {
    if (link.ringIndex < 0) return;
    const last = this.#ring.pop();
    if (last !== undefined && last !== link) {
      this.#ring[link.ringIndex] = last;
      last.ringIndex = link.ringIndex;
    }
    link.ringIndex = -1;
  }
}

/** The number of deliveries that the channel would accept now. */
export function creditOf(link: DemandLink): number {
  return Math.max(0, link.limit - link.delivered);
}

/** Whether the provider must start some of its items before it gets more. */
export function hasEnough({ provider }: DemandLink): boolean {
  return provider !== undefined && provider.unstartedBytes >= maxUnstartedBytes;
}

function providerKey(nodeId: NodeId, capability: string): string {
  return `${nodeId}/${capability}`;
}
