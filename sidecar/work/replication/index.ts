/** One queue for a whole Demand. queue-pod.ts explains the protocol. */
export type { PrimaryInput, QueuePodEffect, QueuePodInput } from "./pod-events.ts";
export type { QueuePodComponents } from "./pod-state.ts";
export { QueuePod } from "./queue-pod.ts";
export type {
  ReplicaHeader,
  ReplicaWrite,
  ReplicaWritten,
  StoredReplica,
  TimedRecord,
} from "./replica-log.ts";
