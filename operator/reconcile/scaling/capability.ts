/** Reconciles a Capability: its workers, their connections, and the replicas of its target. */
import type {
  CapabilityStatus,
  ReadStored,
  Selector,
  StoredCapability,
} from "../../../resources/index.ts";
import { acceptance, pausedConditions, refusalCondition } from "../accepted.ts";
import { degradedBy, notReadyBy } from "../application-conditions.ts";
import {
  transitionEvents,
  type ConditionValue,
  type ConditionUpdates,
  nextConditions,
} from "../conditions.ts";
import { multicastCounts, multicastCondition } from "../multicast.ts";
import type { Observed, PoolReport } from "../observed.ts";
import type { Outcome } from "../outcome.ts";
import {
  decideScaling,
  releaseCandidates,
  type ObservedScaling,
  type ScalingState,
  type ScalingOutcome,
} from "./scaling.ts";
import { isAccepted } from "../served.ts";
import {
  asExpected,
  notApplied,
  readyGraceMs,
  rollingOut,
  sidecarsMissing,
} from "../sidecar-conditions.ts";
import { type Survey, survey } from "../survey.ts";

export interface ObservedCapability extends Observed<PoolReport> {
  readonly scaling: ObservedScaling;
  /** The state from the last reconcile whose actions all succeeded. */
  readonly state?: ScalingState;
}

export interface CapabilityOutcome extends Outcome<CapabilityStatus> {
  /** Pass it to the next reconcile if every action succeeds. Otherwise pass the previous state. */
  readonly state: ScalingState | undefined;
}

/**
 * Reconciles a Capability.
 * @param read the resource, with the status that the last reconcile computed.
 * @param nowMs see `observed.ts`.
 */
export function reconcileCapability(
  read: ReadStored<StoredCapability>,
  observed: ObservedCapability,
  nowMs: number,
): CapabilityOutcome {
  const { metadata, status: previous } = read.resource;
  const at = { generation: metadata.generation, nowMs };
  const before = previous?.conditions ?? [];
  if (observed.reconcilePaused) {
    const conditions = nextConditions(before, pausedConditions(before), at);
    const status = { ...previous, conditions };
    const requeueAfterMs = Number.POSITIVE_INFINITY;
    return { actions: [], status, events: [], requeueAfterMs, state: observed.state };
  }
  const accepted = acceptance(read, observed.contract);
  const surveyed = survey(observed.pods, { ...at, leaderSinceMs: observed.leaderSinceMs });
  const scaling = scalingOf(read, observed, nowMs);
  const refusal = refusalCondition(accepted);
  const selector = read.ok ? read.resource.spec.selector : {};
  const known = previous?.observedGeneration === at.generation ? previous : undefined;
  const isStatusHeld =
    surveyed.settling && known !== undefined && isAccepted(known) === (refusal === undefined);
  const graceMs = refusal === undefined ? readyGraceMs(surveyed, before, nowMs) : 0;
  const updates: ConditionUpdates = {
    Accepted: accepted.condition,
    ...computeConditions(surveyed, { refusal, scaling, selector, nowMs }),
    ...(graceMs > 0 ? { Ready: "unchanged" } : {}),
  };
  const conditions = nextConditions(before, updates, at);
  const status: CapabilityStatus = isStatusHeld
    ? known
    : {
        observedGeneration: at.generation,
        ...countsOf(surveyed),
        ...(scaling?.status === undefined ? {} : { scale: scaling.status }),
        conditions,
      };
  return {
    actions: [
      ...accepted.actions,
      ...(scaling?.actions ?? releaseCandidates(observed.pods, observed.state)),
    ],
    status,
    events: [
      ...(isStatusHeld ? [] : transitionEvents(previous?.conditions, conditions)),
      ...(scaling?.events ?? []),
    ],
    requeueAfterMs: Math.min(
      surveyed.changesAfterMs,
      graceMs > 0 ? graceMs : Number.POSITIVE_INFINITY,
      scaling?.requeueAfterMs ?? Number.POSITIVE_INFINITY,
    ),
    state: scaling?.state,
  };
}

/** Undefined if the spec is invalid or has no `scale`. */
function scalingOf(
  read: ReadStored<StoredCapability>,
  observed: ObservedCapability,
  nowMs: number,
): ScalingOutcome | undefined {
  if (!read.ok) return undefined;
  const { scale, maxDemands } = read.resource.spec;
  if (scale === undefined) return undefined;
  return decideScaling({
    scale,
    maxDemands,
    observed: observed.scaling,
    pods: observed.pods,
    state: observed.state,
    previous: read.resource.status?.scale,
    nowMs,
  });
}

/**
 * Sums the reports of fresh sidecars. The numbers of a stale one are no longer known, and an
 * unknown count is omitted rather than shown as zero.
 */
function countsOf({ active, fresh, applied }: Survey<PoolReport>) {
  const parts = fresh.flatMap(({ report }) => report?.part ?? []);
  const unknown = parts.length === 0 && active.length > 0;
  const multicast = multicastCounts(fresh.flatMap(({ report }) => report?.multicast ?? []));
  return {
    selectedPods: active.length,
    workers: applied.length,
    ...(unknown
      ? {}
      : {
          connections: parts.reduce((total, { connections }) => total + connections, 0),
          running: parts.reduce((total, { running }) => total + running, 0),
        }),
    multicast,
  };
}

interface ConditionInput {
  readonly refusal: ConditionValue | undefined;
  readonly scaling: ScalingOutcome | undefined;
  readonly selector: Selector;
  readonly nowMs: number;
}

function computeConditions(
  surveyed: Survey<PoolReport>,
  { refusal, scaling, selector, nowMs }: ConditionInput,
) {
  const rolling = rollingOut(surveyed);
  const stalled = surveyed.applied.flatMap(({ selected: { pod }, report }) => {
    const why = report.part?.notDelivering;
    return why === undefined ? [] : [{ pod, why }];
  });
  const unserved = stalled.length < surveyed.applied.length ? undefined : notReadyBy(stalled);
  const unapplied = withoutPods(surveyed, scaling) ?? notApplied(surveyed, selector);
  return {
    Ready: refusal ?? unapplied ?? unserved ?? serving,
    Progressing: rolling.status === "True" ? rolling : (scaling?.progressing ?? rolling),
    Degraded:
      scaling?.degraded ?? sidecarsMissing(surveyed) ?? degradedBy(stalled, nowMs) ?? asExpected,
    MulticastReachable: multicastCondition(
      surveyed.fresh.flatMap(({ report }) => report?.multicast ?? []),
    ),
  };
}

/** `Ready` of a scaled Capability without pods. Undefined if it has pods, or should have some. */
function withoutPods(
  { active }: Survey<PoolReport>,
  scaling: ScalingOutcome | undefined,
): ConditionValue | undefined {
  const scale = scaling?.status;
  if (active.length > 0) return undefined;
  // Scaling is broken, so no pod can start. Report that cause instead of blaming the selector.
  if (scaling?.degraded !== undefined) return { ...scaling.degraded, status: "False" };
  if (scale?.currentReplicas !== 0) return undefined;
  return scale.desiredReplicas === 0 ? scaledToZero : startingPods;
}

const scaledToZero: ConditionValue = {
  status: "True",
  reason: "ScaledToZero",
  message: "There is no work that a pod could get, so no pods run. New work starts them.",
};

const startingPods: ConditionValue = {
  status: "False",
  reason: "Scaling",
  message: "The first pods are starting.",
};

const serving: ConditionValue = {
  status: "True",
  reason: "Serving",
  message: "Selected sidecars use this generation of the spec.",
};
