/** One node, as the listeners of a sidecar and the embedded SDK ask it. */
import type { PeerView } from "../peers/peer-view.ts";
import type { SessionService } from "../sessions/session-service.ts";
import type { WorkService } from "../work/work-service.ts";
import type { TierResource, TierState } from "../sessions/tier-state.ts";
import type { WorkResources } from "../work/work-resource.ts";
import type { MulticastStatus } from "../peers/multicast-status.ts";
import type { CapabilityStatus, DemandStatus } from "../work/work-status.ts";

/** Everything behind the API of one sidecar. */
export interface NodeService {
  /**
   * False until the first configuration: every call of the application API answers
   * NOT_CONFIGURED.
   */
  readonly configured: boolean;
  readonly work: WorkService;
  readonly sessions: SessionService;
  peers(): readonly PeerView[];
  /** Not ready: each reason a sentence. */
  readiness(): { readonly ready: boolean; readonly reasons: readonly string[] };
  /**
   * The pod is ending: takes no more work from anybody and says so; resolves when nothing is held
   * or the grace is over. Its own application may go on adding items until it has ended.
   */
  drain(): Promise<void>;
}

/** Everything that a node is to do. */
export interface NodeResources extends WorkResources {
  readonly tiers: readonly TierResource[];
}

/** Latencies measured since the node was looked at last. */
export interface LatencyStatus {
  readonly count: number;
  readonly p50Us: number;
  readonly p99Us: number;
}

/** Where a peer listener is bound. */
export interface BoundPeerAddress {
  /** IP addresses, most preferred first, at most 4. */
  readonly addresses: readonly string[];
  readonly port: number;
}

/** The node as a whole. */
export interface NodeStatus {
  readonly demands: readonly DemandStatus[];
  readonly capabilities: readonly CapabilityStatus[];
  /** One whose table is being made is not among them. */
  readonly tiers: readonly TierState[];
  readonly multicast: MulticastStatus;
  /** Absent while the listener is not open. */
  readonly peerAddress?: BoundPeerAddress;
  readonly openSessions: number;
  readonly roundTrip: LatencyStatus;
  readonly draining: boolean;
  /** Nodes that cannot be reached, and of whose queues there are copies here. */
  readonly lostNodes?: readonly string[];
  /** Nodes that may have items of its Demands, and are not known to have terminated. */
  readonly missingNodes?: readonly string[];
  /** End of the certificate in use, ms since 1970; 0 without one. */
  readonly certificateNotAfterMs: number;
}
