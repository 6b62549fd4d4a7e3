/**
 * Interim pods store a replicated queue while no pod of the application stays. They have only a
 * sidecar, and the operator starts them (operator/controller/terms/interim-loop.ts).
 *
 * **Problem.** `Recreate`, scaling to zero and blue/green stop all pods of a queue together, and
 * nothing can refuse a deletion. But a stopping pod has its grace period to hand the queue over.
 *
 * **State.** A primary reports whether its queue has any record that the manifest would not bring
 * back. A queue without one ends with its pods. While that is not known, the queue has state.
 *
 * **Wanted.** Interim pods are wanted while a queue has state, and no member of its term is a pod
 * of the application that stays. Other pods do not count, because they may be unreachable. The
 * same notice says that a pod is starting, so the stopping members wait for it.
 *
 * **Rank.** They are standbys (standbys.ts), even if those are turned off, and rank as the pods of
 * Kubernetes Jobs do. So any pod of the application relieves them. They take neither of the
 * workers' two places.
 *
 * **Retiring.** Once they are not wanted, they are listed as stopping, and hand the queue over like
 * any stopping pod. They are *needed* for as long as they are members or standbys of a queue with
 * state.
 *
 * **Failures.** The queue is lost, and reported as lost, if no interim pod has copied it when the
 * grace periods of its members end.
 */
import { tierOf } from "./members.ts";
import { type DemandPod, hasEnded, type Term } from "./queue-term.ts";
import { replicaPodsOf, type Worker } from "./standbys.ts";

/** The pods of the term's members that are not known to have ended. */
export function livingMembers(term: Term, pods: readonly DemandPod[]): DemandPod[] {
  return [term.primary, term.backup].flatMap((member) => {
    const pod = pods.find(({ nodeId }) => nodeId === member?.nodeId);
    return member && pod && !hasEnded(member, pod) ? [pod] : [];
  });
}

/** No pod could fill an interim pod once all members have ended, so this is false then. */
export function lacksStayingMember(term: Term, pods: readonly DemandPod[]): boolean {
  const isStaying = (pod: DemandPod): boolean =>
    pod.state === "running" && tierOf(pod) < 2 && pod.nodeId !== term.eviction?.nodeId;
  const living = livingMembers(term, pods);
  return living.length > 0 && !living.some(isStaying);
}

/** Whether an interim pod has the Demand, and so may have its queue. */
export function hasInterimPod(term: Term, workers: readonly Worker[]): boolean {
  const replicaPods = replicaPodsOf(term);
  return workers.some(({ isInterim, nodeId }) => isInterim && replicaPods.includes(nodeId));
}
