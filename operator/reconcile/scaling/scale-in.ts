/** Removes replicas without interrupting work. `scaling.ts` explains the states of a candidate. */
import type { PoolReport, SelectedPod } from "../observed.ts";
import { removalOrders } from "./removal-order.ts";

/** A pod that was chosen for removal. */
export interface Candidate {
  readonly podUid: string;
  readonly requestedAtMs: number;
  /** When the target's replicas were lowered for this pod. Absent while it is quiescing. */
  readonly loweredAtMs?: number;
}

/** The state between two reconciles. A new leader starts without it. */
export interface ScaleInState {
  readonly candidates: readonly Candidate[];
  /** No new candidate is chosen before this time. */
  readonly cooldownUntilMs: number;
}

/** The state without candidates. */
export const noScaleIn: ScaleInState = { candidates: [], cooldownUntilMs: 0 };

type Pod = SelectedPod<PoolReport>;

export interface ScaleInInput {
  readonly targetKind: keyof typeof removalOrders;
  /** The target's pods that the Capability selects. */
  readonly pods: readonly Pod[];
  /** See `rolesOf`. @default no pod is the member of a term */
  readonly roles?: ReadonlyMap<string, number>;
  /** The number of the target's pods, including those that have no sidecar or are not selected. */
  readonly existing: number;
  /** The target's `spec.replicas`. */
  readonly current: number;
  /** The desired value of `spec.replicas`. */
  readonly desired: number;
}

/** One step of a scale-in. Its state is valid only if its actions succeed. */
export interface ScaleInStep {
  readonly state: ScaleInState;
  /** The uids of the pods that must accept no more jobs. */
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

export function scaleInStep(input: ScaleInInput, state: ScaleInState, nowMs: number): ScaleInStep {
  const order = removalOrders[input.targetKind];
  const byUid = new Map(input.pods.map((it) => [it.pod.uid, it]));
  const podOf = ({ podUid }: Candidate): Pod[] => [byUid.get(podUid) ?? []].flat();
  const groups = groupCandidates(state.candidates, byUid, nowMs);
  const { terminating, overdue } = groups;
  const lowered = groups.lowered.slice(0, Math.max(0, activePodCount(input) - input.current));
  const departing = new Set([...terminating, ...lowered].map(({ podUid }) => podUid));
  const remaining = input.pods.filter(
    ({ pod }) => !pod.deleted && !pod.terminated && !departing.has(pod.uid),
  );
  const surplus = Math.max(0, input.current - input.desired);
  const absent = Math.min(surplus, order.absent(remaining, input));
  const cooldownUntilMs = overdue.length > 0 ? nowMs + undoAfterMs : state.cooldownUntilMs;
  const before = new Map(groups.quiescing.map((it) => [it.podUid, it]));
  const count = surplus - absent;
  const { roles = new Map<string, number>() } = input;
  const ranked = order.ranked(remaining, {
    count,
    quiescing: new Set(before.keys()),
    roles,
    nowMs,
  });
  const quiescing = withOneMember(ranked, input, remaining)
    .filter(({ pod }) => before.has(pod.uid) || nowMs >= cooldownUntilMs)
    .slice(0, count);
  const candidateOf = ({ pod }: Pod): Candidate =>
    before.get(pod.uid) ?? { podUid: pod.uid, requestedAtMs: nowMs };
  const removable = order.removable(quiescing, (it) => hasConfirmed(it, candidateOf(it)));
  const newlyLowered = removable.map(
    (it): Candidate => ({ ...candidateOf(it), loweredAtMs: nowMs }),
  );
  const waiting = quiescing.filter((it) => !removable.includes(it)).map(candidateOf);
  const candidates = [...terminating, ...lowered, ...newlyLowered, ...waiting];
  const deadlines = [...lowered, ...newlyLowered].map((it) => remainingMs(it, nowMs));
  if (count > quiescing.length && nowMs < cooldownUntilMs) deadlines.push(cooldownUntilMs - nowMs);
  return {
    state: { candidates, cooldownUntilMs },
    quiesced: candidates.map(({ podUid }) => podUid).sort(),
    marked: order.usesDeletionCost ? [...lowered, ...newlyLowered].flatMap(podOf) : [],
    lowerBy: absent + removable.length,
    undone: overdue.flatMap(podOf),
    changesAfterMs: Math.min(...deadlines),
  };
}

/** Cuts the list before the member of a term that would leave at the same time as another. */
function withOneMember(
  ranked: readonly Pod[],
  { pods, roles }: ScaleInInput,
  remaining: readonly Pod[],
): readonly Pod[] {
  const isMember = ({ pod }: Pod): boolean => roles?.has(pod.uid) === true && !pod.terminated;
  const leaving = pods.filter((it) => isMember(it) && !remaining.includes(it));
  const second = ranked.filter(isMember)[leaving.length > 0 ? 0 : 1];
  return second === undefined ? ranked : ranked.slice(0, ranked.indexOf(second));
}

/**
 * The number of the target's pods that are not being deleted. Pods that the target counts but the
 * Capability does not select are assumed to be active. Counting one as gone too early would resume
 * a candidate that is then removed anyway.
 */
function activePodCount({ pods, existing }: ScaleInInput): number {
  const active = pods.filter(({ pod }) => !pod.deleted && !pod.terminated);
  return active.length + Math.max(0, existing - pods.length);
}

interface CandidateGroups {
  readonly quiescing: readonly Candidate[];
  readonly lowered: readonly Candidate[];
  readonly overdue: readonly Candidate[];
  readonly terminating: readonly Candidate[];
}

function groupCandidates(
  candidates: readonly Candidate[],
  byUid: ReadonlyMap<string, Pod>,
  nowMs: number,
): CandidateGroups {
  const present = candidates.filter(({ podUid }) => byUid.get(podUid)?.pod.terminated === false);
  const isTerminating = ({ podUid }: Candidate): boolean => byUid.get(podUid)?.pod.deleted === true;
  const staying = present.filter((it) => !isTerminating(it));
  const lowered = staying.filter(({ loweredAtMs }) => loweredAtMs !== undefined);
  return {
    quiescing: staying.filter(({ loweredAtMs }) => loweredAtMs === undefined),
    lowered: lowered.filter((it) => remainingMs(it, nowMs) > 0),
    overdue: lowered.filter((it) => remainingMs(it, nowMs) <= 0),
    terminating: present.filter(isTerminating),
  };
}

function remainingMs({ loweredAtMs }: Candidate, nowMs: number): number {
  return loweredAtMs === undefined ? Number.POSITIVE_INFINITY : loweredAtMs + undoAfterMs - nowMs;
}

/** A confirmation from before the request does not count. */
function hasConfirmed({ pod, report }: Pod, { requestedAtMs }: Candidate): boolean {
  if (report === undefined) return pod.pending;
  return report.connected && report.quiesced && report.receivedAtMs > requestedAtMs;
}
