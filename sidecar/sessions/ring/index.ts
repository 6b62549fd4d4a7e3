/**
 * The replication of sessions: which relief pods own a key, and how a pod gets the records that it
 * lacks. `Owner` stores records. `Coordinator` reads and writes them at a majority, for a primary.
 * Invariant: a write that a coordinator has reported as written is found by every later read,
 * whichever one store is lost, and while members change.
 */
export {
  type CallOutcome,
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  mergeSearchResults,
} from "./coordinator.ts";
export type { View } from "./membership.ts";
export type { RingRequest, RingResponse } from "./messages.ts";
export {
  Owner,
  type OwnerComponents,
  type OwnerEffect,
  type OwnerInput,
  type OwnerState,
} from "./owner.ts";
export {
  areEnough,
  byPreference,
  type Epoch,
  isMajority,
  type Member,
  membersOf,
  type Owners,
  ringOf,
} from "./owners.ts";
export { digestBytes, type Digests } from "./digests.ts";
export {
  type AcceptorState,
  type ChangeRefusal,
  Consensus,
  type ConsensusEffect,
  type ConsensusInput,
  maxMembers,
  type NodeState,
  requestTimeoutMs,
  type RingChange,
  type RingEpoch,
} from "./consensus.ts";
export { PartitionMap, type PartitionSet, partitionSet, partitionsIn } from "./partition-sets.ts";
