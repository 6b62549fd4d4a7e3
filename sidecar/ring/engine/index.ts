/**
 * Which nodes keep a session, and how a node gets what it lacks. `Owner` keeps records,
 * `Coordinator` writes and reads them; they decide, and their room carries out.
 * Invariant: what a coordinator answered as written is found by every later read, whichever one
 * node stops, and while members change.
 */
export { type Change, ChangeLog, changeOf, type ChangesSince, isOutdated } from "./change-log.ts";
export {
  type CallOutcome,
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
} from "./coordinator.ts";
export { Following } from "./following.ts";
export { joinFound } from "./found-entries.ts";
export type { View } from "./knowledge.ts";
export { KnownChanges } from "./known-changes.ts";
export type { Answer, Base, Entry, Place, Request } from "./messages.ts";
export {
  type Asker,
  Owner,
  type OwnerComponents,
  type OwnerEffect,
  type OwnerInput,
  type OwnRecord,
  type RecordStore,
  type TermStore,
} from "./owner.ts";
export {
  type Epoch,
  isMajority,
  type Member,
  membersOf,
  type Owners,
  partitionCount,
  partitionOf,
  ringOf,
} from "./owners.ts";
export {
  afterOffer,
  compareRecords,
  keptUntilMs,
  latestExpiryMs,
  type SessionRecord,
} from "./record.ts";
export { sumBytes, type Sums } from "./sums.ts";
