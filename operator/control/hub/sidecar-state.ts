import type {
  AcknowledgedResource,
  QueueReport,
  QuiescedCapability,
  Report,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { PodStatus } from "../../../sidecar/terms/term-authority.ts";

/** The incarnation of a sidecar before its last restart. */
export interface PreviousStart {
  readonly incarnation: bigint;
  /** Its queues as last reported, without their workers. */
  readonly demands: readonly QueueReport[];
  /** When the next incarnation attached, on the hub's clock. */
  readonly replacedAtMs: number;
}

/** An immutable view of one pod's sidecar. It only includes resources that select the pod. */
export interface SidecarState {
  readonly podUid: string;
  readonly attached: boolean;
  /** When `attached` last changed, on the hub's clock. */
  readonly sinceMs: number;
  /** The incarnation that attached last. Absent if none has attached. */
  readonly incarnation?: bigint;
  /** The last report of the incarnation before that. Absent if the sidecar has not restarted. */
  readonly previous?: PreviousStart;
  /** The version that the sidecar reported. Empty until it has attached. */
  readonly sidecarVersion: string;
  /** The last report, retained after a disconnect. Undefined if this leader has received none. */
  readonly report: Report | undefined;
  /** When the last report arrived, on the hub's clock. */
  readonly reportedAtMs: number;
  /**
   * Acknowledgements by uid. A resource without an entry is not applied. Undefined if this leader
   * has received no acknowledgement.
   */
  readonly acknowledged: ReadonlyMap<string, AcknowledgedResource> | undefined;
  /** The sidecar's confirmations of the current quiesce order, by capability uid. */
  readonly quiesced: ReadonlyMap<string, QuiescedCapability>;
  /** Its Kubernetes node, as its token names it. Absent if no sidecar has attached. */
  readonly kubeNode?: string;
  /** Its part in replicated queues, by the uid of the Demand. Each message has new values. */
  readonly queues?: ReadonlyMap<string, PodStatus> | undefined;
}
