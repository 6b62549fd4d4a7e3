/**
 * Standbys are worker pods whose sidecars store a replicated queue while its producers cannot.
 *
 * **Problem.** A queue that lives only in its producers is lost when they all end at once, as with
 * `Recreate`, a Kubernetes Job, or the loss of their node. The workers' sidecars run anyway, with
 * the same code and in the same trust domain.
 *
 * **Naming.** The authority names two running worker pods, on different hosts if it can, and stores
 * them with the term. Only stored standbys get the Demand, so a new operator knows them. They run
 * the same `QueuePod` as producers do, and `drawbackOf` in members.ts says when one receives a
 * replica.
 *
 * **Retiring.** A pod stays a standby while it is a member, is receiving a replica, or has one that
 * may still be needed, even if it is no longer a worker or standbys were turned off. Once the
 * primary is a producer that is not stopping, such a pod is listed as stopping, and the primary
 * replaces or releases it like any other stopping backup.
 *
 * **A member that is no longer selected** is a standby from then on, and retires. So it hands its
 * queue to the pods that the new selector matches, and keeps it for as long as there are none. As
 * the backup, it retires only when another pod can replace it. The first pod of a release would
 * otherwise have the only replica, just when it is most likely to crash.
 */
import type { NodeId } from "../../runtime/pure/ports.ts";
import { rendezvousRank } from "../../runtime/pure/rendezvous.ts";
import { isMemberOf } from "./members.ts";
import type { DemandPod, PodReport, Term } from "./queue-term.ts";

/**
 * A pod that the Demand does not select, but that works for it or is a member or standby of its
 * term. It is not eligible if it no longer works for the Demand, or if standbys are turned off.
 */
export interface Worker extends DemandPod {
  /** The authority hears its sidecar. */
  readonly isConnected: boolean;
  /** It works for the Demand, whose standbys are turned off. It retires without a successor. */
  readonly mustLeave?: boolean;
  /** It is an interim pod (interim-pods.ts). The authority decides whether it is eligible. */
  readonly isInterim?: boolean;
}

/** A worker as the authority judges it. */
export interface Candidate extends Worker {
  /** It has the Demand already. */
  readonly isStandby: boolean;
  /** It is a standby that should hand over and leave. */
  readonly isRetiring: boolean;
  readonly report: PodReport | undefined;
}

export interface StandbyReview {
  /** The name of the Demand. It spreads the standbys of different Demands over the workers. */
  readonly demand: string;
  readonly term: Term;
  readonly primaryHost: string | undefined;
  readonly candidates: readonly Candidate[];
  /** The authority is new, so pods that it has not heard may still connect. */
  readonly isPatient: boolean;
}

const standbyCount = 2;
/** The limit of `status.term.standbys`. Only reports that are not true could reach it. */
const maxStandbys = 16;

/** The pods that get the Demand even if it does not select them. */
export function replicaPodsOf(term: Term | undefined): NodeId[] {
  const members = [term?.primary, term?.backup].flatMap((it) => it?.nodeId ?? []);
  return [...(term?.standbys ?? []), ...members];
}

/** @returns the standbys to store with the term, sorted. */
export function chooseStandbys(review: StandbyReview): NodeId[] {
  const { term, candidates, isPatient } = review;
  const isNeeded = ({ report, isRetiring }: Candidate): boolean => {
    if (report === undefined) return isPatient;
    const hasOldReplica = report.replica !== undefined && !isRetiring;
    return report.isCurrent || report.isFilling === true || hasOldReplica;
  };
  const present = candidates.filter(({ isStandby, state }) => isStandby && state !== "ended");
  const members = present.filter((it) => isMemberOf(term, it));
  const interim = candidates.filter(
    (it) => it.isInterim && it.isEligible && it.state === "running",
  );
  const chosen = new Set([...members, ...interim, ...fittest(review), ...present.filter(isNeeded)]);
  const nodeIds = [...chosen].map(({ nodeId }) => nodeId);
  return nodeIds.slice(0, maxStandbys).sort();
}

/** A standby keeps its place unless another host can be had, so scaling out changes little. */
function fittest({ demand, term, primaryHost, candidates, isPatient }: StandbyReview): Candidate[] {
  const mayConnect = (it: Candidate): boolean => it.isStandby && isPatient;
  const running = candidates.filter(
    (it) =>
      it.isEligible &&
      !it.isInterim &&
      it.state === "running" &&
      (it.isConnected || mayConnect(it)),
  );
  const chosen: Candidate[] = [];
  const isCovered = ({ host }: Candidate): boolean =>
    host !== "" && chosen.some((it) => it.host === host);
  const byFitness = (one: Candidate, other: Candidate): number =>
    Number(isMemberOf(term, other)) - Number(isMemberOf(term, one)) ||
    Number(one.isOfKubernetesJob === true) - Number(other.isOfKubernetesJob === true) ||
    Number(isCovered(one)) - Number(isCovered(other)) ||
    Number(other.isStandby) - Number(one.isStandby) ||
    Number(one.host === primaryHost) - Number(other.host === primaryHost) ||
    rendezvousRank(other.nodeId, demand) - rendezvousRank(one.nodeId, demand);
  while (chosen.length < Math.min(standbyCount, running.length)) {
    const rest = running.filter((it) => !chosen.includes(it));
    chosen.push(rest.reduce((best, it) => (byFitness(it, best) < 0 ? it : best)));
  }
  return chosen;
}
