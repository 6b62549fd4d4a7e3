/**
 * Discovers which nodes exist and how to reach them. The entry points are `Announcer`,
 * `NeighbourList` and `Dialler`, and neighbour-list.ts explains the protocol. This module has no
 * I/O and no keys: sidecar/peers/signed-announcement.ts verifies packets before they arrive here.
 */
export {
  AgentReconnector,
  reconnectLimits,
  type ReconnectorEffect,
  type ReconnectorInput,
} from "./agent-reconnector.ts";
export { isName } from "./announcement-intake.ts";
export {
  Announcer,
  type AnnouncerEffect,
  type AnnouncerInput,
  type AnnouncerOptions,
  DiscoveryError,
  type DiscoveryErrorCode,
} from "./announcer.ts";
export { Dialler, type DiallerEffect, type DiallerInput, type DiallerOptions } from "./dialler.ts";
export { discoveryLimits } from "./discovery-limits.ts";
export {
  formatReach,
  type MulticastFinding,
  multicastFindings,
  MulticastMeter,
  type MulticastReach,
} from "./multicast-reach.ts";
export {
  isOnlyAnnounced,
  type Neighbour,
  type NeighbourEffect,
  type NeighbourInput,
  NeighbourList,
  type VanishReason,
} from "./neighbour-list.ts";
export {
  type ConnectionId,
  type DisconnectReason,
  disconnectReasons,
  PacketRelay,
  type RelayEffect,
  type RelayInput,
  relayLimits,
} from "./packet-relay.ts";
export { type AnnouncementRefusal, announcementRefusals } from "./refusal.ts";
export {
  type AnnouncementSource,
  type DiscoverySource,
  discoverySources,
  type Endpoint,
  type Sighting,
} from "./sighting.ts";
export { endpointsOf } from "./announcement-intake.ts";
export {
  type Description,
  Gossip,
  type GossipEffect,
  type GossipInput,
  gossipLimits,
  type GossipOptions,
} from "./gossip.ts";
export { formatEndpoint } from "./sighting.ts";
