/** Reconciles a Demand: the pods that host its queues, their jobs, and their workers. */
import type { Demand, DemandStatus, Selector } from "../../../resources/index.ts";
import { acceptance } from "../accepted.ts";
import { degradedBy, notReadyBy } from "../application-conditions.ts";
import { type ConditionValue, stableTime } from "../conditions.ts";
import { databaseQueueOf } from "./database-demand.ts";
import { dedicatedPodsMissing, type ObservedDedicatedPods } from "./dedicated-pods.ts";
import { withJobLosses } from "../losses.ts";
import type {
  JobCounts,
  Observed,
  ObservedTerm,
  Placement,
  QueueIncarnation,
  QueueReport,
  SelectedPod,
  Supply,
} from "../observed.ts";
import { backlogTooLarge, backupOnSameNode, nodeLost, peerPortBlocked } from "./queue-risks.ts";
import { type ReplicatedQueue, replicatedQueueOf } from "./replicated-demand.ts";
import { createReconciler } from "../served.ts";
import {
  asExpected,
  authorityReplaced,
  notApplied,
  rollingOut,
  sidecarsMissing,
} from "../sidecar-conditions.ts";
import type { Survey } from "../survey.ts";

type Counts = Omit<DemandStatus, "conditions" | "observedGeneration" | "term">;

export interface ObservedDemand extends Observed<QueueReport> {
  /** Absent if its route has no Capability. */
  readonly supply?: Supply;
  /** Queues of recently removed pods, and of pods that have never reported. @default none */
  readonly removed?: readonly QueueIncarnation[];
  /** Present with durability Replicated. */
  readonly replication?: ObservedTerm | undefined;
  /** Present with durability Replicated. */
  readonly placement?: Placement | undefined;
  /** True with durability Postgres. */
  readonly isInDatabase?: boolean | undefined;
  /** Present with `queue.dedicated`. */
  readonly dedicated?: ObservedDedicatedPods | undefined;
}

export const reconcileDemand = createReconciler<
  "Demand",
  Demand,
  QueueReport,
  Counts,
  DemandStatus,
  ObservedDemand
>({
  accept: acceptance,
  countsOf,
  computeConditions: (surveyed, { counts, refusal, read, observed, nowMs }) => {
    const { paused = false, selector = {} } = read.ok ? read.resource.spec : {};
    const { supply = noSupply } = observed;
    const replicated = replicatedOf(observed, surveyed, nowMs);
    const input = { counts, refusal, paused, selector, supply, replicated, nowMs };
    const conditions = {
      ...computeConditions(surveyed, input),
      Redundant: replicated && redundantOf(replicated, observed),
    };
    const lost = lostNodeOf(observed);
    if (lost !== undefined) return { ...conditions, Ready: refusal ?? lost, Redundant: lost };
    const blocked = peerPortBlocked(queuePods(surveyed, replicated));
    if (blocked !== undefined) {
      // The advice of these reasons would not help.
      const { Ready, Redundant } = conditions;
      const isUnserved = Ready !== "unchanged" && Ready.reason === "NoWorkers";
      const isAlone =
        Redundant?.reason === "PrimaryAlone" && (observed.replication?.eligiblePods ?? 0) > 1;
      return {
        ...conditions,
        Ready: isUnserved ? blocked : Ready,
        Redundant: isAlone ? blocked : Redundant,
        Degraded: { ...blocked, status: "True" },
      };
    }
    const replaced = oldCaOf(surveyed, observed);
    const missing = replaced ?? (observed.dedicated && dedicatedPodsMissing(observed.dedicated));
    if (missing === undefined) return conditions;
    // The usual advice, to start more producers, would not help.
    const cause = { ...missing, status: "False" } as const;
    const isOut = replicated?.outage !== undefined || (replaced && surveyed.applied.length === 0);
    const hasQueue = refusal !== undefined || isOut !== true;
    return {
      ...conditions,
      Ready: hasQueue ? conditions.Ready : cause,
      Redundant: conditions.Redundant?.status === "False" ? cause : conditions.Redundant,
      Degraded: { ...missing, status: "True" },
    };
  },
  statusOf: (counts, frame) => ({ ...counts, ...frame }),
  withLosses: (outcome, { pods, removed = [], replication }, before) => {
    if (replication) return withJobLosses(outcome, [], { ...before, loss: replication.loss });
    const queues = [...removed, ...pods.flatMap(({ starts = [] }) => starts)];
    const connectedPodUids = new Set(
      pods.flatMap(({ pod, report }) => (report?.connected ? [pod.uid] : [])),
    );
    return withJobLosses(outcome, queues, { ...before, connectedPodUids });
  },
});

function lostNodeOf({ replication, placement, dedicated }: ObservedDemand) {
  const hasDisks = dedicated?.workload.kind === "StatefulSet";
  return replication && placement && nodeLost(placement, replication, hasDisks);
}

function redundantOf({ redundant }: ReplicatedQueue, { placement, dedicated }: ObservedDemand) {
  if (redundant?.status !== "True" || placement === undefined) return redundant;
  // Dedicated pods stop one at a time, whatever their grace period is.
  const tooLarge = dedicated === undefined ? backlogTooLarge(placement) : undefined;
  // It comes first, because only this reason has an alert.
  return tooLarge ?? backupOnSameNode(placement) ?? redundant;
}

/** Names the pods that trust only a replaced CA, and what ends with them. */
function oldCaOf({ unreported, settling }: Survey<QueueReport>, { dedicated }: ObservedDemand) {
  if (settling) return undefined;
  if (dedicated?.hasOldCa === false) return authorityReplaced(unreported);
  const fate =
    dedicated?.workload.kind === "StatefulSet"
      ? "The jobs stay on the disks of the dedicated pods."
      : "New pods cannot take their jobs over, so unfinished ones are lost, unless they are on a volume that outlives its pod. Let the old workers finish them first.";
  return authorityReplaced(unreported, fate);
}

function replicatedOf(observed: ObservedDemand, { fresh }: Survey<QueueReport>, nowMs: number) {
  const { replication, pods, isInDatabase = false } = observed;
  if (isInDatabase) return databaseQueueOf(fresh);
  return replication && replicatedQueueOf(replication, pods, nowMs);
}

/** The pods whose reports describe a queue. */
function queuePods(
  { fresh }: Survey<QueueReport>,
  replicated: ReplicatedQueue | undefined,
): readonly SelectedPod<QueueReport>[] {
  if (replicated === undefined) return fresh;
  return replicated.primary === undefined ? [] : [replicated.primary];
}

/**
 * Sums the reports of fresh sidecars. The numbers of a stale one are no longer known, and an
 * unknown count is omitted rather than shown as zero.
 */
function countsOf(
  surveyed: Survey<QueueReport>,
  {
    previous,
    observed,
    nowMs,
  }: {
    readonly previous: DemandStatus | undefined;
    readonly observed: ObservedDemand;
    readonly nowMs: number;
  },
): Counts {
  const { active, applied } = surveyed;
  const replicated = replicatedOf(observed, surveyed, nowMs);
  const queues = queuePods(surveyed, replicated).flatMap(({ report }) =>
    report?.part === undefined ? [] : [{ receivedAtMs: report.receivedAtMs, part: report.part }],
  );
  const hasPrimary = observed.isInDatabase ? queues.length > 0 : replicated?.outage === undefined;
  const parts = queues.map(({ part }) => part);
  // Rows wait in a database also while no pod runs.
  const unknown = parts.length === 0 && (active.length > 0 || observed.isInDatabase === true);
  const oldest = Math.min(
    ...queues.flatMap(({ receivedAtMs, part: { oldestReadyMs } }) =>
      oldestReadyMs === undefined ? [] : [Math.min(receivedAtMs, nowMs) - oldestReadyMs],
    ),
  );
  return {
    selectedPods: active.filter(({ isStandby }) => isStandby !== true).length,
    queues: replicated === undefined ? applied.length : Number(hasPrimary),
    ...(unknown ? {} : knownCounts(parts)),
    ...(Number.isFinite(oldest)
      ? { oldestReadySince: stableTime(previous?.oldestReadySince, oldest) }
      : {}),
  };
}

function knownCounts(parts: readonly QueueReport[]) {
  return {
    jobs: jobSums(parts),
    connectedWorkers: new Set(parts.flatMap(({ workers }) => workers)).size,
    workerDeficit: sum(parts.map(({ deficit }) => deficit)),
  };
}

function jobSums(parts: readonly QueueReport[]): JobCounts {
  const of = (state: keyof JobCounts): number => sum(parts.map(({ jobs }) => jobs[state]));
  return {
    ready: of("ready"),
    delayed: of("delayed"),
    running: of("running"),
    done: of("done"),
    dead: of("dead"),
    cancelled: of("cancelled"),
    expired: of("expired"),
  };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

const noSupply: Supply = { stalled: [] };

interface ConditionInput {
  readonly counts: Counts;
  readonly refusal: ConditionValue | undefined;
  readonly paused: boolean;
  readonly selector: Selector;
  readonly supply: Supply;
  readonly replicated: ReplicatedQueue | undefined;
  readonly nowMs: number;
}

function computeConditions(surveyed: Survey<QueueReport>, input: ConditionInput) {
  const { counts, refusal, paused, supply, replicated, nowMs } = input;
  const unapplied = notApplied(surveyed, input.selector);
  const queues = queuePods(surveyed, replicated).flatMap(({ report }) => report?.part ?? []);
  const connected = new Set(queues.flatMap(({ workers }) => workers));
  const stalled = supply.stalled.filter(({ pod }) => connected.has(pod.uid));
  const idle = new Set(stalled.map(({ pod }) => pod.uid));
  const unserved = idle.size < connected.size ? undefined : notReadyBy(stalled);
  const isServed = counts.selectedPods === 0 ? servingAtStandbys : serving;
  const served = connected.size > 0 ? isServed : withoutWorkers(counts, supply);
  const belowDesired =
    (counts.workerDeficit ?? 0) > 0 && unapplied === undefined && served !== scaledToZero;
  const rolling = rollingOut(surveyed);
  // A new primary reports within a moment. Until then its workers are unknown, not missing.
  const isChanging = replicated !== undefined && replicated.primary === undefined;
  const working = isChanging ? ("unchanged" as const) : (unserved ?? served);
  const called = queues.some((it) => it.isPausedByCall) ? pausedByCall : undefined;
  return {
    Ready:
      refusal ?? unapplied ?? replicated?.outage ?? (paused ? queuePaused : (called ?? working)),
    Progressing: rolling,
    Degraded:
      sidecarsMissing(surveyed) ??
      replicated?.degraded ??
      degradedBy(stalled, nowMs) ??
      (belowDesired ? tooFewWorkers : asExpected),
  };
}

function withoutWorkers({ jobs }: Counts, { scaledBy }: Supply): ConditionValue {
  if (scaledBy === undefined) return noWorkers;
  const isIdle = jobs?.ready === 0 && jobs.running === 0;
  if (scaledBy.atZero && isIdle) return scaledToZero;
  const message = `No worker is connected yet. Capability ${scaledBy.name} starts them. If it stays like this, look at its conditions.`;
  return { ...noWorkers, message };
}

const scaledToZero: ConditionValue = {
  status: "True",
  reason: "ScaledToZero",
  message: "There is no work, so no workers run. New jobs start them.",
};

const noWorkers: ConditionValue = {
  status: "False",
  reason: "NoWorkers",
  message:
    "No worker is connected. Start pods that do this work: a Capability with the same contract must select them.",
};

const serving: ConditionValue = {
  status: "True",
  reason: "Serving",
  message: "Selected sidecars use this generation of the spec, and workers are connected.",
};

const servingAtStandbys: ConditionValue = {
  status: "True",
  reason: "NoProducers",
  message:
    "The selector matches no running pod, so nothing is added. Workers keep the queue. If a producer should be running, compare spec.selector with its labels.",
};

const queuePaused: ConditionValue = {
  status: "False",
  reason: "Paused",
  message: "spec.paused is true, so jobs wait. Set it to false to continue.",
};

const pausedByCall: ConditionValue = {
  ...queuePaused,
  message: "A call has paused the queue, so jobs wait. Run spillway resume to continue.",
};

const tooFewWorkers: ConditionValue = {
  status: "True",
  reason: "BelowDesired",
  message: "At least one queue has fewer workers than desiredProviders.",
};
