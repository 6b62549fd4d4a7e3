/** Removes replicas without interrupting work. `scaling.ts` explains the states of a candidate. */
import type { PoolReport, SelectedPod } from "./observed.ts";
import { removalOrders } from "./removal-order.ts";

/** A pod that was chosen for removal. */
export interface Candidate {
  readonly podUid: string;
  readonly askedAtMs: number;
  /** When the target's replicas were lowered for this pod. Absent while it is quiescing. */
  readonly loweredAtMs?: number;
}

/** The state between two reconciles. A new leader starts without it. */
export interface ScaleInMemory {
  readonly candidates: readonly Candidate[];
  /** No new candidate is chosen before this time. */
  readonly restUntilMs: number;
}

/** The state without candidates. */
export const noScaleIn: ScaleInMemory = { candidates: [], restUntilMs: 0 };

type Pod = SelectedPod<PoolReport>;

export interface ScaleInInput {
  readonly targetKind: keyof typeof removalOrders;
  /** The target's pods that the Capability selects. */
  readonly pods: readonly Pod[];
  /** The number of the target's pods, including those that have no sidecar or are not selected. */
  readonly existing: number;
  /** The target's `spec.replicas`. */
  readonly current: number;
  /** What `spec.replicas` should become. */
  readonly desired: number;
}

/** One step of a scale-in. Its state is valid only if its actions succeed. */
export interface ScaleInStep {
  readonly memory: ScaleInMemory;
  /** The uids of the pods that must accept no more items. */
  readonly quiesced: readonly string[];
  /** Pods that are to be removed first. */
  readonly marked: readonly Pod[];
  /** By how many replicas the target is lowered now. */
  readonly lowerBy: number;
  /** Pods that were not removed in time, and take work again. */
  readonly undone: readonly Pod[];
  /** When time alone changes the result. Infinity if it never does. */
  readonly changesAfterMs: number;
}

/** A lowered pod that still exists after this time takes work again. */
export const undoAfterMs = 30_000;

export function scaleInStep(
  input: ScaleInInput,
  memory: ScaleInMemory,
  nowMs: number,
): ScaleInStep {
  const order = removalOrders[input.targetKind];
  const byUid = new Map(input.pods.map((it) => [it.pod.uid, it]));
  const podOf = ({ podUid }: Candidate): Pod[] => [byUid.get(podUid) ?? []].flat();
  const sorted = sortCandidates(memory.candidates, byUid, nowMs);
  const { leaving, overdue } = sorted;
  const lowered = sorted.lowered.slice(0, Math.max(0, livingOf(input) - input.current));
  const away = new Set([...leaving, ...lowered].map(({ podUid }) => podUid));
  const remaining = input.pods.filter(
    ({ pod }) => !pod.deleted && !pod.ended && !away.has(pod.uid),
  );
  const surplus = Math.max(0, input.current - input.desired);
  const absent = Math.min(surplus, order.absent(remaining, input));
  const restUntilMs = overdue.length > 0 ? nowMs + undoAfterMs : memory.restUntilMs;
  const before = new Map(sorted.asked.map((it) => [it.podUid, it]));
  const count = surplus - absent;
  const asked = order
    .ranked(remaining, { count, asked: new Set(before.keys()), nowMs })
    .filter(({ pod }) => before.has(pod.uid) || nowMs >= restUntilMs)
    .slice(0, count);
  const candidateOf = ({ pod }: Pod): Candidate =>
    before.get(pod.uid) ?? { podUid: pod.uid, askedAtMs: nowMs };
  const going = order.leaving(asked, (it) => hasConfirmed(it, candidateOf(it)));
  const newly = going.map((it): Candidate => ({ ...candidateOf(it), loweredAtMs: nowMs }));
  const waiting = asked.filter((it) => !going.includes(it)).map(candidateOf);
  const candidates = [...leaving, ...lowered, ...newly, ...waiting];
  const deadlines = [...lowered, ...newly].map((it) => leftMs(it, nowMs));
  if (count > asked.length && nowMs < restUntilMs) deadlines.push(restUntilMs - nowMs);
  return {
    memory: { candidates, restUntilMs },
    quiesced: candidates.map(({ podUid }) => podUid).sort(),
    marked: order.byMark ? [...lowered, ...newly].flatMap(podOf) : [],
    lowerBy: absent + going.length,
    undone: overdue.flatMap(podOf),
    changesAfterMs: Math.min(...deadlines),
  };
}

/**
 * The number of the target's pods that are not being deleted. Pods that the target counts but the
 * Capability does not select are assumed to be active. Counting one as gone too early would resume
 * a candidate that is then removed anyway.
 */
function livingOf({ pods, existing }: ScaleInInput): number {
  const living = pods.filter(({ pod }) => !pod.deleted && !pod.ended);
  return living.length + Math.max(0, existing - pods.length);
}

interface SortedCandidates {
  readonly asked: readonly Candidate[];
  readonly lowered: readonly Candidate[];
  readonly overdue: readonly Candidate[];
  readonly leaving: readonly Candidate[];
}

function sortCandidates(
  candidates: readonly Candidate[],
  byUid: ReadonlyMap<string, Pod>,
  nowMs: number,
): SortedCandidates {
  const there = candidates.filter(({ podUid }) => byUid.get(podUid)?.pod.ended === false);
  const isLeaving = ({ podUid }: Candidate): boolean => byUid.get(podUid)?.pod.deleted === true;
  const staying = there.filter((it) => !isLeaving(it));
  const lowered = staying.filter(({ loweredAtMs }) => loweredAtMs !== undefined);
  return {
    asked: staying.filter(({ loweredAtMs }) => loweredAtMs === undefined),
    lowered: lowered.filter((it) => leftMs(it, nowMs) > 0),
    overdue: lowered.filter((it) => leftMs(it, nowMs) <= 0),
    leaving: there.filter(isLeaving),
  };
}

function leftMs({ loweredAtMs }: Candidate, nowMs: number): number {
  return loweredAtMs === undefined ? Number.POSITIVE_INFINITY : loweredAtMs + undoAfterMs - nowMs;
}

/** A confirmation from before the request does not count. */
function hasConfirmed({ pod, report }: Pod, { askedAtMs }: Candidate): boolean {
  if (report === undefined) return pod.pending;
  return report.connected && report.quiesced && report.receivedAtMs > askedAtMs;
}
