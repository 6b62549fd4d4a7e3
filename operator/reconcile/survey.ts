/**
 * Classifies the sidecars of the selected pods by their reports:
 *
 * - *unreported*: it has not reported to this leader.
 * - *stale*: it has reported, but its stream has been closed for longer than a restart takes.
 * - *fresh*: all others. A fresh sidecar has *applied* the object's generation, or is *behind*.
 */
import type { SelectedPod, SidecarReport } from "./observed.ts";

/** A sidecar stays fresh for this long after its stream closes. A restart takes 1 to 6 s. */
export const staleAfterMs = 10_000;

/**
 * How long a new leader waits for sidecars before it reports them as lost. They reconnect in little
 * more than 5 s.
 */
export const settleMs = 15_000;

/** A selected pod whose sidecar has applied the object's generation. */
export interface AppliedPod<Part> {
  readonly selected: SelectedPod<Part>;
  readonly report: SidecarReport<Part>;
}

/** The selected pods by class. Pods that have terminated or are being deleted are left out. */
export interface Survey<Part> {
  readonly active: readonly SelectedPod<Part>[];
  readonly unreported: readonly SelectedPod<Part>[];
  readonly stale: readonly SelectedPod<Part>[];
  /** Stale pods, and unreported ones that predate this leader and had time to reconnect. */
  readonly lost: readonly SelectedPod<Part>[];
  readonly fresh: readonly SelectedPod<Part>[];
  readonly applied: readonly AppliedPod<Part>[];
  /**
   * Fresh pods that have not applied the generation, and unreported ones that may still reconnect.
   */
  readonly behind: readonly SelectedPod<Part>[];
  /** Some pods that predate this leader may still reconnect to it. */
  readonly settling: boolean;
  /** How much longer this leader counts as new. It is 0 after `settleMs`. */
  readonly settlesAfterMs: number;
  /** When time alone changes this survey. Infinity if it never does. */
  readonly changesAfterMs: number;
}

export interface SurveyContext {
  readonly generation: number;
  readonly leaderSinceMs: number;
  readonly nowMs: number;
}

/** Classifies the selected pods in linear time. */
export function survey<Part>(
  pods: readonly SelectedPod<Part>[],
  { generation, leaderSinceMs, nowMs }: SurveyContext,
): Survey<Part> {
  const active = pods.filter(({ pod }) => !pod.deleted && !pod.terminated);
  const unreported = active.filter(({ report }) => report === undefined);
  const fresh = active.filter(({ report }) => report !== undefined && isFresh(report, nowMs));
  const stale = active.filter(({ report }) => report !== undefined && !isFresh(report, nowMs));
  const applied = fresh.flatMap((selected): AppliedPod<Part>[] => {
    const { report } = selected;
    const known = report?.acknowledged;
    if (report === undefined || known === undefined) return [];
    const isApplied = known.generation >= generation && known.refusal === undefined;
    return isApplied ? [{ selected, report }] : [];
  });
  const appliedPods = new Set(applied.map(({ selected }) => selected));
  const settleEndMs = leaderSinceMs + settleMs;
  const older = unreported.filter(({ pod }) => pod.createdAtMs < leaderSinceMs && !pod.pending);
  const settling = older.length > 0 && nowMs < settleEndMs;
  const deadlines = fresh.flatMap(({ report }) =>
    report === undefined || report.connected ? [] : [report.receivedAtMs + staleAfterMs],
  );
  if (settling) deadlines.push(settleEndMs);
  return {
    active,
    unreported,
    stale,
    lost: settling ? stale : [...stale, ...older],
    fresh,
    applied,
    behind: [...fresh.filter((it) => !appliedPods.has(it)), ...(settling ? older : [])],
    settling,
    settlesAfterMs: Math.max(0, settleEndMs - nowMs),
    changesAfterMs: Math.min(...deadlines.map((deadlineMs) => deadlineMs - nowMs)),
  };
}

export function isFresh(
  { connected, receivedAtMs }: SidecarReport<unknown>,
  nowMs: number,
): boolean {
  return connected || nowMs < receivedAtMs + staleAfterMs;
}
