/**
 * Adds up the activity of a Demand's queues. No I/O.
 *
 * All pods align their time steps to the wall clock. Each step is the sum over the pods with data
 * for it: partial if some have none, and unknown if all have none. A pod's history is lost with it.
 */
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import type { ReportedActivity, ReportedStep } from "../inspect/index.ts";
import type { DemandRow, FailureGroup, HistoryPoint } from "./api.ts";

const historySteps = 120;
const trendSteps = 30;
const trendStepMs = 30_000;

/** A rate over a shorter time is noise. */
const minRateMs = 1_000;

/** The sum over no values is unknown. */
export function sumOf<T>(list: readonly T[], valueOf: (entry: T) => number): number | null {
  return list.length === 0 ? null : list.reduce((sum, entry) => sum + valueOf(entry), 0);
}

/** Groups steps by their start, from the oldest to the newest. A gap is an empty group. */
function lineUp<T extends { readonly startAtMs: number }>(
  steps: readonly T[],
  stepMs: number,
  maxSteps: number,
): [number, T[]][] {
  const byStart = Map.groupBy(steps, ({ startAtMs }) => startAtMs);
  if (byStart.size === 0) return [];
  const newestAtMs = Math.max(...byStart.keys());
  const length = Math.min(maxSteps, (newestAtMs - Math.min(...byStart.keys())) / stepMs + 1);
  return Array.from({ length }, (_, index) => {
    const startAtMs = newestAtMs - (length - 1 - index) * stepMs;
    return [startAtMs, byStart.get(startAtMs) ?? []];
  });
}

export function mergeRecent(
  queues: readonly Pick<DemandReport, "recent">[],
): Pick<DemandRow, "donePerSecond" | "failedPerSecond" | "trend"> {
  const known = queues.flatMap(({ recent }) => recent ?? []);
  const steps = known.flatMap(({ trend, lastStepAtMs }) =>
    trend.map((count, index) => ({
      count,
      startAtMs: lastStepAtMs - (trend.length - 1 - index) * trendStepMs,
    })),
  );
  return {
    donePerSecond: sumOf(known, (it) => it.donePerSecond),
    failedPerSecond: sumOf(known, (it) => it.failedPerSecond),
    trend: lineUp(steps, trendStepMs, trendSteps).map(([, all]) => sumOf(all, (it) => it.count)),
  };
}

/**
 * @param pods The activity of one Demand at each pod that has responded.
 * @param silentCount The number of its other pods.
 */
export function mergeHistory(pods: readonly ReportedActivity[], silentCount = 0): HistoryPoint[] {
  const [first] = pods;
  if (first === undefined) return [];
  const { stepMs, bucketsMs } = first;
  const all = pods.flatMap(({ queues }) => queues.flatMap(({ steps }) => steps));
  return lineUp(all, stepMs, historySteps).map(([startAtMs, steps]) => {
    // Adding the pods' own rates would make a spike of a pod that started at the end of a step.
    const durationMs = Math.max(...steps.map((step) => step.durationMs));
    const perSecond = (countOf: (step: ReportedStep) => number): number | null =>
      durationMs < minRateMs ? null : sumOf(steps, (it) => (1_000 * countOf(it)) / durationMs);
    const waited = steps.map((step) => step.waited);
    const ran = steps.map((step) => step.ran);
    return {
      startAtMs,
      isPartial: steps.length < pods.length + silentCount,
      waiting: sumOf(steps, (step) => step.waiting),
      running: sumOf(steps, (step) => step.running),
      delayed: sumOf(steps, (step) => step.delayed),
      addedPerSecond: perSecond((step) => step.added),
      donePerSecond: perSecond((step) => step.done),
      failedPerSecond: perSecond((step) => step.failed),
      waitP50Ms: quantileMs(waited, bucketsMs, 0.5),
      waitP99Ms: quantileMs(waited, bucketsMs, 0.99),
      runP50Ms: quantileMs(ran, bucketsMs, 0.5),
      runP99Ms: quantileMs(ran, bucketsMs, 0.99),
    };
  });
}

/**
 * A quantile of the sum of histograms. As in Prometheus, it interpolates within a bucket, and gives
 * the highest bound for what is above all bounds.
 */
function quantileMs(
  histograms: readonly (readonly number[])[],
  bucketsMs: readonly number[],
  share: number,
): number | null {
  let rank = share * (sumOf(histograms.flat(), (count) => count) ?? 0);
  if (rank === 0) return null;
  let lowerMs = 0;
  for (const [bucket, upperMs] of bucketsMs.entries()) {
    const count = sumOf(histograms, (counts) => counts[bucket] ?? 0) ?? 0;
    if (rank <= count) return lowerMs + ((upperMs - lowerMs) * rank) / count;
    rank -= count;
    lowerMs = upperMs;
  }
  return lowerMs;
}

/**
 * Errors without a code get a row for each message. If those rows do not cover all their jobs, a
 * row for the whole code is added.
 * @param messages by the codes of their groups.
 */
export function mergeFailures(
  pods: readonly ReportedActivity[],
  kind: "failures" | "retries" = "failures",
  messages: ReadonlyMap<string, string> = new Map(),
): FailureGroup[] {
  const all = pods.flatMap(({ queues }) => queues.flatMap((queue) => queue[kind]));
  return sumByCode(all)
    .flatMap((whole) => {
      const ofCode = all.filter(({ code }) => code === whole.code);
      const parts = sumByCode(ofCode.flatMap(({ byMessage = [] }) => byMessage)).map((part) => {
        const message = messages.get(part.code);
        if (message === undefined) return part;
        return { ...part, title: `${whole.code}: ${message || "(no message)"}` };
      });
      if (parts.length === 0) return [whole];
      const isCovered = sumOf(parts, ({ count }) => count) === whole.count;
      return isCovered ? parts : [{ ...whole, title: `${whole.code} (all messages)` }, ...parts];
    })
    .sort((left, right) => right.count - left.count || (left.code < right.code ? -1 : 1));
}

function sumByCode(all: readonly FailureGroup[]): FailureGroup[] {
  return [...Map.groupBy(all, ({ code }) => code)].map(([code, groups]) => ({
    code,
    count: sumOf(groups, ({ count }) => count) ?? 0,
    lastAtMs: Math.max(...groups.map(({ lastAtMs }) => lastAtMs)),
  }));
}
