/**
 * The reconcile logic of our resources: (resource, observed state, nowMs) → actions, status, events
 * and requeue time. It is level-triggered: the result depends only on the current state, apart from
 * the little that scaling remembers (`ScalingState`).
 *
 * This module is PURE: it knows no API server, stream or clock. `operator/controller` calls it.
 */
export {
  type CapabilityOutcome,
  type ObservedCapability,
  reconcileCapability,
} from "./scaling/capability.ts";
export {
  awaitsCopy,
  type ReachInput,
  rolloutWaitsEvent,
  type Wait,
  whyUnreached,
} from "./demand/rollout.ts";
export type { KeptQueue } from "./scaling/kept-queues.ts";
export { formatTime } from "./conditions.ts";
export { type Backlog, copyBytesOf, sizeClassOf } from "./demand/backlog.ts";
export { reconcileDemand } from "./demand/demand.ts";
export { failoverEvents, lossOfTerm } from "./demand/replicated-demand.ts";
export { domainsOf, type Places } from "./tier/places.ts";
export {
  initialRing,
  isChanging,
  nextRing,
  recordedPlaces,
  type ReliefPod,
  type Ring,
} from "./tier/ring.ts";
export { describeFailedMove, type Move, Spreading } from "./tier/spreading.ts";
export { type StuckPods, stuckReliefPods } from "./tier/stuck-relief-pods.ts";
export { type ObservedRelays, reconcileTier } from "./tier/session-tier.ts";
export { parseLabelSelector } from "./label-selector.ts";
export { type MissingCounts, type MissingPod, MissingSidecars } from "./missing-sidecars.ts";
export type {
  Acknowledged,
  BlockedPort,
  ContractState,
  FrontReport,
  JobCounts,
  MulticastReport,
  Observed,
  ObservedMember,
  ObservedPod,
  ObservedTerm,
  Placement,
  PoolReport,
  QueueReport,
  SelectedPod,
  SidecarReport,
  Supply,
} from "./observed.ts";
export type { Action, Outcome, ReconcileEvent } from "./outcome.ts";
export {
  removedPodGraceMs,
  isOlder,
  type QueuePod,
  routeOf,
  type RouteWork,
  findRivalScaler,
  selectedPods,
  withoutFalseZeros,
  workOfRoute,
} from "./route.ts";
export { releaseCandidates } from "./scaling/scaling.ts";
export type { ObservedScaling, ScalingState, ScaleTarget } from "./scaling/scaling.ts";
export { deepEqual, type WritableStatus } from "./status-difference.ts";
export { type DueWrite, type StatusRates, StatusSchedule, statusRates } from "./status-schedule.ts";
