import type {
  AcknowledgedResource,
  DemandReport,
  QuiescedCapability,
  Report,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";

/** A start of a sidecar that another one has followed. */
export interface PreviousStart {
  readonly incarnation: bigint;
  /** Its queues as last reported, without their providers. */
  readonly demands: readonly DemandReport[];
  /** When the next start attached, on the hub's clock. */
  readonly replacedAtMs: number;
}

/** What is known of one pod's sidecar; a value that never changes. Only what selects the pod. */
export interface SidecarState {
  readonly podUid: string;
  readonly attached: boolean;
  /** When `attached` became what it is, on the hub's clock. */
  readonly sinceMs: number;
  /** Start of the sidecar that attached last. Absent: none has. */
  readonly incarnation?: bigint;
  /** What its start before that one reported last. Absent: it was not restarted. */
  readonly previous?: PreviousStart;
  /** As the sidecar says; empty until it attached. */
  readonly sidecarVersion: string;
  /** The last report; kept when the sidecar goes. Undefined: none since this operator leads. */
  readonly report: Report | undefined;
  /** When it came, on the hub's clock. */
  readonly reportedAtMs: number;
  /** By uid; what is not there is not in force. Undefined: none since this operator leads. */
  readonly acknowledged: ReadonlyMap<string, AcknowledgedResource> | undefined;
  /** By uid of what `quiesce` asked for: what the sidecar confirmed since. */
  readonly quiesced: ReadonlyMap<string, QuiescedCapability>;
}
