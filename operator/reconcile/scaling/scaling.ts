/**
 * Scales the target of a Capability, which is a Deployment or a StatefulSet, by the work in the
 * queues of its route.
 *
 * Scaling out is one write to the `scale` subresource. Scaling in is harder: Kubernetes chooses the
 * pod that it removes, and does not know which pods are working. So the operator first quiesces a
 * pod, and lowers the replicas only when that pod is idle.
 *
 * **Desired replicas** (`desired-replicas.ts`). The recommendation is the number of ready and
 * running jobs divided by `jobsPerReplica`. It is capped by the replicas that could get work
 * (`usable-replicas.ts`), and stays within `minReplicas` and `maxReplicas`. The target scales out
 * to it in one step. It scales in only to the highest recommendation of the `stabilization` window,
 * so a short gap in the work removes no pod. The last replica goes only after `idleAfter` without
 * work. Unknown is not zero: nothing is scaled in while a queue has not reported.
 *
 * **Scale-in** (`scale-in.ts`). Replicas that have no pod are dropped at once. For the rest of the
 * surplus, `removal-order.ts` chooses candidates. A candidate is in one of three states:
 *
 * - quiescing: its sidecar was asked to accept no more jobs. It becomes lowered when a later
 *   report confirms that its credit is 0 and no job is in flight. A pod that never ran needs no
 *   confirmation. It resumes work if it is no longer surplus.
 * - lowered: the replicas were lowered by one for it. Before that, a Deployment's pod got a low
 *   deletion cost. It becomes terminating when its deletion begins. It resumes work, and loses the
 *   deletion cost, if the target has no surplus pod any more: the target may have removed another
 *   pod, as it does with those that are not ready, or was scaled out again. It also resumes work
 *   after 30 s, and then no new candidate is chosen for another 30 s.
 * - terminating: it is being deleted, and stays quiesced until it is gone.
 *
 * **Workers that host a queue** (`kept-queues.ts`). The primary and the backup are removed last,
 * and one at a time, so that each can hand over to a pod that stays. One replica stays, or is
 * started, while a queue with unfinished jobs, dead jobs or schedules has no producer that could
 * host it.
 *
 * **Failures.**
 *
 * - The write is conditional on the target's `resourceVersion`, so it never overwrites a change
 *   that the operator has not seen. If any action fails, the new state is discarded and the
 *   reconcile is retried.
 * - A new leader starts without candidates. It removes the deletion costs that it finds, and begins
 *   a full stabilization window.
 * - A disconnected sidecar cannot confirm, so the replicas are not lowered for its pod.
 * - If the target is missing, may not be scaled, or belongs to an older Capability, all candidates
 *   resume work and the Capability is `Degraded`.
 *
 * Source: Kubernetes, "Horizontal Pod Autoscaling" (stabilization window) and "ReplicaSet" (pod
 * deletion cost).
 */
import type { CapabilityStatus, Condition } from "../../../resources/index.ts";
import { type ConditionValue, stableTime, formatTime } from "../conditions.ts";
import type { PoolReport, SelectedPod } from "../observed.ts";
import type { Action, ReconcileEvent } from "../outcome.ts";
import {
  initialState,
  desiredReplicas,
  type DesiredReplicas,
  type ScaleSpec,
  type StabilizationState,
} from "./desired-replicas.ts";
import { type KeptQueue, needsLastPod, rolesOf } from "./kept-queues.ts";
import type { RouteWork } from "../route.ts";
import { noScaleIn, type ScaleInState, type ScaleInStep, scaleInStep } from "./scale-in.ts";
import { usableReplicas } from "./usable-replicas.ts";

/** The target's `scale` subresource, as it was last read. */
export type ScaleTarget =
  | {
      readonly found: true;
      /** Its `spec.replicas`. */
      readonly replicas: number;
      /** The number of its pods, with or without a sidecar. */
      readonly pods: number;
      readonly resourceVersion: string;
      /** The uids of the selected pods that belong to the target. */
      readonly podUids: ReadonlySet<string>;
    }
  | { readonly found: false; readonly why: MissingReason };

/** Why there is no target. `NotHere` means that the operator never scales in its namespace. */
type MissingReason = "NotFound" | "Forbidden" | "NotHere";

export interface ObservedScaling {
  /** Absent if reading it failed this time. */
  readonly target?: ScaleTarget;
  readonly work: RouteWork;
  /** @default none */
  readonly kept?: readonly KeptQueue[];
  /** The name of the Capability that already scales this route or target. */
  readonly rivalScaler?: string;
}

/** The state between two reconciles. A new leader starts without it. */
export interface ScalingState {
  readonly stabilization: StabilizationState;
  readonly scaleIn: ScaleInState;
  readonly lastScaleTime?: string;
}

export interface ScalingOutcome {
  readonly actions: readonly Action[];
  readonly events: readonly ReconcileEvent[];
  readonly status?: NonNullable<CapabilityStatus["scale"]>;
  /** Present while scaling is in progress, or is held back. */
  readonly progressing?: ConditionValue;
  readonly degraded?: ConditionValue;
  /** Replaces the previous state only if every action succeeds. */
  readonly state: ScalingState | undefined;
  readonly requeueAfterMs: number;
}

export interface ScalingInput {
  readonly scale: ScaleSpec;
  /** The maximum number of queues that one worker joins. */
  readonly maxDemands: number;
  readonly observed: ObservedScaling;
  readonly pods: readonly SelectedPod<PoolReport>[];
  readonly state: ScalingState | undefined;
  readonly previous: CapabilityStatus["scale"];
  readonly nowMs: number;
}

/** The target is polled, because a watch would cover all Deployments of the cluster. */
export const targetPollMs = 15_000;

/** The poll interval for a target that does not exist or may not be read. */
const missingPollMs = 60_000;

export function decideScaling(input: ScalingInput): ScalingOutcome {
  const { observed, state, previous, nowMs, scale } = input;
  const { target, rivalScaler } = observed;
  if (rivalScaler !== undefined) {
    const message = `Capability ${rivalScaler} already scales this target, or scales for the same contract. Remove scale from one of them.`;
    return cannotScale(input, { reason: "RouteAlreadyScaled", message });
  }
  if (target === undefined) {
    const unchanged = previous === undefined ? {} : { status: previous };
    return { actions: [], events: [], ...unchanged, state, requeueAfterMs: targetPollMs };
  }
  if (!target.found) return cannotScale(input, missingTarget(scale, target.why));
  const own = input.pods.filter(({ pod }) => target.podUids.has(pod.uid));
  const idleSinceMs =
    previous?.idleSince === undefined ? undefined : Date.parse(previous.idleSince);
  const usable = usableReplicas(observed.work.queues, {
    jobsPerReplica: scale.jobsPerReplica,
    maxDemands: input.maxDemands,
    podUids: new Set(input.pods.map(({ pod }) => pod.uid)),
  });
  const { kept = [] } = observed;
  const minReplicas = Math.max(scale.minReplicas, Number(needsLastPod(kept, target.podUids)));
  const recommendation = desiredReplicas(
    { ...scale, minReplicas },
    {
      jobs: observed.work.jobs,
      usable,
      unknown: observed.work.unreported.length > 0,
      current: target.replicas,
    },
    { state: state?.stabilization ?? initialState(target.replicas, idleSinceMs, nowMs), nowMs },
  );
  const step = scaleInStep(
    {
      targetKind: scale.targetRef.kind,
      pods: own,
      roles: rolesOf(kept),
      existing: target.pods,
      current: target.replicas,
      desired: recommendation.desired,
    },
    state?.scaleIn ?? noScaleIn,
    nowMs,
  );
  return outcomeOf(input, { own, recommendation, step, target });
}

interface ScalingDecision {
  readonly own: readonly SelectedPod<PoolReport>[];
  readonly recommendation: DesiredReplicas;
  readonly step: ScaleInStep;
  readonly target: Extract<ScaleTarget, { found: true }>;
}

function outcomeOf(
  input: ScalingInput,
  { own, recommendation, step, target }: ScalingDecision,
): ScalingOutcome {
  const { observed, state, previous, nowMs } = input;
  const { replicas: current, resourceVersion } = target;
  const replicas =
    recommendation.desired > current ? recommendation.desired : current - step.lowerBy;
  const changed = replicas !== current;
  const earlier = state?.lastScaleTime ?? previous?.lastScaleTime;
  const lastScaleTime = changed ? formatTime(nowMs) : earlier;
  const idle = observed.work.jobs === 0 && observed.work.unreported.length === 0;
  const actions: Action[] = [
    { type: "quiesce", podUids: step.quiesced },
    ...markActions(own, step),
    ...(changed ? [{ type: "scale", replicas, resourceVersion } as const] : []),
  ];
  const idleSince = stableTime(previous?.idleSince, recommendation.state.lastWorkAtMs);
  const progressing = progressOf(input, { own, recommendation, step, target });
  return {
    actions,
    events: eventsOf(input, { from: current, to: replicas, step }),
    status: {
      currentReplicas: current,
      desiredReplicas: recommendation.desired,
      quiescingPods: step.quiesced.length,
      ...(idle ? { idleSince } : {}),
      lastScaleTime,
    },
    progressing,
    state: {
      stabilization: recommendation.state,
      scaleIn: step.state,
      lastScaleTime,
    },
    requeueAfterMs: Math.min(
      targetPollMs,
      recommendation.changesAfterMs,
      step.changesAfterMs,
      observed.work.changesAfterMs,
    ),
  };
}

/** Sets the deletion costs that are missing, and removes those that are out of date. */
function markActions(own: readonly SelectedPod<PoolReport>[], { marked }: ScaleInStep): Action[] {
  const wanted = new Set(marked.map(({ pod }) => pod.uid));
  return own.flatMap(({ pod }): Action[] => {
    if (pod.deleted || pod.terminated) return [];
    const should = wanted.has(pod.uid);
    return pod.removedFirst === should
      ? []
      : [{ type: "markPod", podName: pod.name, removedFirst: should }];
  });
}

const scalingLimited: ConditionValue = {
  status: "False",
  reason: "ScalingLimited",
  message:
    "Jobs wait, but more replicas would get none of them. Raise maxProviders of the Demand, unless the jobs wait for their keys or for a limit, or the Demand is paused.",
};

function progressOf(
  { observed }: ScalingInput,
  { recommendation, step, target }: ScalingDecision,
): ConditionValue | undefined {
  if (recommendation.heldByUnknown) {
    const names = observed.work.unreported.slice(0, 3).join(", ");
    const rest = observed.work.unreported.length > 3 ? " and more" : "";
    const message = `The target is not scaled down until these pods have reported: ${names}${rest}.`;
    return { status: "True", reason: "ReportsMissing", message };
  }
  if (recommendation.desired === target.replicas && step.quiesced.length === 0) {
    return recommendation.isLimited ? scalingLimited : undefined;
  }
  const direction = recommendation.desired > target.replicas ? "up" : "down";
  return { status: "True", reason: "Scaling", message: `The target is being scaled ${direction}.` };
}

function eventsOf(
  { scale, observed }: ScalingInput,
  { from, to, step }: { readonly from: number; readonly to: number; readonly step: ScaleInStep },
): ReconcileEvent[] {
  const target = `${scale.targetRef.kind} ${scale.targetRef.name}`;
  const events: ReconcileEvent[] = step.undone.map(({ pod }) => ({
    type: "Normal",
    reason: "ScaleInUndone",
    note: `Pod ${pod.name} should have been removed, but still exists after 30 s. It takes work again.`,
  }));
  if (to === from) return events;
  const note = `${target}: replicas ${from} → ${to}, for ${observed.work.jobs} ready and running jobs.`;
  return [...events, { type: "Normal", reason: to > from ? "ScaledUp" : "ScaledDown", note }];
}

function missingTarget(
  { targetRef }: ScaleSpec,
  why: MissingReason,
): { readonly reason: Condition["reason"]; readonly message: string } {
  const target = `${targetRef.kind} ${targetRef.name}`;
  switch (why) {
    case "NotFound":
      return {
        reason: "ScaleTargetNotFound",
        message: `There is no ${target} in this namespace. Correct spec.scale.targetRef, or create the target.`,
      };
    case "Forbidden":
      return {
        reason: "ScaleTargetForbidden",
        message: `The operator may not scale ${target}. Give it the verbs get and patch on the target's subresource scale.`,
      };
    case "NotHere":
      return {
        reason: "ScaleTargetForbidden",
        message: `The operator never scales anything in this namespace. Scale ${target} yourself and remove spec.scale, or move both to another namespace.`,
      };
  }
}

/** The outcome if the target cannot be scaled: all candidates resume work. */
function cannotScale(
  input: Pick<ScalingInput, "pods" | "state">,
  degraded: Omit<ConditionValue, "status">,
): ScalingOutcome {
  return {
    actions: releaseCandidates(input.pods, input.state),
    events: [],
    degraded: { status: "True", ...degraded },
    state: undefined,
    requeueAfterMs: missingPollMs,
  };
}

/**
 * Lets every candidate resume work. Only the deletion costs of remembered candidates are removed,
 * because others may have been set for another Capability that scales the same pods.
 */
export function releaseCandidates(
  pods: readonly SelectedPod<PoolReport>[],
  state: ScalingState | undefined,
): Action[] {
  const remembered = new Set(state?.scaleIn.candidates.map(({ podUid }) => podUid));
  const marked = pods.filter(
    ({ pod }) => remembered.has(pod.uid) && !pod.deleted && pod.removedFirst,
  );
  return [
    { type: "quiesce", podUids: [] },
    ...marked.map(
      ({ pod }): Action => ({ type: "markPod", podName: pod.name, removedFirst: false }),
    ),
  ];
}
