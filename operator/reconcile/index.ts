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
} from "./capability.ts";
export type { ObservedDedicatedPods } from "./dedicated-pods.ts";
export { reconcileDemand } from "./demand.ts";
export { failoverEvents, lossOfTerm } from "./replicated-demand.ts";
export { isChangingZone, type ReliefPod, nextRing, type Ring, initialRing } from "./ring.ts";
export { type StuckPods, stuckReliefPods } from "./stuck-relief-pods.ts";
export { type ObservedRelays, reconcileTier } from "./session-tier.ts";
export { parseLabelSelector } from "./label-selector.ts";
export { type MissingCounts, type MissingPod, MissingSidecars } from "./missing-sidecars.ts";
export type {
  Acknowledged,
  ContractState,
  FrontReport,
  ItemCounts,
  MulticastReport,
  Observed,
  ObservedPod,
  ObservedTerm,
  PoolReport,
  QueueIncarnation,
  QueueReport,
  SelectedPod,
  SidecarReport,
  Supply,
} from "./observed.ts";
export { type Action, eventReasons, type Outcome, type ReconcileEvent } from "./outcome.ts";
export {
  removedPodGraceMs,
  isOlder,
  type QueuePod,
  routeOf,
  type RouteWork,
  findRivalScaler,
  selectedPods,
  workOfRoute,
} from "./route.ts";
export { releaseCandidates } from "./scaling.ts";
export type { ObservedScaling, ScalingState, ScaleTarget } from "./scaling.ts";
export { deepEqual, type WritableStatus } from "./status-difference.ts";
export { type DueWrite, type StatusRates, StatusSchedule, statusRates } from "./status-schedule.ts";
