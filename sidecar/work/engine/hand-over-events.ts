/** The inputs and effects of a `HandOverQueue`. */
import type {
  FromQueue,
  Record as QueueRecord,
  ToQueue,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { MemoryLevel, NodeId } from "../../../runtime/pure/ports.ts";
import type { AdoptableItem } from "./adoption.ts";
import type { DemandEffect, DemandInput, WorkPeer } from "./demand-events.ts";

/** The requests between the pods of a Demand about replicas and receipts. */
export type HandOverRequest = Extract<
  ToQueue["kind"],
  { readonly case: "offer" | "records" | "give" | "forget" | "claim" | "findReceipts" }
>;

export type HandOverResponse = Extract<
  FromQueue["kind"],
  { readonly case: "offered" | "kept" | "taken" | "claimed" | "receipts" | "refused" }
>;

/**
 * Sends a request to another pod.
 * @returns the call number that the response will have.
 */
export type SendRequest = (to: NodeId, request: HandOverRequest) => number;

/** Another pod that has a queue of the Demand. */
export interface OtherPod {
  readonly nodeId: NodeId;
  /** Absent if it is not known yet. */
  readonly incarnation?: number;
  /** The pod is on the same host, so both can be lost together. Absent if unknown. */
  readonly isSameHost?: boolean;
}

export type HandOverInput =
  | DemandInput
  /** The items of an earlier incarnation, read from the disk. This must be the first input. */
  | { readonly type: "restored"; readonly items: readonly AdoptableItem[] }
  /** A write to the log has finished. A failed write is retried later. */
  | { readonly type: "written"; readonly write: number; readonly succeeded: boolean }
  /** The other pods that have a queue of the Demand. */
  | { readonly type: "pods"; readonly pods: readonly OtherPod[] }
  /** This pod is stopping. Its program may keep running for a while. */
  | { readonly type: "stopping" }
  /** The program has ended, so the queue must be handed over to another pod. */
  | { readonly type: "handOver" }
  /** The response to `sendRequest`. Undefined after a timeout or a lost connection. */
  | {
      readonly type: "podResponse";
      readonly call: number;
      readonly response: HandOverResponse | undefined;
    }
  /** Another pod is stopping, so it should no longer be the backup. */
  | { readonly type: "podStopping"; readonly nodeId: NodeId }
  /** The channel for requests to another pod was lost, with all requests in flight. */
  | { readonly type: "podLost"; readonly nodeId: NodeId }
  /** The channel for requests from another pod was lost. This pod may hold its replica. */
  | { readonly type: "primaryLost"; readonly nodeId: NodeId }
  /**
   * This process needs the memory that replicas use. The host also closes their primaries'
   * channels.
   */
  | { readonly type: "dropReplicas" }
  /** A request from another pod. `sendResponse` responds to it with the same `call`. */
  | {
      readonly type: "podRequest";
      readonly peer: WorkPeer;
      readonly call: number;
      readonly request: HandOverRequest;
      /** The level of this process's memory alarm. */
      readonly memory: MemoryLevel;
    };

export type HandOverEffect =
  | DemandEffect
  /** Write these records to the log, and respond with a `written` input. */
  | {
      readonly type: "writeLog";
      readonly write: number;
      readonly records: readonly QueueRecord[];
      /** The records replace the whole log. */
      readonly isSnapshot: boolean;
    }
  | {
      readonly type: "sendRequest";
      readonly to: NodeId;
      readonly call: number;
      readonly request: HandOverRequest;
    }
  | { readonly type: "sendResponse"; readonly call: number; readonly response: HandOverResponse }
  /** Notify the primaries of this pod's replicas that it is stopping. */
  | { readonly type: "announceStopping" }
  /** The hand-over is complete, and this queue is finished. */
  | { readonly type: "handedOver"; readonly to: NodeId }
  /** A hand-over that seemed to have failed has succeeded, and the queue has dropped its items. */
  | { readonly type: "takenOver"; readonly by: NodeId; readonly items: number };
