/**
 * UDP multicast on all interfaces. The entry point is `MulticastGroupMember`, which is used by
 * sidecar/peers/announcements.ts and by sidecar/process/agent-process.ts. This module only moves
 * bytes, and does not know what an announcement is.
 */
export { multicastMetrics } from "./metrics.ts";
export {
  defaultSkippedInterfaces,
  MulticastError,
  type MulticastErrorCode,
  type MulticastGroup,
  type MulticastSettings,
  type ResolvedMulticastSettings,
  resolveMulticastSettings,
} from "./multicast-settings.ts";
export {
  MulticastGroupMember,
  type MulticastMemberComponents,
  type MulticastMemberEvents,
} from "./multicast-group-member.ts";
export {
  dialableAddresses,
  type MulticastPath,
  type NetworkInterfaces,
  selectPaths,
} from "./multicast-path.ts";
export {
  type MulticastEvents,
  type MulticastFailure,
  MulticastSockets,
} from "./multicast-sockets.ts";
