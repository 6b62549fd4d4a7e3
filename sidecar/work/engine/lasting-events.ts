/** Inputs and effects of a queue that outlives its pod. */
import type {
  FromQueue,
  Record as QueueRecord,
  ToQueue,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { MemoryLevel, NodeId } from "../../../runtime/pure/ports.ts";
import type { GivenItem } from "./adoption.ts";
import type { DemandEffect, DemandInput, WorkPeer } from "./demand-events.ts";

/** What pods ask each other about copies of queues. */
export type CopyRequest = Extract<
  ToQueue["kind"],
  { readonly case: "offer" | "records" | "give" | "forget" | "claim" | "findReceipts" }
>;

/** What they answer. */
export type CopyAnswer = Extract<
  FromQueue["kind"],
  { readonly case: "offered" | "kept" | "taken" | "claimed" | "receipts" | "refused" }
>;

/** Asks another pod. @returns the number that its answer will have. */
export type AskPod = (to: NodeId, request: CopyRequest) => number;

/** Another pod that has a queue of the Demand. */
export interface OtherPod {
  readonly nodeId: NodeId;
  /** Its start. Absent: not known yet. */
  readonly incarnation?: number;
  /** It is on the same machine, and lost with it. @default not known */
  readonly isNear?: boolean;
}

/** Everything that the queue may be told. */
export type LastingInput =
  | DemandInput
  /** Items of an earlier start, from the disk. Before anything else. */
  | { readonly type: "restored"; readonly items: readonly GivenItem[] }
  /** A write to the disk has ended. One that failed is tried again later. */
  | { readonly type: "written"; readonly write: number; readonly isGood: boolean }
  /** Other pods that have a queue of the Demand. */
  | { readonly type: "pods"; readonly pods: readonly OtherPod[] }
  /** These pods have certainly ended: the API server says so. */
  | { readonly type: "podsEnded"; readonly nodeIds: readonly NodeId[] }
  /** The pod is ending. Its program may go on for a while. */
  | { readonly type: "stopping" }
  /** The program has ended: another pod is to go on with the queue. */
  | { readonly type: "handOver" }
  /** Undefined: nothing in time, or the connection was lost. */
  | {
      readonly type: "podAnswered";
      readonly call: number;
      readonly answer: CopyAnswer | undefined;
    }
  /** Another pod is ending: copies should be somewhere else. */
  | { readonly type: "podEnding"; readonly nodeId: NodeId }
  /** Another pod cannot be asked any more, whatever was under way. */
  | { readonly type: "podLost"; readonly nodeId: NodeId }
  /** Another pod, of which something may be kept here, cannot ask any more. */
  | { readonly type: "ownerLost"; readonly nodeId: NodeId }
  /** This process needs the memory of copies itself. Links of those who have some here end too. */
  | { readonly type: "dropCopies" }
  /** @param call answered by `answerPod`. */
  | {
      readonly type: "podAsked";
      readonly peer: WorkPeer;
      readonly call: number;
      readonly request: CopyRequest;
      /** The level of this process's memory alarm. */
      readonly memory: MemoryLevel;
    };

/** Why a queue has given up a replica. */
export type BackupLossCause = "slow" | "noResponse" | "refused" | "takenOver";

/** Everything it asks the outside to do. */
export type LastingEffect =
  | DemandEffect
  /** Changed items are to be on the disk. @param write answered by `written`. */
  | {
      readonly type: "keep";
      readonly write: number;
      readonly records: readonly QueueRecord[];
      /** What is not among them goes. */
      readonly isWhole: boolean;
    }
  | {
      readonly type: "askPod";
      readonly to: NodeId;
      readonly call: number;
      readonly request: CopyRequest;
    }
  | { readonly type: "answerPod"; readonly call: number; readonly answer: CopyAnswer }
  /** Pods that have copies here are to be told that it is ending. */
  | { readonly type: "tellEnding" }
  /** Another pod goes on: this queue is over. */
  | { readonly type: "handedOver"; readonly to: NodeId }
  /** With durability `Copy`: the queue no longer uses its replica at this pod. */
  | { readonly type: "backupLost"; readonly peer: NodeId; readonly cause: BackupLossCause }
  /** Items of a pod that was lost go on here. */
  | { readonly type: "tookOver"; readonly from: NodeId; readonly items: number }
  /** This pod was taken for ended, and another one has items of its queue. */
  | { readonly type: "takenOver"; readonly by: NodeId; readonly items: number };
