/** A discovery source's report about a node. */
import type { DemandSummary } from "../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";

/** How announcements arrive: directly from the network, or through the host's discovery agent. */
export const announcementSources = ["multicast", "agent"] as const;

export type AnnouncementSource = (typeof announcementSources)[number];

/**
 * The sources of discovery, the most trusted first: an open connection to the node (`session`), the
 * operator, the node's announcements, other peers, and the configuration.
 */
export const discoverySources = [
  "session",
  "control",
  ...announcementSources,
  "gossip",
  "static",
] as const;

export type DiscoverySource = (typeof discoverySources)[number];

/** Where a node's peer listener can be dialled. */
export interface Endpoint {
  /** An IP address or a host name. An IPv6 address may include its zone. */
  readonly host: string;
  readonly port: number;
}

/** A node as one source sees it. */
export interface Sighting {
  readonly nodeId: NodeId;
  /** Absent if the source cannot know it, like the configuration. */
  readonly incarnation?: Incarnation;
  /** The most preferred first. Empty if the source knows none. */
  readonly endpoints: readonly Endpoint[];
  /** SHA-256 of the leaf certificate, lower-case hex. Absent if unknown. */
  readonly fingerprint?: string;
  /** Absent if the source cannot know them, which is not the same as an empty list. */
  readonly demands?: readonly DemandSummary[];
  /** How long the sighting is valid. May be Infinity. */
  readonly ttlMs: number;
}

/** Whether both lists have the same demands with the same counts, in any order. */
export function sameDemands(
  a: readonly DemandSummary[] | undefined,
  b: readonly DemandSummary[] | undefined,
): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (a.length !== b.length) return false;
  const others = new Map(b.map((demand) => [demandKey(demand), demand]));
  return a.every((demand) => {
    const other = others.get(demandKey(demand));
    return (
      other !== undefined &&
      other.desiredProviders === demand.desiredProviders &&
      other.maxProviders === demand.maxProviders &&
      other.connectedWorkers === demand.connectedWorkers &&
      isSameQueue(other, demand)
    );
  });
}

/** Whether both say the same about the kind of their queue, and about its primary. */
export function isSameQueue(a: DemandSummary, b: DemandSummary): boolean {
  return (
    a.isExclusive === b.isExclusive &&
    a.isLasting === b.isLasting &&
    a.isReplicated === b.isReplicated &&
    a.queueId === b.queueId &&
    a.primarySince === b.primarySince
  );
}

/** Whether both lists have the same endpoints, in any order. */
export function sameEndpoints(a: readonly Endpoint[], b: readonly Endpoint[]): boolean {
  const keys = new Set(a.map(endpointKey));
  return keys.size === new Set(b.map(endpointKey)).size && b.every((e) => keys.has(endpointKey(e)));
}

/** Identifies a demand within a node, by its route and its name. */
export function demandKey(demand: DemandSummary): string {
  return `${demand.routeHash} ${demand.name}`;
}

export function endpointKey(endpoint: Endpoint): string {
  return `${endpoint.host} ${endpoint.port}`;
}

/** `HOST:PORT`, with brackets around an IPv6 address. */
export function formatEndpoint({ host, port }: Endpoint): string {
  return `${host.includes(":") ? `[${host}]` : host}:${String(port)}`;
}
