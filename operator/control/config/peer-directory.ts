/**
 * Decides which peers each pod is sent. A pod with capabilities or queues gets the pods that have a
 * queue with the same route. A pod that shares sessions gets the relief pods and relay pods of its
 * tier, and `Participants` says to whom it connects. Pods with the same routes form a group
 * that shares one peer set, one history and one delta.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  type Peer,
  type PeerAddress,
  PeerSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Term } from "../../../sidecar/terms/queue-term.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import { controlLimits } from "../control-limits.ts";
import type { DesiredDemand, DesiredTier } from "./desired-resource.ts";
import { digestOf, type Part, type Snapshot, snapshotOf, SnapshotHistory } from "./snapshot.ts";

interface PeerPart extends Part<Peer> {
  /** Its size in a message. */
  readonly bytes: number;
}

interface PodInNamespace {
  readonly uid: string;
  readonly namespace: string;
}

/** A Demand at one of its pods. */
interface ServedDemand extends DesiredDemand {
  /** Present at the primary of its queue. */
  readonly primaryOf?: Pick<Term, "queueId" | "primarySince">;
}

/** Something that other nodes connect to: a queue, or the sessions of a tier. */
export type Served = ServedDemand | (DesiredTier & { readonly route: bigint });

/** A node that can be dialled and serves at least one route. */
export interface ServingNode {
  readonly nodeId: string;
  readonly address: PeerAddress;
  readonly incarnation: bigint;
  /** The Kubernetes node that it runs on, or "" if that is not known. */
  readonly kubeNode: string;
  readonly serves: readonly Served[];
}

/** The groups of one namespace, which share a quota. */
interface NamespaceGroups {
  readonly groups: Set<Group>;
  /** The number of queues sent to all groups together. */
  demandCount: number;
}

interface Group {
  readonly siblings: NamespaceGroups;
  /** This group's part of the namespace's `demandCount`. */
  demandCount: number;
  readonly routes: ReadonlySet<bigint>;
  readonly members: Set<string>;
  /** Created on first use, because thousands of pods may have no attached sidecar. */
  history: SnapshotHistory<Peer> | undefined;
  /** The entries of the last snapshot. Most can be reused at the next refresh. */
  parts: ReadonlyMap<ServingNode, PeerPart>;
}

/**
 * A route is a hash of the namespace, the request type and the response type, so peers never cross
 * namespaces. Serving nodes are updated immediately, but groups only in `refresh`, which batches
 * many changes into one.
 */
export class PeerDirectory {
  readonly #servers = new Map<string, ServingNode>();
  readonly #serversByRoute = new Map<bigint, Set<string>>();
  readonly #groups = new Map<string, Group>();
  readonly #namespaces = new Map<string, NamespaceGroups>();
  readonly #groupByPod = new Map<string, string>();
  readonly #changedRoutes = new Set<bigint>();
  /** A sorted cache of the sets in `#serversByRoute`. Cleared on every change. */
  #sorted = new WeakMap<ReadonlySet<string>, readonly string[]>();

  /** Whether `refresh` has changes to process. */
  get isStale(): boolean {
    return this.#changedRoutes.size > 0;
  }

  /** @param server Undefined if the node serves nothing or cannot be dialled. */
  setServer(nodeId: string, server: ServingNode | undefined): void {
    const before = this.#servers.get(nodeId);
    if (before !== undefined && server !== undefined && sameServer(before, server)) return;
    this.#sorted = new WeakMap();
    for (const { route } of before?.serves ?? []) {
      this.#changedRoutes.add(route);
      const servers = this.#serversByRoute.get(route);
      servers?.delete(nodeId);
      if (servers?.size === 0) this.#serversByRoute.delete(route);
    }
    this.#servers.delete(nodeId);
    if (server === undefined) return;
    this.#servers.set(nodeId, server);
    for (const { route } of server.serves) {
      this.#changedRoutes.add(route);
      const servers = this.#serversByRoute.get(route) ?? new Set();
      this.#serversByRoute.set(route, servers.add(nodeId));
    }
  }

  /** @param routes The routes of the pod's resources. If there are none, it gets no peers. */
  setRoutes({ uid, namespace }: PodInNamespace, routes: ReadonlySet<bigint>): void {
    const key = [namespace, ...[...routes].sort((a, b) => (a < b ? -1 : 1))].join(" ");
    const before = this.#groupByPod.get(uid);
    if (before === key) return;
    this.#leave(uid);
    const group = this.#groups.get(key) ?? this.#newGroup(namespace, routes);
    group.members.add(uid);
    this.#groups.set(key, group);
    this.#groupByPod.set(uid, key);
  }

  #newGroup(namespace: string, routes: ReadonlySet<bigint>): Group {
    const none = { groups: new Set<Group>(), demandCount: 0 };
    const siblings: NamespaceGroups = this.#namespaces.get(namespace) ?? none;
    this.#namespaces.set(namespace, siblings);
    const group: Group = {
      siblings,
      routes,
      demandCount: 0,
      members: new Set<string>(),
      history: undefined,
      parts: new Map(),
    };
    siblings.groups.add(group);
    return group;
  }

  /** Removes a pod, both as a serving node and as a member of a group. */
  delete(podUid: string): void {
    this.setServer(podUid, undefined);
    this.#leave(podUid);
  }

  /** @returns the peers of a pod, or undefined if `setRoutes` was never called for it. */
  peersOf(podUid: string): SnapshotHistory<Peer> | undefined {
    const group = this.#groups.get(this.#groupByPod.get(podUid) ?? "-");
    if (group === undefined) return undefined;
    return (group.history ??= new SnapshotHistory(this.#snapshot(group)));
  }

  /** The uids of the pods of a namespace that get peers. */
  *podsIn(namespace: string): Generator<string> {
    for (const { members } of this.#namespaces.get(namespace)?.groups ?? []) yield* members;
  }

  /**
   * Brings the groups up to date.
   * @returns the uids of the pods whose peers have changed.
   */
  refresh(): readonly string[] {
    const changed: string[] = [];
    for (const group of this.#groups.values()) {
      if (group.history === undefined) continue;
      if (![...group.routes].some((route) => this.#changedRoutes.has(route))) continue;
      if (group.history.push(this.#snapshot(group))) changed.push(...group.members);
    }
    this.#changedRoutes.clear();
    return changed;
  }

  #leave(podUid: string): void {
    const key = this.#groupByPod.get(podUid);
    if (key === undefined) return;
    this.#groupByPod.delete(podUid);
    const group = this.#groups.get(key);
    group?.members.delete(podUid);
    if (group?.members.size !== 0) return;
    this.#groups.delete(key);
    const { siblings } = group;
    siblings.demandCount -= group.demandCount;
    siblings.groups.delete(group);
    if (siblings.groups.size > 0) return;
    const [namespace = ""] = key.split(" ");
    this.#namespaces.delete(namespace);
  }

  #snapshot(group: Group): Snapshot<Peer> {
    group.parts = this.#parts(group);
    const parts = [...group.parts.values()];
    const demandCount = parts.reduce((sum, { value }) => sum + value.demands.length, 0);
    group.siblings.demandCount += demandCount - group.demandCount;
    group.demandCount = demandCount;
    return snapshotOf(parts);
  }

  /**
   * Selects a group's peers within the limits. Each route contributes its lowest node ids, which is
   * as good as a random choice.
   */
  #parts(group: Group): ReadonlyMap<ServingNode, PeerPart> {
    const { routes, parts: known } = group;
    const quota = demandQuota(group);
    const parts = new Map<ServingNode, PeerPart>();
    let demandCount = 0;
    let bytes = 0;
    for (const nodeId of this.#nodeIdsOf(routes, quota)) {
      const server = this.#servers.get(nodeId);
      if (server === undefined) continue;
      const part = known.get(server) ?? partOf(server, routes);
      demandCount += part.value.demands.length;
      bytes += part.bytes;
      if (parts.size >= controlLimits.maxPeers) break;
      if (demandCount > quota || bytes > controlLimits.maxPeerBytes) break;
      parts.set(server, part);
    }
    return parts;
  }

  /**
   * Takes nodes from the routes round-robin. The cost depends on the limits, not on how many nodes
   * serve the routes.
   */
  #nodeIdsOf(routes: ReadonlySet<bigint>, quota: number): ReadonlySet<string> {
    const nodeIds = new Set<string>();
    let iterators = [...routes].map((route) => this.#sortedServersOf(route).values());
    for (let seen = 0; iterators.length > 0 && seen < quota + controlLimits.maxPeers;) {
      iterators = iterators.filter((iterator) => {
        const { done = false, value } = iterator.next();
        if (value !== undefined) nodeIds.add(value);
        seen += 1;
        return !done;
      });
    }
    return nodeIds;
  }

  /** The result is cached and shared by all groups. */
  #sortedServersOf(route: bigint): readonly string[] {
    const servers = this.#serversByRoute.get(route);
    if (servers === undefined) return [];
    const known = this.#sorted.get(servers);
    if (known !== undefined) return known;
    const sorted = [...servers].sort();
    this.#sorted.set(servers, sorted);
    return sorted;
  }
}

/**
 * A group's quota of queues: what the other groups of the namespace leave, but at least an equal
 * share.
 */
function demandQuota({ siblings, demandCount }: Group): number {
  const { maxPeerDemands, maxPeerDemandsPerNamespace: all } = controlLimits;
  const left = all - (siblings.demandCount - demandCount);
  return Math.min(maxPeerDemands, Math.max(left, Math.floor(all / siblings.groups.size)));
}

/** The limit on cached entries per serving node. */
const maxSharedParts = 64;

/** The entries of each node, keyed by the Demands they list, so that groups can share them. */
const partCache = new WeakMap<ServingNode, Map<string, PeerPart>>();

function partOf(server: ServingNode, routes: ReadonlySet<bigint>): PeerPart {
  const demands = server.serves.flatMap((it) =>
    it.kind === "Demand" && routes.has(it.route) ? [it] : [],
  );
  const known = partCache.get(server) ?? new RecentMap<string, PeerPart>(maxSharedParts);
  const cacheKey = demands.map(({ uid }) => uid).join(" ");
  const part = known.get(cacheKey) ?? newPart(server, demands);
  partCache.set(server, known.set(cacheKey, part));
  return part;
}

function newPart(
  { nodeId, address, incarnation, kubeNode }: ServingNode,
  demands: readonly ServedDemand[],
): PeerPart {
  const peer = create(PeerSchema, {
    nodeId,
    address,
    incarnation,
    kubeNode,
    demands: demands.map(({ route, name, desiredProviders, maxProviders, primaryOf }) => ({
      routeHash: route,
      name,
      desiredProviders,
      maxProviders,
      isReplicated: true,
      queueId: primaryOf?.queueId ?? 0,
      primarySince: primaryOf?.primarySince ?? 0,
    })),
  });
  const encoded = toBinary(PeerSchema, peer);
  return { key: nodeId, digest: digestOf(encoded), value: peer, bytes: encoded.byteLength };
}

function sameServer(a: ServingNode, b: ServingNode): boolean {
  return (
    a.incarnation === b.incarnation &&
    a.kubeNode === b.kubeNode &&
    a.address.port === b.address.port &&
    a.address.addresses.join(" ") === b.address.addresses.join(" ") &&
    a.serves.length === b.serves.length &&
    a.serves.every((it, index) => isSameServed(it, b.serves[index]))
  );
}

function isSameServed(a: Served, b: Served | undefined): boolean {
  const [left, right] = [a, b].map((it) => (it?.kind === "Demand" ? it.primaryOf : undefined));
  return (
    a.part.digest === b?.part.digest &&
    left?.queueId === right?.queueId &&
    left?.primarySince === right?.primarySince
  );
}
