/**
 * One node: its demands, its capabilities and its neighbourhood, wired to each other. Decisions are
 * the engines'; here only arrives, leaves and is passed on.
 */
import { randomBytes } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import type { StaticPeer } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  type DemandSummary,
  DemandSummarySchema,
} from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { NodeId } from "../../runtime/pure/ports.ts";
import { isOnlyAnnounced, type NeighbourInput } from "../peers/discovery/index.ts";
import { type Candidate, type OtherPod, Tickets } from "./engine/index.ts";
import type { WorkContract } from "../contract/work-contract.ts";
import type { PeerSession } from "../peers/transport/ports.ts";
import { routeHash } from "../peers/signed-announcement.ts";
import { Capabilities } from "./capabilities.ts";
import type { CapabilityHost } from "./capability-host.ts";
import { Contracts } from "./contracts.ts";
import { Demands, type DemandsComponents } from "./demands.ts";
import { type HostComponents, workService } from "./host-components.ts";
import { IncomingLink } from "./incoming-link.ts";
import type { LinkId, LinkOwner, LinkPeer } from "../peers/links.ts";
import {
  type NamedPeer,
  Neighbourhood,
  type NeighbourhoodComponents,
} from "../peers/neighbourhood.ts";
import { OutcomeWaiters } from "./outcome-streams.ts";
import { type AnnouncingNode, writeSessionAnnouncement } from "../peers/session-announcement.ts";
import { QueueSharing } from "./sharing/queue-sharing.ts";
import { prepareWork } from "./work-options.ts";
import type { WorkResources } from "./work-resource.ts";

/** What a node is made from beside its configuration. */
export interface NodeComponents
  extends Omit<NeighbourhoodComponents, "self">,
    Pick<
      HostComponents,
      | "wallClock"
      | "memory"
      | "turns"
      | "maxInputsOfTurn"
      | "onIncompatible"
      | "onItemTimes"
      | "queueFile"
      | "isStateKept"
    > {
  /** Who the node is. */
  readonly self: AnnouncingNode;
  /** Told of every material change of this node's demands; sends it to whoever listens. */
  readonly announceDemands: (demands: readonly DemandSummary[]) => void;
  /** Peers that the operator names. Absent: there is no operator. */
  readonly controlPeers?: readonly NamedPeer[];
  /** Whether it hears of other nodes by multicast. @default false */
  readonly usesMulticast?: boolean;
  /** As the demands need it. */
  readonly endsRemoved?: DemandsComponents["endsRemoved"];
}

/** Changes within this time are announced, and taken over, as one. */
const announceDelayMs = 20;
/** How often round trips are handed to the engines. */
const rttPeriodMs = 1_000;

/** The parts of one node, and what flows between them. */
export class Node {
  readonly demands: Demands;
  readonly capabilities: Capabilities;
  readonly neighbourhood: Neighbourhood;
  /** With other pods of the same Demands. */
  readonly sharing: QueueSharing;
  readonly #contracts = new Contracts();
  readonly #components: NodeComponents;
  #cancelAnnounce: (() => void) | undefined;
  #cancelOffer: (() => void) | undefined;
  #cancelRtt: () => void;
  /** Undefined where no operator tells them. */
  #controlPeers: readonly NamedPeer[] | undefined;
  /** There is a capability, so that peers of unknown demands are worth a session. */
  #dialUnknown = false;
  #hasStaticPeers = false;

  constructor(components: NodeComponents) {
    this.#components = components;
    this.#controlPeers = components.controlPeers;
    this.neighbourhood = new Neighbourhood(components, {
      demandsChanged: () => {
        this.#offerSoon();
      },
      sessionUp: (session) => {
        this.#eachPool((pool) => {
          tellSession(pool, session);
        });
      },
      sessionDown: (nodeId) => {
        this.#eachPool((pool) => {
          pool.tell({ type: "sessionDown", nodeId });
        });
      },
      dialFailed: (nodeId) => {
        this.#eachPool((pool) => {
          pool.tell({ type: "dialFailed", nodeId });
        });
      },
    });
    this.neighbourhood.links.serve(workService, (link, peer) => this.#accept(link, peer));
    const host: HostComponents = {
      ...components,
      links: this.neighbourhood.links,
      receiveBudget: components.transport.receiveBudget,
      tickets: new Tickets(components.self, randomBytes(16)),
    };
    this.demands = new Demands({
      ...host,
      waiters: new OutcomeWaiters(components.timers),
      endsRemoved: components.endsRemoved ?? false,
      onChange: () => {
        this.#announceSoon();
      },
      askPod: (queue, request) => this.sharing.askPod(queue, request),
      tellEnding: (demand) => {
        this.sharing.tellEnding(demand);
      },
      knownPods: (demand) => this.sharing.knownPods(demand, this.#expectsPods(demand)),
    });
    this.sharing = new QueueSharing(this.demands, {
      ...host,
      neighbourhood: this.neighbourhood,
      queues: () => this.#queuesOfOthers(),
    });
    this.capabilities = new Capabilities({
      ...host,
      onWanted: (nodeIds) => {
        this.neighbourhood.want(workService, nodeIds);
      },
      onBegun: (pool) => {
        this.#begin(pool);
      },
    });
    this.#cancelRtt = components.timers.after(rttPeriodMs, () => {
      this.#tellRoundTrips();
    });
  }

  /**
   * Takes over demands, capabilities and static peers, whole or not at all.
   * @throws {NodeError} `CONTRACT_UNRESOLVED`; then everything is as it was.
   */
  configure(resources: WorkResources, staticPeers: readonly StaticPeer[]): void {
    const { demands, capabilities } = prepareWork(resources, this.#contracts);
    this.demands.configure(demands);
    this.sharing.directory.configure(resources.demands);
    this.capabilities.configure(capabilities);
    this.#dialUnknown = capabilities.length > 0;
    this.#hasStaticPeers = staticPeers.length > 0;
    this.neighbourhood.configurePeers(
      "static",
      staticPeers.map(({ nodeId, host, port }) => ({ nodeId, endpoints: [{ host, port }] })),
      // They may have a queue of a Demand that is here too, and say so once there is a session.
      this.#dialUnknown || demands.length > 0,
    );
    this.neighbourhood.configurePeers("control", this.#controlPeers ?? [], this.#dialUnknown);
    this.#offerToAll();
  }

  /** Takes over the peers that the operator names, all of them each time. */
  configureControlPeers(peers: readonly NamedPeer[]): void {
    this.#controlPeers = peers;
    this.neighbourhood.configurePeers("control", peers, this.#dialUnknown);
    this.#offerSoon();
  }

  /** What a discovery source says. */
  tell(input: NeighbourInput): void {
    this.neighbourhood.tell(input);
  }

  /**
   * The pod is ending: takes no more work from others, and gives other pods copies of its queues.
   * Resolves when nothing is held of others' work. The own program goes on.
   */
  async stopping(): Promise<void> {
    this.demands.stopping();
    await this.capabilities.drain();
  }

  /** Takes nothing new; resolves when nothing is held here and nothing is pending. */
  async drain(): Promise<void> {
    await Promise.all([this.capabilities.drain(), this.demands.drain()]);
  }

  /** Ends every queue and pool; the sessions end with the transport, which the caller closes. */
  close(reason: string): void {
    this.#cancelRtt();
    this.#cancelAnnounce?.();
    this.#cancelOffer?.();
    this.sharing.close();
    this.capabilities.close(reason);
    this.demands.close(reason);
    this.neighbourhood.close();
  }

  #accept(link: LinkId, peer: LinkPeer): LinkOwner {
    return new IncomingLink(link, peer, {
      demands: this.demands.hosts,
      links: this.neighbourhood.links,
      logger: this.#components.logger,
    });
  }

  #begin(pool: CapabilityHost): void {
    const { nodeId, incarnation } = this.#components.self;
    pool.tell({ type: "sessionUp", nodeId, incarnation });
    for (const session of this.neighbourhood.sessions()) {
      tellSession(pool, session);
    }
    pool.tell({ type: "candidates", candidates: this.#candidatesFor(pool.contract.work) });
  }

  /** A peer may change what it announces as often as it likes. */
  #offerSoon(): void {
    this.#cancelOffer ??= this.#components.timers.after(announceDelayMs, () => {
      this.#cancelOffer = undefined;
      this.#offerToAll();
    });
  }

  #offerToAll(): void {
    this.sharing.review();
    this.#eachPool((pool) => {
      pool.tell({ type: "candidates", candidates: this.#candidatesFor(pool.contract.work) });
    });
  }

  #candidatesFor(contract: WorkContract): Candidate[] {
    const route = routeHash(this.#components.self.namespace, contract.request, contract.response);
    const found: Candidate[] = this.#ownDemands()
      .filter((demand) => demand.routeHash === route)
      .map((demand) => candidateOf(this.#components.self, demand));
    for (const neighbour of this.neighbourhood.neighbours()) {
      const { nodeId, incarnation } = neighbour;
      if (incarnation !== undefined) {
        const isHearsay = isOnlyAnnounced(neighbour);
        for (const demand of neighbour.demands ?? []) {
          if (demand.routeHash !== route) continue;
          found.push({ ...candidateOf({ nodeId, incarnation }, demand), isHearsay });
        }
      }
    }
    return found;
  }

  /**
   * Nodes that have a queue of the same Demand, by its name. They get everything of it: where there
   * is an operator it says who they are, and what a peer says of itself counts for nothing.
   */
  #queuesOfOthers(): ReadonlyMap<string, readonly OtherPod[]> {
    const neighbours: readonly Omit<NamedPeer, "endpoints">[] =
      this.#controlPeers ?? this.neighbourhood.neighbours();
    const { nodeId: own } = this.#components.self;
    const queues = this.#ownDemands().map(({ name, routeHash: route }) => {
      // The operator names all pods of the Demand, this one too.
      const others = neighbours.filter(
        ({ nodeId, demands = [] }) =>
          nodeId !== own && demands.some((it) => it.name === name && it.routeHash === route),
      );
      const pods = others.map(({ nodeId, incarnation, isNear = false }) => ({
        ...{ nodeId, isNear },
        ...(incarnation !== undefined && { incarnation }),
      }));
      return [name, pods] as const;
    });
    return new Map(queues);
  }

  /**
   * Whether a node that has just started may have yet to hear of other pods of the Demand. The
   * operator's list is current once it names this start. Without an operator, other pods are
   * expected if there is a way to discover them, or if the Demand wants a backup.
   */
  #expectsPods(demand: string): boolean {
    const { self, usesMulticast = false } = this.#components;
    if (this.#controlPeers !== undefined) {
      return !this.#controlPeers.some(
        ({ nodeId, incarnation }) => nodeId === self.nodeId && incarnation === self.incarnation,
      );
    }
    const wantsBackup = this.demands.hosts.get(demand)?.isRedundant !== undefined;
    return usesMulticast || this.#hasStaticPeers || wantsBackup;
  }

  #ownDemands(): DemandSummary[] {
    const { namespace } = this.#components.self;
    return this.demands.configured.map((host) => {
      const { desired, max, connected } = host.providers();
      return create(DemandSummarySchema, {
        routeHash: routeHash(namespace, host.contract.work.request, host.contract.work.response),
        name: host.name,
        desiredProviders: desired,
        maxProviders: max,
        connectedProviders: connected,
      });
    });
  }

  #announceSoon(): void {
    this.#cancelAnnounce ??= this.#components.timers.after(announceDelayMs, () => {
      this.#cancelAnnounce = undefined;
      const demands = this.#ownDemands();
      this.neighbourhood.announce(writeSessionAnnouncement(this.#components.self, demands));
      this.#components.announceDemands(demands);
      this.#offerToAll();
    });
  }

  #tellRoundTrips(): void {
    for (const { peer, rttMs } of this.neighbourhood.sessions()) {
      if (rttMs !== undefined) {
        this.#tellRoundTrip(peer.nodeId, rttMs);
      }
    }
    this.#cancelRtt = this.#components.timers.after(rttPeriodMs, () => {
      this.#tellRoundTrips();
    });
  }

  #tellRoundTrip(nodeId: NodeId, rttMs: number): void {
    this.#eachPool((pool) => {
      pool.tell({ type: "rtt", nodeId, rttMs });
    });
    for (const host of this.demands.hosts.values()) {
      host.rtt(nodeId, rttMs);
    }
  }

  #eachPool(tell: (pool: CapabilityHost) => void): void {
    for (const pool of this.capabilities.hosts.values()) {
      tell(pool);
    }
  }
}

function tellSession(pool: CapabilityHost, { peer, rttMs }: PeerSession): void {
  const { nodeId, incarnation } = peer;
  pool.tell({ type: "sessionUp", nodeId, incarnation });
  if (rttMs !== undefined) {
    pool.tell({ type: "rtt", nodeId, rttMs });
  }
}

function candidateOf(
  { nodeId, incarnation }: { readonly nodeId: NodeId; readonly incarnation: number },
  demand: DemandSummary,
): Candidate {
  return {
    nodeId,
    incarnation,
    demand: demand.name,
    desired: demand.desiredProviders,
    max: demand.maxProviders,
    connected: demand.connectedProviders,
  };
}
