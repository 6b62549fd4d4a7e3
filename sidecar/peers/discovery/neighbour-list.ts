/**
 * The discovery protocol, and the list of neighbours that results from it.
 *
 * **The problem.** A node must learn which other nodes exist, where to dial them and which demands
 * they hold, with or without an operator. Packets can be lost, duplicated, recorded and replayed,
 * and anybody on the network can send them. Discovery only gives hints: the certificate check of a
 * connection decides who a peer is.
 *
 * **Sources.** A source reports *sightings* of nodes. In order of trust:
 * - `session`: the peer itself, over an open connection (../peer-announcement.ts).
 * - `control`: the operator.
 * - `multicast` and `agent`: signed announcements, received directly or through the discovery agent
 *   of the host (packet-relay.ts).
 * - `gossip`: what connected peers have heard (gossip.ts).
 * - `static`: the configuration.
 *
 * The first two are *authenticated*: they know the node by its certificate or its token.
 *
 * **Announcements.** Each node multicasts its id, its *incarnation* (which grows with each
 * restart), its addresses and its demands every 5 s, with a TTL of five periods (announcer.ts). It
 * sends a goodbye when it stops. Each packet has an HMAC under a key of the namespace
 * (../signed-announcement.ts). All nodes of the namespace have this key, so it keeps outsiders out,
 * but does not prove which node sent a packet.
 *
 * **Replay protection.** Packets have sequence numbers, and a receiver keeps a sliding window of
 * 256 for the newest incarnation of each sender (announcement-intake.ts). Older incarnations are
 * refused. An empty window would accept a recorded packet, so the send time of the first packet
 * must be within 60 s of the receiver's clock. A window is dropped only when its packets would fail
 * that check.
 *
 * **The list.** A node *appears* with its first sighting or connection. It *vanishes* when it has
 * no connection and its last sighting has expired, was removed or ended with a goodbye. While a
 * connection is open, the last sighting stays in effect, because the connection's heartbeat is the
 * better failure detector. Endpoints are merged in order of trust. Demands come from an
 * authenticated source if one knows them, and otherwise from the newest sighting.
 *
 * **Invariants.**
 * - An entry describes one incarnation. A new one discards the sightings of the previous one.
 * - An announcement never overrides the incarnation or the demands of an authenticated source. An
 *   authenticated source overrides an announced incarnation, even a higher one.
 * - The list has at most 4,096 nodes. If it is full, a node that is only announced is evicted for a
 *   node from a better source, because a holder of the key can announce any number of nodes.
 *
 * **Who dials.** Being listed causes no connection. Services say which nodes they want, and the
 * node that wants a connection dials it, with backoff (dialler.ts). If both sides dial, the
 * transport keeps one connection. Only the side that dialled closes an idle one.
 *
 * **Failures.**
 * - Packets are lost: four rounds in a row may be missed before a sighting expires.
 * - A node crashes: its connections time out after 3 s, and its announcements after 25 s.
 * - A node restarts: its new incarnation replaces the entry and resets the backoff of dials.
 * - Multicast or the agent fails: the other sources and open connections are not affected.
 *   multicast-reach.ts measures whether multicast works.
 * - Two clocks differ by more than 60 s: the announcements are refused, counted and logged.
 *
 * Sources: RFC 2104 (HMAC); RFC 4303 §3.4.3 (anti-replay window).
 */
import type { DemandSummary } from "../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { assertNever, type Incarnation, type NodeId } from "../../../runtime/pure/ports.ts";
import { discoveryLimits } from "./discovery-limits.ts";
import {
  announcementSources,
  type DiscoverySource,
  discoverySources,
  type Endpoint,
  endpointKey,
  sameDemands,
  sameEndpoints,
  type Sighting,
} from "./sighting.ts";

/** An immutable snapshot of a neighbour. */
export interface Neighbour {
  readonly nodeId: NodeId;
  /** Absent if none of its sources knows it. */
  readonly incarnation?: Incarnation;
  /** Without duplicates, those of the most trusted source first. */
  readonly endpoints: readonly Endpoint[];
  readonly fingerprint?: string;
  /** Absent if none of its sources knows them. A connection would tell. */
  readonly demands?: readonly DemandSummary[];
  /** The sources that report it now, the most trusted first. */
  readonly sources: readonly DiscoverySource[];
  readonly connected: boolean;
}

/** Why a neighbour is no longer listed. */
export type VanishReason = "EXPIRED" | "GOODBYE" | "REMOVED" | "CONNECTION_CLOSED" | "DISPLACED";

export type NeighbourInput =
  | { readonly type: "sighted"; readonly source: DiscoverySource; readonly sighting: Sighting }
  /** The node sent a goodbye through this source. Ignored if a newer incarnation is listed. */
  | {
      readonly type: "left";
      readonly source: DiscoverySource;
      readonly nodeId: NodeId;
      readonly incarnation: Incarnation;
    }
  /** The source no longer names the node, for example after a change of configuration. */
  | { readonly type: "removed"; readonly source: DiscoverySource; readonly nodeId: NodeId }
  | {
      readonly type: "connectionOpened";
      readonly nodeId: NodeId;
      readonly incarnation: Incarnation;
    }
  | { readonly type: "connectionClosed"; readonly nodeId: NodeId };

export type NeighbourEffect =
  | { readonly type: "appeared"; readonly neighbour: Neighbour }
  /** At least one of the four flags is true. */
  | {
      readonly type: "changed";
      readonly neighbour: Neighbour;
      readonly restarted: boolean;
      readonly endpointsChanged: boolean;
      readonly demandsChanged: boolean;
      readonly sourcesChanged: boolean;
    }
  | { readonly type: "vanished"; readonly nodeId: NodeId; readonly reason: VanishReason }
  /** The list is full, and nothing was changed. */
  | { readonly type: "refused"; readonly nodeId: NodeId; readonly reason: "TOO_MANY_NODES" };

/** The latest sighting of one source. */
interface SightingRecord {
  readonly sighting: Sighting;
  readonly seenAtMs: number;
  readonly expiresAtMs: number;
}

/** A listed node. It has at least one sighting or an open connection. */
interface Entry {
  readonly nodeId: NodeId;
  incarnation: Incarnation | undefined;
  readonly seen: Map<DiscoverySource, SightingRecord>;
  /** A sighting whose source is gone. It is retained while the connection is open. */
  retained: SightingRecord | undefined;
  connected: boolean;
  snapshot: Neighbour;
}

/** Merges the sightings of all sources into one list. */
export class NeighbourList {
  readonly #ownNodeId: NodeId;
  readonly #entries = new Map<NodeId, Entry>();
  /** A lower bound of all expiry times. It is exact after `advance`. */
  #nextExpiryMs = Infinity;

  /** @param ownNodeId This node, which is never listed. */
  constructor(ownNodeId: NodeId) {
    this.#ownNodeId = ownNodeId;
  }

  handle(input: NeighbourInput, nowMs: number): NeighbourEffect[] {
    switch (input.type) {
      case "sighted":
        return this.#sighted(input.source, input.sighting, nowMs);
      case "left":
        return this.#left(input);
      case "removed":
        return this.#removeSighting(input.nodeId, input.source, "REMOVED");
      case "connectionOpened":
        return this.#connectionOpened(input.nodeId, input.incarnation);
      case "connectionClosed":
        return this.#connectionClosed(input.nodeId);
      default:
        return assertNever(input);
    }
  }

  /** When the next sighting may expire, or Infinity. */
  nextDeadlineMs(): number {
    return this.#nextExpiryMs;
  }

  /** Removes expired sightings, in O(neighbours) if any is due. Extra calls are harmless. */
  advance(nowMs: number): NeighbourEffect[] {
    if (nowMs < this.#nextExpiryMs) return [];
    const effects: NeighbourEffect[] = [];
    this.#nextExpiryMs = Infinity;
    for (const entry of [...this.#entries.values()]) {
      for (const [source, seen] of [...entry.seen]) {
        if (seen.expiresAtMs <= nowMs) {
          effects.push(...this.#removeSighting(entry.nodeId, source, "EXPIRED"));
        } else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, seen.expiresAtMs);
      }
    }
    return effects;
  }

  /** All neighbours, sorted by node id. */
  neighbours(): readonly Neighbour[] {
    return [...this.#entries.values()]
      .map((entry) => entry.snapshot)
      .toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  neighbour(nodeId: NodeId): Neighbour | undefined {
    return this.#entries.get(nodeId)?.snapshot;
  }

  #sighted(source: DiscoverySource, sighting: Sighting, nowMs: number): NeighbourEffect[] {
    const evicted = isAnnounced(source) ? [] : this.#evictFor(sighting.nodeId);
    const entry = this.#entryFor(sighting.nodeId);
    if (entry === "own") return [];
    if (entry === "full") {
      return [{ type: "refused", nodeId: sighting.nodeId, reason: "TOO_MANY_NODES" }];
    }
    if (!this.#acceptIncarnation(entry, sighting.incarnation, isAuthenticated(source))) return [];
    const expiresAtMs = nowMs + sighting.ttlMs;
    entry.seen.set(source, { sighting, seenAtMs: nowMs, expiresAtMs });
    entry.retained = undefined;
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs);
    return [...evicted, ...this.#publish(entry)];
  }

  #left(input: Extract<NeighbourInput, { type: "left" }>): NeighbourEffect[] {
    const entry = this.#entries.get(input.nodeId);
    if (entry === undefined || input.incarnation < (entry.incarnation ?? 0)) return [];
    return this.#removeSighting(input.nodeId, input.source, "GOODBYE");
  }

  #removeSighting(
    nodeId: NodeId,
    source: DiscoverySource,
    reason: VanishReason,
  ): NeighbourEffect[] {
    const entry = this.#entries.get(nodeId);
    const seen = entry?.seen.get(source);
    if (entry === undefined || seen === undefined) return [];
    entry.seen.delete(source);
    if (entry.connected) entry.retained ??= seen;
    return this.#publish(entry, reason);
  }

  #connectionOpened(nodeId: NodeId, incarnation: Incarnation): NeighbourEffect[] {
    const evicted = this.#evictFor(nodeId);
    const entry = this.#entryFor(nodeId);
    if (entry === "own") return [];
    if (entry === "full") return [{ type: "refused", nodeId, reason: "TOO_MANY_NODES" }];
    if (!this.#acceptIncarnation(entry, incarnation, true)) return [];
    entry.connected = true;
    return [...evicted, ...this.#publish(entry)];
  }

  #connectionClosed(nodeId: NodeId): NeighbourEffect[] {
    const entry = this.#entries.get(nodeId);
    if (entry === undefined || !entry.connected) return [];
    entry.connected = false;
    entry.retained = undefined;
    // The peer's report over the connection is valid only while that is open.
    entry.seen.delete("session");
    return this.#publish(entry, "CONNECTION_CLOSED");
  }

  /** If the list is full, evicts a node that is only announced. That takes O(neighbours). */
  #evictFor(nodeId: NodeId): NeighbourEffect[] {
    const isFull = this.#entries.size >= discoveryLimits.nodes;
    if (!isFull || nodeId === this.#ownNodeId || this.#entries.has(nodeId)) return [];
    // Evict the newest, so that the nodes from before a flood stay.
    const entry = [...this.#entries.values()].findLast(({ snapshot }) => isOnlyAnnounced(snapshot));
    if (entry === undefined) return [];
    this.#entries.delete(entry.nodeId);
    return [{ type: "vanished", nodeId: entry.nodeId, reason: "DISPLACED" }];
  }

  #entryFor(nodeId: NodeId): Entry | "own" | "full" {
    if (nodeId === this.#ownNodeId) return "own";
    const known = this.#entries.get(nodeId);
    if (known !== undefined) return known;
    if (this.#entries.size >= discoveryLimits.nodes) return "full";
    const snapshot: Neighbour = { nodeId, endpoints: [], sources: [], connected: false };
    return {
      nodeId,
      incarnation: undefined,
      seen: new Map(),
      retained: undefined,
      connected: false,
      snapshot,
    };
  }

  /**
   * Records the incarnation that a source reports. A different one discards the sightings of the
   * previous one.
   * @returns false if the report must be ignored: it is outdated, or it is not authenticated and
   *   contradicts a source that is.
   */
  #acceptIncarnation(
    entry: Entry,
    incarnation: Incarnation | undefined,
    authenticated: boolean,
  ): boolean {
    if (incarnation === undefined) return true;
    const known = entry.incarnation;
    if (known !== undefined && incarnation !== known) {
      const wasAuthenticated = hasAuthenticatedIncarnation(entry);
      if (wasAuthenticated && !authenticated) return false;
      if (wasAuthenticated === authenticated && incarnation < known) return false;
      for (const [source, { sighting }] of [...entry.seen]) {
        if (sighting.incarnation !== undefined) entry.seen.delete(source);
      }
      entry.retained = undefined;
      // An open connection belongs to the old process. The transport closes it and reports that.
    }
    entry.incarnation = incarnation;
    return true;
  }

  /** Updates the snapshot of an entry, and returns the difference as effects. */
  #publish(entry: Entry, reason: VanishReason = "EXPIRED"): NeighbourEffect[] {
    const isListed = this.#entries.has(entry.nodeId);
    if (entry.seen.size === 0 && !entry.connected) {
      if (!isListed) return [];
      this.#entries.delete(entry.nodeId);
      return [{ type: "vanished", nodeId: entry.nodeId, reason }];
    }
    const before = entry.snapshot;
    const now = snapshotOf(entry);
    entry.snapshot = now;
    if (!isListed) {
      this.#entries.set(entry.nodeId, entry);
      return [{ type: "appeared", neighbour: now }];
    }
    const restarted = before.incarnation !== undefined && before.incarnation !== now.incarnation;
    const endpointsChanged = !sameEndpoints(before.endpoints, now.endpoints);
    const demandsChanged = !sameDemands(before.demands, now.demands);
    const sourcesChanged =
      before.sources.join() !== now.sources.join() ||
      before.connected !== now.connected ||
      before.incarnation !== now.incarnation;
    if (!restarted && !endpointsChanged && !demandsChanged && !sourcesChanged) return [];
    const changes = { restarted, endpointsChanged, demandsChanged, sourcesChanged };
    return [{ type: "changed", neighbour: now, ...changes }];
  }
}

/** Sources that know a node by its certificate or its token. */
const authenticatedSources = ["session", "control"] as const satisfies readonly DiscoverySource[];

function isAuthenticated(source: DiscoverySource): boolean {
  return authenticatedSources.some((authenticated) => authenticated === source);
}

/** Sources that anybody with the namespace's key can write to. */
const announcedSources = [
  ...announcementSources,
  "gossip",
] as const satisfies readonly DiscoverySource[];

function isAnnounced(source: DiscoverySource): boolean {
  return announcedSources.some((it) => it === source);
}

/** Whether a node is known only from announcements or gossip. */
export function isOnlyAnnounced({ connected, sources }: Neighbour): boolean {
  return !connected && sources.every(isAnnounced);
}

function hasAuthenticatedIncarnation({ connected, seen }: Entry): boolean {
  return (
    connected || authenticatedSources.some((it) => seen.get(it)?.sighting.incarnation !== undefined)
  );
}

function snapshotOf(entry: Entry): Neighbour {
  const sources = discoverySources.filter((source) => entry.seen.has(source));
  const records = sources
    .map((source) => entry.seen.get(source))
    .filter((seen) => seen !== undefined);
  if (records.length === 0 && entry.retained !== undefined) records.push(entry.retained);
  const endpoints = new Map(
    records.flatMap(({ sighting }) => sighting.endpoints.map((e) => [endpointKey(e), e])),
  );
  const demands =
    authenticatedDemands(entry) ?? newestDemands(records) ?? entry.retained?.sighting.demands;
  const fingerprint = records.find((seen) => seen.sighting.fingerprint !== undefined);
  return {
    nodeId: entry.nodeId,
    ...(entry.incarnation === undefined ? {} : { incarnation: entry.incarnation }),
    endpoints: [...endpoints.values()],
    ...(fingerprint?.sighting.fingerprint === undefined
      ? {}
      : { fingerprint: fingerprint.sighting.fingerprint }),
    ...(demands === undefined ? {} : { demands }),
    sources,
    connected: entry.connected,
  };
}

function authenticatedDemands({ seen }: Entry): readonly DemandSummary[] | undefined {
  const reported = authenticatedSources.map((it) => seen.get(it)?.sighting.demands);
  return reported.find((demands) => demands !== undefined);
}

/** Counts go stale quickly, so the newest sighting wins, whatever its source. */
function newestDemands(records: readonly SightingRecord[]): readonly DemandSummary[] | undefined {
  return records
    .filter(({ sighting }) => sighting.demands !== undefined)
    .toSorted((a, b) => b.seenAtMs - a.seenAtMs)
    .at(0)?.sighting.demands;
}
