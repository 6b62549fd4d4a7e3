/** Reconciles a Demand: the pods that host its queues, their items, and their providers. */
import type { Demand, DemandStatus, Selector } from "../../resources/index.ts";
import { acceptance } from "./accepted.ts";
import { degradedBy, notReadyBy } from "./application-conditions.ts";
import { type ConditionValue, stableTime } from "./conditions.ts";
import { withItemLosses } from "./losses.ts";
import type { ItemCounts, Observed, QueueIncarnation, QueueReport, Supply } from "./observed.ts";
import { createReconciler } from "./served.ts";
import {
  asExpected,
  formatPodNames,
  notApplied,
  rollingOut,
  sidecarsMissing,
} from "./sidecar-conditions.ts";
import type { Survey } from "./survey.ts";

type Counts = Omit<DemandStatus, "conditions" | "observedGeneration">;

export interface ObservedDemand extends Observed<QueueReport> {
  /** Absent if its route has no Capability. */
  readonly supply?: Supply;
  /** Queues of recently removed pods. @default none */
  readonly removed?: readonly QueueIncarnation[];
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
  computeConditions: (
    surveyed,
    { counts, refusal, read, observed: { supply = noSupply }, nowMs },
  ) => {
    const { paused = false, selector = {}, queue } = read.ok ? read.resource.spec : {};
    return {
      ...computeConditions(surveyed, { counts, refusal, paused, selector, supply, nowMs }),
      ...(queue?.durability === "Copy" && { Redundant: redundancy(surveyed) }),
    };
  },
  statusOf: (counts, frame) => ({ ...counts, ...frame }),
  withLosses: (outcome, { pods, removed = [] }, before) =>
    withItemLosses(outcome, [...removed, ...pods.flatMap(({ starts = [] }) => starts)], before),
});

/**
 * Sums the reports of fresh sidecars. The numbers of a stale one are no longer known, and an
 * unknown count is omitted rather than shown as zero.
 */
function countsOf(
  { active, fresh, applied }: Survey<QueueReport>,
  { previous, nowMs }: { readonly previous: DemandStatus | undefined; readonly nowMs: number },
): Counts {
  const queues = fresh.flatMap(({ report }) =>
    report?.part === undefined ? [] : [{ receivedAtMs: report.receivedAtMs, part: report.part }],
  );
  const parts = queues.map(({ part }) => part);
  const unknown = parts.length === 0 && active.length > 0;
  const oldest = Math.min(
    ...queues.flatMap(({ receivedAtMs, part: { oldestReadyMs } }) =>
      oldestReadyMs === undefined ? [] : [Math.min(receivedAtMs, nowMs) - oldestReadyMs],
    ),
  );
  return {
    selectedPods: active.length,
    queues: applied.length,
    ...(unknown ? {} : knownCounts(parts)),
    ...(Number.isFinite(oldest)
      ? { oldestReadySince: stableTime(previous?.oldestReadySince, oldest) }
      : {}),
  };
}

function knownCounts(parts: readonly QueueReport[]) {
  return {
    items: itemSums(parts),
    connectedProviders: new Set(parts.flatMap(({ providers }) => providers)).size,
    providerDeficit: sum(parts.map(({ deficit }) => deficit)),
  };
}

function itemSums(parts: readonly QueueReport[]): ItemCounts {
  const of = (state: keyof ItemCounts): number => sum(parts.map(({ items }) => items[state]));
  return {
    ready: of("ready"),
    delayed: of("delayed"),
    leased: of("leased"),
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
  readonly nowMs: number;
}

function computeConditions(surveyed: Survey<QueueReport>, input: ConditionInput) {
  const { counts, refusal, paused, supply, nowMs } = input;
  const unapplied = notApplied(surveyed, input.selector);
  const connected = new Set(surveyed.fresh.flatMap(({ report }) => report?.part?.providers ?? []));
  const stalled = supply.stalled.filter(({ pod }) => connected.has(pod.uid));
  const idle = new Set(stalled.map(({ pod }) => pod.uid));
  const unserved = idle.size < connected.size ? undefined : notReadyBy(stalled);
  const served = connected.size > 0 ? serving : withoutProviders(counts, supply);
  const belowDesired =
    (counts.providerDeficit ?? 0) > 0 && unapplied === undefined && served !== scaledToZero;
  const rolling = rollingOut(surveyed);
  return {
    Ready: refusal ?? unapplied ?? (paused ? queuePaused : (unserved ?? served)),
    Progressing: rolling,
    Degraded:
      sidecarsMissing(surveyed) ??
      degradedBy(stalled, nowMs) ??
      (belowDesired ? tooFewProviders : asExpected),
  };
}

/** The condition `Redundant`: whether each queue has a replica on another pod. */
function redundancy({ active, fresh }: Survey<QueueReport>): ConditionValue {
  const without = fresh.filter(({ report }) => report?.part?.hasBackup !== true);
  if (without.length === 0 && fresh.length === active.length) return replicated;
  const why =
    active.length < 2
      ? "No other pod of the Demand runs. Start a second one."
      : `No other pod has a copy of the queue of ${formatPodNames(without)}.`;
  return { status: "False", reason: "CopiesMissing", message: why };
}

const replicated: ConditionValue = {
  status: "True",
  reason: "AsExpected",
  message: "Another pod has a copy of each queue.",
};

function withoutProviders({ items }: Counts, { scaledBy }: Supply): ConditionValue {
  if (scaledBy === undefined) return noProviders;
  const isIdle = items?.ready === 0 && items.leased === 0;
  if (scaledBy.atZero && isIdle) return scaledToZero;
  const message = `No provider is connected yet. Capability ${scaledBy.name} starts them. If it stays like this, look at its conditions.`;
  return { ...noProviders, message };
}

const scaledToZero: ConditionValue = {
  status: "True",
  reason: "ScaledToZero",
  message: "There is no work, so no providers run. New items start them.",
};

const noProviders: ConditionValue = {
  status: "False",
  reason: "NoProviders",
  message:
    "No provider is connected. Start pods that do this work: a Capability with the same contract must select them.",
};

const serving: ConditionValue = {
  status: "True",
  reason: "Serving",
  message: "Selected sidecars use this generation of the spec, and providers are connected.",
};

const queuePaused: ConditionValue = {
  status: "False",
  reason: "Paused",
  message: "spec.paused is true, so items wait. Set it to false to continue.",
};

const tooFewProviders: ConditionValue = {
  status: "True",
  reason: "BelowDesired",
  message: "At least one queue has fewer providers than desiredProviders.",
};
