/** Reconciles a Demand: the pods that have its queue, its jobs, and its workers. */
import type { Demand, DemandStatus, Selector } from "../../../resources/index.ts";
import { acceptance } from "../accepted.ts";
import { degradedBy, notReadyBy } from "../application-conditions.ts";
import { type ConditionValue, stableTime } from "../conditions.ts";
import { databaseQueueOf, withWaitingRows } from "./database-demand.ts";
import { withJobLosses } from "../losses.ts";
import type { Observed, ObservedTerm, Placement, QueueReport, Supply } from "../observed.ts";
import { backlogTooLarge, backupOnSameNode, nodeLost, peerPortBlocked } from "./queue-risks.ts";
import { type QueueState, replicatedQueueOf } from "./replicated-demand.ts";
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
  /** Absent if the queue is in a database, which grants its own terms. */
  readonly replication?: ObservedTerm | undefined;
  /** Absent if the queue is in a database. */
  readonly placement?: Placement | undefined;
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
    const { supply = noSupply, replication, placement } = observed;
    const queue = queueStateOf(observed, surveyed, nowMs);
    const input = { counts, refusal, paused, selector, supply, queue, nowMs };
    const conditions = {
      ...computeConditions(surveyed, input),
      Redundant: redundantOf(queue, placement),
    };
    const { Ready, Redundant } = conditions;
    if (replication === undefined && Ready !== "unchanged" && Ready.reason === "NoPods") {
      return { ...conditions, Ready: withWaitingRows(Ready) };
    }
    const lost = replication && placement && nodeLost(placement, replication);
    if (lost !== undefined) return { ...conditions, Ready: refusal ?? lost, Redundant: lost };
    const blocked = queue.primary && peerPortBlocked(queue.primary);
    if (blocked !== undefined) {
      // The advice of these reasons would not help.
      const isUnserved = Ready !== "unchanged" && Ready.reason === "NoWorkers";
      const isAlone = Redundant?.reason === "PrimaryAlone" && (replication?.eligiblePods ?? 0) > 1;
      return {
        ...conditions,
        Ready: isUnserved ? blocked : Ready,
        Redundant: isAlone ? blocked : Redundant,
        Degraded: { ...blocked, status: "True" },
      };
    }
    const replaced = oldCaOf(surveyed, observed);
    if (replaced === undefined) return conditions;
    // The usual advice, to start more producers, would not help.
    const cause = { ...replaced, status: "False" } as const;
    const isOut = queue.outage !== undefined || surveyed.applied.length === 0;
    return {
      ...conditions,
      Ready: refusal === undefined && isOut ? cause : Ready,
      Redundant: Redundant?.status === "False" ? cause : Redundant,
      Degraded: { ...replaced, status: "True" },
    };
  },
  statusOf: (counts, frame) => ({ ...counts, ...frame }),
  withLosses: withJobLosses,
});

function redundantOf({ redundant }: QueueState, placement: Placement | undefined) {
  if (redundant?.status !== "True" || placement === undefined) return redundant;
  // The backlog comes first, because only this reason has an alert.
  return backlogTooLarge(placement) ?? backupOnSameNode(placement) ?? redundant;
}

/** Names the pods that trust only a replaced CA, and what ends with them. */
function oldCaOf({ unreported, settling }: Survey<QueueReport>, { replication }: ObservedDemand) {
  if (settling) return undefined;
  const atStake =
    "New pods cannot take their jobs over, so unfinished ones are lost. Let the old workers finish them first.";
  return authorityReplaced(unreported, replication && atStake);
}

function queueStateOf(observed: ObservedDemand, { fresh }: Survey<QueueReport>, nowMs: number) {
  const { replication, pods } = observed;
  if (replication === undefined) return databaseQueueOf(fresh);
  return replicatedQueueOf(replication, pods, nowMs);
}

/**
 * Takes the counts from the primary's report. Without a fresh one they are not known, and an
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
  const { active } = surveyed;
  const selectedPods = active.filter(({ isStandby }) => isStandby !== true).length;
  const report = queueStateOf(observed, surveyed, nowMs).primary?.report;
  if (report?.part === undefined) {
    // A queue in memory has ended with its last pod, but rows wait in a database.
    const isEmpty = active.length === 0 && observed.replication !== undefined;
    return { selectedPods, ...(isEmpty && emptyCounts) };
  }
  const { jobs, workers, deficit, oldestReadyMs } = report.part;
  const { ready, delayed, running, done, dead, cancelled, expired } = jobs;
  const reportedAtMs = Math.min(report.receivedAtMs, nowMs);
  return {
    selectedPods,
    jobs: { ready, delayed, running, done, dead, cancelled, expired },
    connectedWorkers: new Set(workers).size,
    workerDeficit: deficit,
    ...(oldestReadyMs !== undefined && {
      oldestReadySince: stableTime(previous?.oldestReadySince, reportedAtMs - oldestReadyMs),
    }),
  };
}

const emptyCounts = {
  jobs: { ready: 0, delayed: 0, running: 0, done: 0, dead: 0, cancelled: 0, expired: 0 },
  connectedWorkers: 0,
  workerDeficit: 0,
};

const noSupply: Supply = { stalled: [] };

interface ConditionInput {
  readonly counts: Counts;
  readonly refusal: ConditionValue | undefined;
  readonly paused: boolean;
  readonly selector: Selector;
  readonly supply: Supply;
  readonly queue: QueueState;
  readonly nowMs: number;
}

function computeConditions(surveyed: Survey<QueueReport>, input: ConditionInput) {
  const { counts, refusal, paused, supply, queue, nowMs } = input;
  const unapplied = notApplied(surveyed, input.selector);
  const report = queue.primary?.report?.part;
  const connected = new Set(report?.workers);
  const stalled = supply.stalled.filter(({ pod }) => connected.has(pod.uid));
  const idle = new Set(stalled.map(({ pod }) => pod.uid));
  const unserved = idle.size < connected.size ? undefined : notReadyBy(stalled);
  const isServed = counts.selectedPods === 0 ? servingAtStandbys : serving;
  const served = connected.size > 0 ? isServed : withoutWorkers(counts, supply);
  const belowDesired =
    (counts.workerDeficit ?? 0) > 0 && unapplied === undefined && served !== scaledToZero;
  const rolling = rollingOut(surveyed);
  // A new primary reports within a moment. Until then its workers are unknown, not missing.
  const working = queue.primary === undefined ? ("unchanged" as const) : (unserved ?? served);
  const called = report?.isPausedByCall ? pausedByCall : undefined;
  return {
    Ready: refusal ?? unapplied ?? queue.outage ?? (paused ? queuePaused : (called ?? working)),
    Progressing: rolling,
    Degraded:
      sidecarsMissing(surveyed) ??
      queue.degraded ??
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
    "The selector matches no running pod, so nothing is added. Standbys keep the queue. If a producer should be running, compare spec.selector with its labels.",
};

/** Helm waits for `Ready`, and a hotfix is often released while its queue is paused. */
const queuePaused: ConditionValue = {
  status: "True",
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
  message: "The queue has fewer workers than desiredProviders.",
};
