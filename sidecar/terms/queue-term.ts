/**
 * The term of a replicated queue, and the decisions of its authority: the operator, or
 * `spillway up`. sidecar/work/replication/queue-pod.ts explains the protocol.
 *
 * The authority must store a new term with a compare-and-set on the one that it passed in, and may
 * tell pods of it only afterwards. Everything rests on that: no two terms have the same number.
 */
import type { Incarnation, NodeId } from "../../runtime/pure/ports.ts";
import { tierOf } from "./members.ts";

/** One start of a pod's sidecar. */
export interface Member {
  readonly nodeId: NodeId;
  readonly incarnation: Incarnation;
}

/** The primary and the backup of a queue. */
export interface Term {
  readonly number: number;
  /** Grows only when another queue begins, which ends all its leases. */
  readonly queueId: number;
  readonly primary: Member;
  /** The number of the term in which the primary became it. */
  readonly primarySince: number;
  readonly backup: Member | undefined;
  /** The queue has ended in this term, and any loss was reported. Only the authority knows it. */
  readonly isClosed?: boolean;
  /** A queue id. No queue from it on has lost jobs. Absent if the last one may have. */
  readonly finishedSince?: number | undefined;
  /** The workers that have the Demand (standbys.ts). Only the authority knows them. */
  readonly standbys?: readonly NodeId[] | undefined;
  /** Only the authority knows it. */
  readonly eviction?: WaitingEviction | undefined;
}

/** A member whose eviction was refused (evictions.ts). */
export interface WaitingEviction {
  readonly nodeId: NodeId;
  /** The first refusal, in whole seconds. */
  readonly sinceEpochMs: number;
}

export type TermId = Pick<Term, "number" | "queueId">;

/** A pod's request for the term after the one that it knows. */
export interface TermRequest {
  readonly after: TermId;
  readonly primary: Member;
  readonly backup: Member | undefined;
}

/** A pod of the Demand, in its latest incarnation. */
export interface DemandPod extends Member {
  /** `ended` only if the API server says so. Silence proves nothing. */
  readonly state: "running" | "stopping" | "ended";
  /**
   * Whether a worker may stand by. In a notice: whether the pod has reported, and can be filled.
   */
  readonly isEligible: boolean;
  /**
   * The pod of a Kubernetes Job is about to end, so it is primary or backup only if no other pod
   * can be. An interim pod has this rank too.
   */
  readonly isOfKubernetesJob?: boolean;
  /** A worker's pod, which is primary or backup only while the producers cannot do as well. */
  readonly isStandby?: boolean;
  readonly startedAtMs: number;
  /** Its Kubernetes node. */
  readonly host: string;
}

/** A state of a queue. A later one has a higher `primarySince`, or else a higher `tick`. */
export interface QueueVersion {
  readonly primarySince: number;
  readonly tick: number;
}

/** A pod's report to the term authority. */
export interface PodReport {
  readonly term: Term | undefined;
  /** The version of its complete replica. */
  readonly replica: QueueVersion | undefined;
  /** In `term`, the primary acknowledges no change before this replica has it. */
  readonly isCurrent: boolean;
  /** A primary has begun to send it a replica, which is not complete yet. */
  readonly isFilling?: boolean;
  /**
   * Whether the queue has a record that the manifest would not bring back. Absent unless the pod is
   * the primary and has restored the queue.
   */
  readonly hasState?: boolean;
  /** The pod knows that the members of `term` have ended, so its replica will not change. */
  readonly isFinal?: boolean;
  /** The sidecar has begun to stop, which the authority may not know otherwise. */
  readonly isStopping?: boolean;
  /** The pod has drained. It counts as ended, unless a term `recalls` it. */
  readonly hasLeft?: boolean;
  /** The dead jobs of the queue that the pod closed when it left. It had no unfinished ones. */
  readonly deadJobs?: number;
}

/** A term to store, and why. */
export interface TermDecision {
  readonly term: Term;
  /**
   * `finished` and `abandoned` only close the current term, and `standbys` changes only those or
   * the `eviction`. `first` also follows a closed term.
   */
  readonly cause:
    | ("requested" | "first" | "recovered" | "proposedBackup" | "finished" | "standbys")
    | ("oldReplica" | "empty" | "abandoned");
  /** Set if the primary has closed the queue itself, so that only these jobs are lost. */
  readonly deadJobs?: number;
}

/** Whether a decision needs a warning. The end of a queue gets at most one. */
export function isLoss({ cause }: TermDecision): boolean {
  return cause === "oldReplica" || cause === "empty" || cause === "abandoned";
}

/** How long the authority waits for the reports of all pods before it decides with fewer. */
export const reportsWaitMs = 5_000;

/** Numbers begin again at 1 if a Demand is recreated, so the queue's id counts first. */
export function isLaterTerm(one: TermId, other: TermId | undefined): boolean {
  return other === undefined || (one.queueId - other.queueId || one.number - other.number) > 0;
}

export function isSameMember(one: Member | undefined, other: Member | undefined): boolean {
  return one?.nodeId === other?.nodeId && one?.incarnation === other?.incarnation;
}

/** Whether a member has certainly ended. @param pod what is known under its node id. */
export function hasEnded(member: Member, pod: DemandPod | undefined): boolean {
  if (pod === undefined || pod.incarnation < member.incarnation) return false;
  return pod.state === "ended" || pod.incarnation > member.incarnation;
}

/**
 * Decides on a pod's request.
 * @param from the pod, as its connection was authenticated.
 * @returns the term to store, or undefined if the pod should only be told the current one.
 */
export function grantTerm(current: Term, request: TermRequest, from: Member): Term | undefined {
  const { after, primary, backup } = request;
  if (after.number !== current.number || after.queueId !== current.queueId) return undefined;
  // A pod may name another as primary only to change places with its own backup.
  const isSwap = isSameMember(from, current.primary) && isSameMember(primary, current.backup);
  if (!isSwap && !isSameMember(from, primary)) return undefined;
  if (primary.nodeId === backup?.nodeId) return undefined;
  return following(current, primary, backup);
}

/** The state of a Demand, as the term authority knows it. */
export interface DemandReview {
  /** Undefined for a new Demand, and if the stored term is gone. */
  readonly current: Term | undefined;
  /** Must include the members of `current` or of any reported term, also if they were deleted. */
  readonly pods: readonly (DemandPod & { readonly report: PodReport | undefined })[];
  /** For how long `needsReview` has been true. */
  readonly waitedMs: number;
  /** The id for a queue that begins now. It must exceed all earlier ones: use the time. */
  readonly newQueueId: number;
}

/** Whether no pod is left that could ask for the next term. */
export function needsReview(demand: {
  readonly current: Term | undefined;
  readonly pods: readonly DemandPod[];
}): boolean {
  const { current, pods } = demand;
  const isGone = (member: Member | undefined): boolean =>
    member === undefined || pods.some((it) => it.nodeId === member.nodeId && hasEnded(member, it));
  return isGone(current?.primary) && isGone(current?.backup);
}

/**
 * Decides on the first term, on one after the stored term is gone, and on one after primary and
 * backup have both ended.
 * @returns undefined if there is nothing to decide, or if reports may still come.
 */
export function reviewTerm(review: DemandReview): TermDecision | undefined {
  if (!needsReview(review)) return undefined;
  const { pods, newQueueId: queueId } = review;
  const living = pods.filter(({ state }) => state !== "ended");
  const isInformed = (report: PodReport | undefined): boolean =>
    report !== undefined && !(review.current && isLaterTerm(review.current, report.term));
  const heard = living.filter(({ report }) => isInformed(report));
  const isComplete = heard.length === living.length;
  const [known] = heard.flatMap(({ report }) => report?.term ?? []).sort(latestFirst);
  if (review.current === undefined && known !== undefined) {
    // There is no timeout here: a silent pod may be the primary of a later term.
    if (!isComplete) return undefined;
    if (needsReview({ current: known, pods })) {
      const informed = pods.map((it) => ({ ...it, report: it.report && asOf(known, it.report) }));
      return reviewTerm({ ...review, current: known, pods: informed, waitedMs: Infinity });
    }
    return { term: following(known, known.primary, known.backup), cause: "recovered" };
  }
  const { current } = review;
  // A pod may have been filled and proposed since its last report that has arrived.
  const isFinal = current === undefined || heard.every(({ report }) => report?.isFinal);
  if (!(isComplete && isFinal) && review.waitedMs < reportsWaitMs) return undefined;
  // A pod that has left, and has not responded to the end of the members, has probably ended too.
  const present = heard.filter(({ report }) => report?.hasLeft !== true || report.isFinal);
  const candidates = present.sort(byFitness);
  return nameFittest(candidates, current, queueId);
}

/** @param candidates the fittest first. */
function nameFittest(
  candidates: DemandReview["pods"],
  current: Term | undefined,
  queueId: number,
): TermDecision | undefined {
  const [best] = candidates;
  if (best?.report === undefined) return undefined;
  const { isCurrent, replica } = best.report;
  const primary = { nodeId: best.nodeId, incarnation: best.incarnation };
  if (current !== undefined && isCurrent) {
    return { term: following(current, primary, undefined), cause: "proposedBackup" };
  }
  // A replica may be of a term that the store has lost, and versions must go on growing.
  const number = Math.max(current?.number ?? 0, replica?.primarySince ?? 0) + 1;
  const term = { number, queueId, primary, primarySince: number, backup: undefined };
  if (current === undefined) return { term, cause: "first" };
  const loss = replica === undefined ? "empty" : "oldReplica";
  const cause = current.isClosed === true ? "first" : loss;
  const next = { ...term, queueId: Math.max(queueId, current.queueId + 1) };
  const finishedSince = current.isClosed === true ? current.finishedSince : undefined;
  return { term: { ...next, ...(finishedSince && { finishedSince }) }, cause };
}

/**
 * A report, taken as one about the latest term that any pod knows. Without a stored term nobody
 * sends that one to a new pod.
 */
function asOf(term: Term, report: PodReport): PodReport {
  const isCurrent = report.isCurrent && !isLaterTerm(term, report.term);
  return { ...report, term, isCurrent };
}

function following(current: Term, primary: Member, backup: Member | undefined): Term {
  const number = current.number + 1;
  const primarySince = isSameMember(primary, current.primary) ? current.primarySince : number;
  const { queueId, finishedSince } = current;
  const term = { number, queueId, primary, primarySince, backup };
  return finishedSince === undefined ? term : { ...term, finishedSince };
}

function latestFirst(one: Term, other: Term): number {
  return other.queueId - one.queueId || other.number - one.number;
}

/** The newest replica comes first, and then the pod that will stay longest. */
function byFitness(one: DemandReview["pods"][number], other: DemandReview["pods"][number]): number {
  const left = one.report;
  const right = other.report;
  return (
    Number(right?.isCurrent) - Number(left?.isCurrent) ||
    (right?.replica?.primarySince ?? 0) - (left?.replica?.primarySince ?? 0) ||
    (right?.replica?.tick ?? 0) - (left?.replica?.tick ?? 0) ||
    Number(other.state === "running") - Number(one.state === "running") ||
    tierOf(one) - tierOf(other) ||
    other.startedAtMs - one.startedAtMs
  );
}
