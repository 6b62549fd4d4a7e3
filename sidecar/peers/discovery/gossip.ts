/**
 * Gossip: how nodes without an operator learn of nodes that they cannot hear themselves.
 *
 * **The problem.** Multicast ends at the first router, and many networks block it. One address must
 * be enough to join, no node may be special, and the traffic of a node must not grow without bound.
 *
 * **Rumors.** Each node describes itself in a *rumor*: its id, addresses, demands and services. It
 * issues a new version after each change, and at least every 8 s. A rumor lives for 25 s, and is
 * passed on with the time that is left, so no clocks are compared. Nobody declares another node
 * dead: its rumor expires. A node that shuts down gracefully issues a last rumor that says so.
 *
 * **Dissemination.** Each accepted rumor gets the next number of a local sequence, and each
 * connected peer has a cursor into that sequence. A *round* sends peers what is beyond their
 * cursors. So a rumor crosses a connection at most once in each direction, and a new peer gets
 * everything. There are at most four rounds a second, each for 16 peers and 32 KiB, and the peers
 * that have waited longest come first.
 *
 * **The overlay.** Gossip uses all connections that exist anyway. To keep the overlay connected,
 * each node also holds connections to three *partners*, chosen at random, and replaces those that
 * fail. A neighbour that another source reports and gossip does not know is a *stranger*. It must
 * belong to another part of the overlay, so the node connects to it, and the parts merge.
 *
 * **Seeds.** A seed is a configured address. The node *probes* it to learn who listens there, and
 * that node is then a stranger. A seed is probed again whenever its node is unknown to gossip,
 * which heals a partition. A *passive* node only listens to its seeds, and nobody learns of it.
 *
 * **Trust.** A rumor is a hint, and the certificate of a connection decides who a node is. A rumor
 * with this node's own name and another incarnation is probed too. If a process with the same
 * certificate does answer there, the transport stops the younger of the two.
 *
 * Sources: A. Das, I. Gupta, A. Motivala, "SWIM", 2002, for incarnations and infection-style
 * dissemination; R. van Renesse et al., "A Gossip-Style Failure Detection Service", 1998, for
 * expiry instead of accusations.
 */
import { create } from "@bufbuild/protobuf";
import { type Rumor, RumorSchema } from "../../../proto/gen/spillway/discovery/v1/gossip_pb.ts";
import { assertNever, type NodeId, type Random } from "../../../runtime/pure/ports.ts";
import { discoveryLimits } from "./discovery-limits.ts";
import type { NeighbourInput } from "./neighbour-list.ts";
import { type Endpoint, endpointKey } from "./sighting.ts";

export const gossipLimits = {
  refreshMs: 8_000,
  ttlMs: 25_000,
  roundMs: 250,
  peersPerRound: 16,
  /** A round ends with the rumor that reaches this size. */
  roundBytes: 32 * 1_024,
  /** A full round, and one rumor with 1,000 demands. */
  messageBytes: 160 * 1_024,
  rumorsPerMessage: 1_024,
  servicesPerNode: 256,
  partners: 3,
  strangers: 2,
} as const;

/** The period in which failed partners are replaced, and expired rumors are deleted. */
const reviewMs = 1_000;
/** The pause between two probes of a seed doubles from the first value to the second. */
const probePause = { firstMs: 250, maxMs: 5_000 } as const;

/** The fields of its own rumor that a node can change. */
export type Description = Pick<Rumor, "addresses" | "demands" | "services">;

export interface GossipOptions {
  readonly nodeId: NodeId;
  /** Identifies this start of the node. */
  readonly incarnation: number;
  /** The port of the peer listener. */
  readonly port: number;
  /** Whether the node only listens to its seeds. */
  readonly isPassive: boolean;
}

export type GossipInput =
  | { readonly type: "describe"; readonly description: Partial<Description> }
  | { readonly type: "seeds"; readonly seeds: readonly Endpoint[] }
  | {
      readonly type: "connected" | "disconnected" | "dialFailed" | "neighbour" | "neighbourGone";
      readonly nodeId: NodeId;
    }
  | { readonly type: "received"; readonly from: NodeId; readonly rumors: readonly Rumor[] }
  /** Another source has heard of a process with this node's name. */
  | { readonly type: "namesake"; readonly endpoints: readonly Endpoint[] }
  /** The result of a `probe`. `nodeId` is undefined if it failed. */
  | { readonly type: "probed"; readonly endpoint: Endpoint; readonly nodeId: NodeId | undefined }
  | { readonly type: "stop" };

export type GossipEffect =
  | { readonly type: "send"; readonly to: NodeId; readonly rumors: readonly Rumor[] }
  | { readonly type: "report"; readonly input: NeighbourInput }
  /** The nodes to hold connections to. It replaces the previous set. */
  | { readonly type: "want"; readonly nodeIds: ReadonlySet<NodeId> }
  | { readonly type: "probe"; readonly endpoint: Endpoint };

interface Entry {
  readonly rumor: Rumor;
  readonly sequence: number;
  readonly expiresAtMs: number;
  /** The peer that has sent it, and need not get it back. */
  readonly from: NodeId;
}

interface Seed {
  readonly endpoint: Endpoint;
  nodeId: NodeId | undefined;
  pauseMs: number;
  /** Infinity while a probe is in flight. */
  probeAtMs: number;
}

/** The gossip of one node. */
export class Gossip {
  readonly #options: GossipOptions;
  readonly #random: Random;
  /** In the order of their sequence numbers. It includes this node's own rumor. */
  readonly #entries = new Map<NodeId, Entry>();
  /** The cursor of each connected peer. The peer that has waited longest is first. */
  readonly #cursors = new Map<NodeId, number>();
  readonly #neighbours = new Set<NodeId>();
  readonly #partners = new Set<NodeId>();
  readonly #strangers = new Set<NodeId>();
  #seeds = new Map<string, Seed>();
  #description: Description = { addresses: [], demands: [], services: [] };
  #wanted = "";
  #version = 0;
  #sequence = 0;
  #refreshAtMs = Infinity;
  #reviewAtMs = Infinity;
  #lastRoundMs = -Infinity;
  #lastNamesakeMs = -Infinity;
  #effects: GossipEffect[] = [];

  constructor(options: GossipOptions, random: Random) {
    this.#options = options;
    this.#random = random;
  }

  /** The other nodes that offer a service, sorted. */
  nodesWith(service: string): NodeId[] {
    const offers = ({ rumor }: Entry): boolean =>
      rumor.nodeId !== this.#options.nodeId && rumor.services.includes(service);
    return [...this.#entries.values()]
      .filter(offers)
      .map(({ rumor }) => rumor.nodeId)
      .toSorted();
  }

  nextDeadlineMs(): number {
    const isBehind = [...this.#cursors.values()].some((cursor) => cursor < this.#sequence);
    const hasNews = isBehind && !this.#options.isPassive;
    const roundAtMs = hasNews ? this.#lastRoundMs + gossipLimits.roundMs : Infinity;
    return Math.min(this.#refreshAtMs, this.#reviewAtMs, roundAtMs);
  }

  advance(nowMs: number): GossipEffect[] {
    if (nowMs >= this.#refreshAtMs) this.#issue(false, nowMs);
    if (nowMs >= this.#reviewAtMs) this.#review(nowMs);
    if (nowMs >= this.#lastRoundMs + gossipLimits.roundMs) this.#round(nowMs);
    return this.#effects.splice(0);
  }

  handle(input: GossipInput, nowMs: number): GossipEffect[] {
    switch (input.type) {
      case "describe":
        this.#description = { ...this.#description, ...input.description };
        this.#issue(false, nowMs);
        break;
      case "seeds":
        this.#setSeeds(input.seeds, nowMs);
        break;
      case "connected":
        this.#cursors.set(input.nodeId, 0);
        break;
      case "disconnected":
        this.#cursors.delete(input.nodeId);
        this.#dropPartner(input.nodeId);
        break;
      case "dialFailed":
        this.#dropPartner(input.nodeId);
        break;
      case "neighbour":
        this.#neighbours.add(input.nodeId);
        // A node that is alone does not wait for the next review.
        if (this.#wanted === "") this.#reviewAtMs = nowMs;
        break;
      case "neighbourGone":
        this.#neighbours.delete(input.nodeId);
        this.#dropPartner(input.nodeId);
        break;
      case "received":
        for (const rumor of input.rumors) this.#receive(input.from, rumor, nowMs);
        break;
      case "namesake":
        this.#probeNamesake(input.endpoints, nowMs);
        break;
      case "probed":
        this.#probed(input.endpoint, input.nodeId, nowMs);
        break;
      case "stop":
        this.#issue(true, nowMs);
        this.#round(nowMs);
        break;
      default:
        assertNever(input);
    }
    return this.#effects.splice(0);
  }

  #issue(gone: boolean, nowMs: number): void {
    const { nodeId, incarnation, port } = this.#options;
    this.#version += 1;
    const rumor = create(RumorSchema, {
      ...(!gone && this.#description),
      nodeId,
      incarnation: BigInt(incarnation),
      version: this.#version,
      port,
      gone,
    });
    this.#store(rumor, nodeId, nowMs + gossipLimits.ttlMs);
    this.#refreshAtMs = nowMs + gossipLimits.refreshMs;
  }

  #store(rumor: Rumor, from: NodeId, expiresAtMs: number): void {
    this.#sequence += 1;
    this.#entries.delete(rumor.nodeId);
    this.#entries.set(rumor.nodeId, { rumor, from, expiresAtMs, sequence: this.#sequence });
  }

  #receive(from: NodeId, rumor: Rumor, nowMs: number): void {
    const { nodeId, demands, gone } = rumor;
    const incarnation = Number(rumor.incarnation);
    const endpoints = rumor.addresses.map((host) => ({ host, port: rumor.port }));
    if (nodeId === this.#options.nodeId) {
      if (incarnation !== this.#options.incarnation) this.#probeNamesake(endpoints, nowMs);
      return;
    }
    const known = this.#entries.get(nodeId)?.rumor;
    // The process at the other end is alive, even if a younger one has come and gone.
    const isSurvivor = from === nodeId && known?.incarnation !== rumor.incarnation;
    const isFull = known === undefined && this.#entries.size >= discoveryLimits.nodes;
    if (isFull || !(isSurvivor || isNewer(rumor, known))) return;
    const ttlMs = Math.min(rumor.ttlMs, gossipLimits.ttlMs);
    // Its predecessor may still run, and only the newcomer can find that out.
    if (isSurvivor && known?.gone === false) {
      this.#effects.push({ type: "send", to: from, rumors: [known] });
    }
    this.#store(rumor, from, nowMs + ttlMs);
    const sighting = { nodeId, incarnation, endpoints, demands, ttlMs };
    this.#report(
      gone
        ? { type: "left", source: "gossip", nodeId, incarnation }
        : { type: "sighted", source: "gossip", sighting },
    );
  }

  #round(nowMs: number): void {
    if (this.#options.isPassive) return;
    const due = [...this.#cursors].filter(([, cursor]) => cursor < this.#sequence);
    if (due.length > 0) this.#lastRoundMs = nowMs;
    let budgetBytes: number = gossipLimits.roundBytes;
    for (const [to, cursor] of due.slice(0, gossipLimits.peersPerRound)) {
      if (budgetBytes <= 0) return;
      const rumors: Rumor[] = [];
      let sent = this.#sequence;
      for (const { rumor, sequence, expiresAtMs, from } of this.#entries.values()) {
        const ttlMs = Math.floor(expiresAtMs - nowMs);
        // A rumor that is about to expire could return to a node that has already deleted it.
        if (sequence <= cursor || from === to || ttlMs < reviewMs) continue;
        rumors.push({ ...rumor, ttlMs });
        budgetBytes -= sizeBytesOf(rumor);
        if (budgetBytes > 0) continue;
        sent = sequence;
        break;
      }
      this.#cursors.delete(to);
      this.#cursors.set(to, sent);
      if (rumors.length > 0) this.#effects.push({ type: "send", to, rumors });
    }
  }

  #review(nowMs: number): void {
    this.#reviewAtMs = nowMs + reviewMs;
    for (const [nodeId, { expiresAtMs }] of this.#entries) {
      if (expiresAtMs <= nowMs) this.#entries.delete(nodeId);
    }
    for (const seed of this.#seeds.values()) {
      if (seed.nodeId === this.#options.nodeId) continue;
      if (this.#cursors.size > 0 && this.#isKnown(seed.nodeId)) continue;
      if (nowMs >= seed.probeAtMs) {
        seed.probeAtMs = Infinity;
        this.#effects.push({ type: "probe", endpoint: seed.endpoint });
      } else this.#reviewAtMs = Math.min(this.#reviewAtMs, seed.probeAtMs);
    }
    this.#choosePartners();
  }

  #isKnown(nodeId: NodeId | undefined): boolean {
    return nodeId !== undefined && this.#entries.get(nodeId)?.rumor.gone === false;
  }

  #choosePartners(): void {
    const seeds = new Set([...this.#seeds.values()].map(({ nodeId }) => nodeId));
    const candidates = [...this.#neighbours].filter(
      (it) => !this.#options.isPassive || seeds.has(it),
    );
    for (const it of this.#strangers) if (this.#isKnown(it)) this.#strangers.delete(it);
    const known = candidates.filter((it) => this.#isKnown(it));
    const unknown = candidates.filter((it) => !this.#isKnown(it) && !this.#cursors.has(it));
    this.#fill(this.#partners, known, gossipLimits.partners);
    this.#fill(this.#strangers, unknown, gossipLimits.strangers);
    this.#publishWanted();
  }

  #fill(chosen: Set<NodeId>, candidates: readonly NodeId[], size: number): void {
    const others = candidates.filter((it) => !chosen.has(it));
    while (chosen.size < size && others.length > 0) {
      for (const it of others.splice(Math.floor(this.#random.next() * others.length), 1)) {
        chosen.add(it);
      }
    }
  }

  /** The node stays wanted until the next review, which may choose it again. */
  #dropPartner(nodeId: NodeId): void {
    this.#partners.delete(nodeId);
    this.#strangers.delete(nodeId);
  }

  #publishWanted(): void {
    const nodeIds = new Set([...this.#partners, ...this.#strangers]);
    const wanted = [...nodeIds].join();
    if (wanted !== this.#wanted) this.#effects.push({ type: "want", nodeIds });
    this.#wanted = wanted;
  }

  #setSeeds(endpoints: readonly Endpoint[], nowMs: number): void {
    const before = this.#seeds;
    this.#seeds = new Map(
      endpoints.map((endpoint) => {
        const key = endpointKey(endpoint);
        const fresh = {
          endpoint,
          nodeId: undefined,
          pauseMs: probePause.firstMs,
          probeAtMs: nowMs,
        };
        return [key, before.get(key) ?? fresh];
      }),
    );
    for (const [key, seed] of before) if (!this.#seeds.has(key)) this.#identify(seed, undefined);
    this.#reviewAtMs = nowMs;
  }

  #probed(endpoint: Endpoint, nodeId: NodeId | undefined, nowMs: number): void {
    const seed = this.#seeds.get(endpointKey(endpoint));
    if (seed === undefined) return;
    seed.pauseMs = nodeId === undefined ? Math.min(2 * seed.pauseMs, probePause.maxMs) : reviewMs;
    seed.probeAtMs = nowMs + seed.pauseMs;
    this.#identify(seed, nodeId);
  }

  #identify(seed: Seed, nodeId: NodeId | undefined): void {
    if (seed.nodeId === nodeId) return;
    if (seed.nodeId !== undefined) {
      this.#report({ type: "removed", source: "static", nodeId: seed.nodeId });
    }
    seed.nodeId = nodeId;
    if (nodeId === undefined) return;
    const sighting = { nodeId, endpoints: [seed.endpoint], ttlMs: Infinity };
    this.#report({ type: "sighted", source: "static", sighting });
  }

  #probeNamesake(endpoints: readonly Endpoint[], nowMs: number): void {
    if (endpoints.length === 0 || nowMs < this.#lastNamesakeMs + reviewMs) return;
    this.#lastNamesakeMs = nowMs;
    for (const endpoint of endpoints) this.#effects.push({ type: "probe", endpoint });
  }

  #report(input: NeighbourInput): void {
    this.#effects.push({ type: "report", input });
  }
}

function isNewer(rumor: Rumor, known: Rumor | undefined): boolean {
  if (known === undefined || rumor.incarnation > known.incarnation) return true;
  return rumor.incarnation === known.incarnation && rumor.version > known.version;
}

/** An upper bound of the encoded size. */
function sizeBytesOf({ nodeId, addresses, demands, services }: Rumor): number {
  let sizeBytes = 36 + nodeId.length;
  for (const text of [...addresses, ...services]) sizeBytes += 2 + text.length;
  for (const { name } of demands) sizeBytes += 32 + name.length;
  return sizeBytes;
}
