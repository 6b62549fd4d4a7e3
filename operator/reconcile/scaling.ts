/** A Capability's scale target: how many replicas, whom to ask, what to write. */
import type { CapabilityStatus, Condition } from "../../resources/index.ts";
import { type Judgement, steadyTime, timeText } from "./conditions.ts";
import type { PoolReport, SelectedPod } from "./observed.ts";
import type { Action, ReconcileEvent } from "./outcome.ts";
import {
  firstMemory,
  nextWish,
  type ReplicaWish,
  type ScaleSpec,
  type WishMemory,
} from "./replica-wish.ts";
import type { RouteWork } from "./route.ts";
import { noScaleIn, type ScaleInMemory, type ScaleInStep, scaleInStep } from "./scale-in.ts";
import { usableReplicas } from "./usable-replicas.ts";

/** The target's subresource `scale`, as it was read last. */
export type ScaleTarget =
  | {
      readonly found: true;
      /** Replicas that it asks for. */
      readonly replicas: number;
      /** Pods that it has, with a sidecar or without. */
      readonly pods: number;
      readonly resourceVersion: string;
      /** Uids of the selected pods that are the target's own. */
      readonly podUids: ReadonlySet<string>;
    }
  | { readonly found: false; readonly why: Missing };

/** Why there is no target; `NotHere`: it is in a namespace where the operator scales nothing. */
type Missing = "NotFound" | "Forbidden" | "NotHere";

/** What scaling is shown. */
export interface ObservedScaling {
  /** Absent: it could not be read now. */
  readonly target?: ScaleTarget;
  readonly work: RouteWork;
  /** Name of the Capability that scales this route or target already. */
  readonly scaledAlreadyBy?: string;
}

/** What is remembered between two looks; undefined at first and for a new leader. */
export interface ScaleMemory {
  readonly wish: WishMemory;
  readonly scaleIn: ScaleInMemory;
  readonly lastScaleTime?: string;
}

/** What scaling comes to. */
export interface ScalingOutcome {
  readonly actions: readonly Action[];
  readonly events: readonly ReconcileEvent[];
  readonly status?: NonNullable<CapabilityStatus["scale"]>;
  /** Something is on its way, or held. */
  readonly progressing?: Judgement;
  readonly degraded?: Judgement;
  /** To be remembered if every action was done; else the one of before. */
  readonly memory: ScaleMemory | undefined;
  readonly requeueAfterMs: number;
}

/** The whole input of one decision. */
export interface ScalingInput {
  readonly scale: ScaleSpec;
  /** Queues that one worker joins at most. */
  readonly maxDemands: number;
  readonly observed: ObservedScaling;
  readonly pods: readonly SelectedPod<PoolReport>[];
  readonly memory: ScaleMemory | undefined;
  readonly previous: CapabilityStatus["scale"];
  readonly nowMs: number;
}

/** The target is not watched: whole clusters of Deployments would be. It is read this often. */
export const targetPollMs = 15_000;

/** What is not there, or may not be read, is asked for this often. */
const missingPollMs = 60_000;

/** Decides about the target. */
export function decideScaling(input: ScalingInput): ScalingOutcome {
  const { observed, memory, previous, nowMs, scale } = input;
  const { target, scaledAlreadyBy } = observed;
  if (scaledAlreadyBy !== undefined) {
    const message = `Capability ${scaledAlreadyBy} already scales this target, or scales for the same contract. Remove scale from one of them.`;
    return standStill(input, { reason: "RouteAlreadyScaled", message });
  }
  if (target === undefined) {
    const kept = previous === undefined ? {} : { status: previous };
    return { actions: [], events: [], ...kept, memory, requeueAfterMs: targetPollMs };
  }
  if (!target.found) return standStill(input, missingTarget(scale, target.why));
  const own = input.pods.filter(({ pod }) => target.podUids.has(pod.uid));
  const idleSinceMs =
    previous?.idleSince === undefined ? undefined : Date.parse(previous.idleSince);
  const usable = usableReplicas(observed.work.queues, {
    itemsPerReplica: scale.itemsPerReplica,
    maxDemands: input.maxDemands,
    podUids: new Set(input.pods.map(({ pod }) => pod.uid)),
  });
  const wish = nextWish(
    scale,
    {
      items: observed.work.items,
      usable,
      unknown: observed.work.unreported.length > 0,
      current: target.replicas,
    },
    { memory: memory?.wish ?? firstMemory(target.replicas, idleSinceMs, nowMs), nowMs },
  );
  const step = scaleInStep(
    {
      targetKind: scale.targetRef.kind,
      pods: own,
      existing: target.pods,
      current: target.replicas,
      desired: wish.desired,
    },
    memory?.scaleIn ?? noScaleIn,
    nowMs,
  );
  return outcomeOf(input, { own, wish, step, target });
}

interface Decided {
  readonly own: readonly SelectedPod<PoolReport>[];
  readonly wish: ReplicaWish;
  readonly step: ScaleInStep;
  readonly target: Extract<ScaleTarget, { found: true }>;
}

function outcomeOf(input: ScalingInput, { own, wish, step, target }: Decided): ScalingOutcome {
  const { observed, memory, previous, nowMs } = input;
  const { replicas: current, resourceVersion } = target;
  const replicas = wish.desired > current ? wish.desired : current - step.lowerBy;
  const changed = replicas !== current;
  const earlier = memory?.lastScaleTime ?? previous?.lastScaleTime;
  const lastScaleTime = changed ? timeText(nowMs) : earlier;
  const idle = observed.work.items === 0 && observed.work.unreported.length === 0;
  const actions: Action[] = [
    { type: "quiesce", podUids: step.quiesced },
    ...marks(own, step),
    ...(changed ? [{ type: "scale", replicas, resourceVersion } as const] : []),
  ];
  const idleSince = steadyTime(previous?.idleSince, wish.memory.workedAtMs);
  const progressing = progressOf(input, { own, wish, step, target });
  return {
    actions,
    events: eventsOf(input, { from: current, to: replicas, step }),
    status: {
      currentReplicas: current,
      desiredReplicas: wish.desired,
      quiescingPods: step.quiesced.length,
      ...(idle ? { idleSince } : {}),
      lastScaleTime,
    },
    progressing,
    memory: {
      wish: wish.memory,
      scaleIn: step.memory,
      lastScaleTime,
    },
    requeueAfterMs: Math.min(
      targetPollMs,
      wish.changesAfterMs,
      step.changesAfterMs,
      observed.work.changesAfterMs,
    ),
  };
}

/** Marks that are missing, and marks of an earlier time that are to go. */
function marks(own: readonly SelectedPod<PoolReport>[], { marked }: ScaleInStep): Action[] {
  const wanted = new Set(marked.map(({ pod }) => pod.uid));
  return own.flatMap(({ pod }): Action[] => {
    if (pod.deleted || pod.ended) return [];
    const should = wanted.has(pod.uid);
    return pod.removedFirst === should
      ? []
      : [{ type: "markPod", podName: pod.name, removedFirst: should }];
  });
}

const scalingLimited: Judgement = {
  status: "False",
  reason: "ScalingLimited",
  message:
    "Items wait, but more replicas would get none of them. Raise maxProviders of the Demand, unless the items wait for their ordering keys or the Demand is paused.",
};

function progressOf(
  { observed }: ScalingInput,
  { wish, step, target }: Decided,
): Judgement | undefined {
  if (wish.heldByUnknown) {
    const names = observed.work.unreported.slice(0, 3).join(", ");
    const rest = observed.work.unreported.length > 3 ? " and more" : "";
    const message = `The target is not scaled down until these pods have reported: ${names}${rest}.`;
    return { status: "True", reason: "ReportsMissing", message };
  }
  if (wish.desired === target.replicas && step.quiesced.length === 0) {
    return wish.isLimited ? scalingLimited : undefined;
  }
  const way = wish.desired > target.replicas ? "up" : "down";
  return { status: "True", reason: "Scaling", message: `The target is being scaled ${way}.` };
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
  const note = `${target}: replicas ${from} → ${to}, for ${observed.work.items} ready and leased items.`;
  return [...events, { type: "Normal", reason: to > from ? "ScaledUp" : "ScaledDown", note }];
}

function missingTarget(
  { targetRef }: ScaleSpec,
  why: Missing,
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

/** Nothing is scaled, and nobody waits to be removed. */
function standStill(
  input: Pick<ScalingInput, "pods" | "memory">,
  degraded: Omit<Judgement, "status">,
): ScalingOutcome {
  return {
    actions: letGo(input.pods, input.memory),
    events: [],
    degraded: { status: "True", ...degraded },
    memory: undefined,
    requeueAfterMs: missingPollMs,
  };
}

/**
 * Lets every candidate work again. Only marks that are remembered are taken back: others may be
 * those of a Capability that scales the same pods.
 */
export function letGo(
  pods: readonly SelectedPod<PoolReport>[],
  memory: ScaleMemory | undefined,
): Action[] {
  const remembered = new Set(memory?.scaleIn.candidates.map(({ podUid }) => podUid));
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
