/**
 * Chooses where a front opens its channel for each member: at the member itself, or at a relay.
 * relays.ts has the protocol.
 *
 * Each front ranks the relays by a hash of both ids (rendezvous hashing). So fronts spread evenly,
 * and a new relay takes only its own share. A front dials its first two relays, and further ones
 * while no member responds. A channel is opened at the first relay that is connected. When it ends,
 * that relay becomes the last choice for its member, until the list of relays changes.
 *
 * An open channel is rerouted only when a better node is connected. So a front keeps working while
 * it dials the first relay of a tier, or the relief pods after the last one.
 */
import { hash } from "node:crypto";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Timers } from "../../../runtime/index.ts";
import type { ChannelHandler, ChannelId, ChannelMessage, Channels } from "../../peers/channels.ts";
import { MemberChannels, type MemberNodes } from "../membership/member-channels.ts";
import { encodeReliefMessages, relayService } from "../wire/channel-codec.ts";

/** The dependencies of `FrontRoutes`. */
export interface RouteComponents {
  /** The id of this node. */
  readonly nodeId: NodeId;
  readonly channels: Pick<Channels, "open" | "send" | "refuse" | "close" | "reaches">;
  readonly timers: Timers;
  /** Sets the relays that are to be dialled. */
  readonly wantRelays: (nodeIds: ReadonlySet<NodeId>) => void;
}

interface Route {
  readonly member: string;
  /** The member's node, or a relay. */
  readonly hop: NodeId;
  readonly isRelayed: boolean;
  readonly owner: ChannelHandler;
  hasResponded: boolean;
  isRerouting: boolean;
}

/** One relay is used, and one is the standby. */
const usualDialCount = 2;
/** The period in which open channels are compared with the best route. */
const reviewMs = 1_000;

/** The channels of one front of one tier, addressed by the member's name. */
export class FrontRoutes {
  readonly #components: RouteComponents;
  readonly #direct: MemberChannels;
  readonly #routes = new Map<ChannelId, Route>();
  /** The order of the relays for the members that have lost a channel. */
  readonly #orders = new Map<string, readonly NodeId[]>();
  #nodes: MemberNodes = new Map();
  #ranking: readonly NodeId[] = [];
  #dialCount = usualDialCount;
  #cancelReview: (() => void) | undefined;

  constructor(components: RouteComponents) {
    this.#components = components;
    this.#direct = new MemberChannels(components.channels, this.#nodes);
  }

  /** Whether the front uses relays, and is connected to none. */
  get lacksRelay(): boolean {
    const { channels } = this.#components;
    return this.#ranking.length > 0 && !this.#ranking.some((it) => channels.reaches(it));
  }

  /** @param relays Empty: channels go to the members directly. */
  configure(nodes: MemberNodes, relays: readonly NodeId[]): void {
    this.#nodes = nodes;
    this.#direct.configure(nodes);
    const ranking = rank(relays, this.#components.nodeId);
    if (ranking.join() === this.#ranking.join()) return;
    this.#ranking = ranking;
    this.#orders.clear();
    this.#review(usualDialCount);
  }

  /** Returns undefined if neither the member nor a relay can be reached now. */
  open(member: string, service: string, owner: ChannelHandler): ChannelId | undefined {
    const hop = this.#bestHop(member);
    if (hop === undefined) return undefined;
    const isRelayed = this.#ranking.length > 0;
    const route = { member, hop, isRelayed, owner, hasResponded: false, isRerouting: false };
    const handler: ChannelHandler = {
      onMessage: (channel, message) => {
        route.hasResponded = true;
        owner.onMessage(channel, message);
      },
      onLost: (channel, clean) => {
        this.#forget(channel);
        owner.onLost(channel, clean);
      },
    };
    const channel = isRelayed
      ? this.#components.channels.open(hop, relayService, handler)
      : this.#direct.open(member, service, handler);
    if (channel !== undefined) this.#routes.set(channel, route);
    return channel;
  }

  send(channel: ChannelId, message: ChannelMessage): void {
    this.#direct.send(channel, message);
  }

  refuse(channel: ChannelId, reason: string): void {
    this.#direct.refuse(channel, reason);
  }

  close(channel: ChannelId): void {
    this.#forget(channel);
    this.#direct.close(channel);
  }

  /** Stops dialling and rerouting. The channels are closed by their owners. */
  stop(): void {
    this.#cancelReview?.();
    if (this.#ranking.length > 0) this.#components.wantRelays(new Set());
  }

  #bestHop(member: string): NodeId | undefined {
    const nodeId = this.#nodes.get(member);
    if (nodeId === undefined) return undefined;
    const hops = this.#ranking.length > 0 ? this.#orderOf(member) : [nodeId];
    return hops.find((it) => this.#components.channels.reaches(it));
  }

  #orderOf(member: string): readonly NodeId[] {
    return this.#orders.get(member) ?? this.#ranking;
  }

  #forget(channel: ChannelId): void {
    const route = this.#routes.get(channel);
    this.#routes.delete(channel);
    if (route?.isRelayed !== true || !this.#ranking.includes(route.hop)) return;
    const { member, hop } = route;
    this.#orders.set(member, [...this.#orderOf(member).filter((it) => it !== hop), hop]);
  }

  #review(dialCount: number): void {
    const { timers, wantRelays } = this.#components;
    const usesRelays = this.#ranking.length > 0;
    this.#cancelReview?.();
    this.#dialCount = Math.min(dialCount, this.#ranking.length);
    wantRelays(new Set(this.#ranking.slice(0, dialCount)));
    for (const [channel, route] of this.#routes) {
      const best = this.#bestHop(route.member);
      const isBest = best === route.hop && route.isRelayed === usesRelays;
      if (best === undefined || isBest || route.isRerouting) continue;
      route.isRerouting = true;
      route.owner.onMessage(channel, encodeReliefMessages([{ type: "reroute" }]));
    }
    const relayed = () => [...this.#routes.values()].filter(({ isRelayed }) => isRelayed);
    if (!usesRelays && relayed().length === 0) return;
    this.#cancelReview = timers.after(reviewMs, () => {
      const isServed = relayed().some(({ hasResponded }) => hasResponded);
      this.#review(isServed ? usualDialCount : 2 * this.#dialCount);
    });
  }
}

function rank(relays: readonly NodeId[], front: NodeId): NodeId[] {
  const weighted = relays.map((relay) => ({ relay, weight: hash("sha256", `${front} ${relay}`) }));
  return weighted.toSorted((a, b) => (a.weight < b.weight ? -1 : 1)).map(({ relay }) => relay);
}
