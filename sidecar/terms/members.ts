/**
 * Checks whether a pod is a member of a term, and ranks the candidates for primary and backup.
 * queue-term.ts has the types.
 */
import type { NodeId } from "../../runtime/pure/ports.ts";

interface Named {
  readonly nodeId: NodeId;
}

interface Pair {
  readonly primary: Named;
  readonly backup: Named | undefined;
}

interface Placed {
  readonly host: string;
  readonly isOfKubernetesJob?: boolean;
  readonly isStandby?: boolean;
  readonly isInterim?: boolean;
}

/** Whether the term names the pod, in any incarnation. */
export function isMemberOf({ primary, backup }: Pair, { nodeId }: Named): boolean {
  return nodeId === primary.nodeId || nodeId === backup?.nodeId;
}

/**
 * A primary changes places with a backup of a lower tier: producers, then standbys, then Kubernetes
 * Jobs and interim pods.
 */
export function tierOf({ isOfKubernetesJob, isInterim, isStandby }: Placed): number {
  return isOfKubernetesJob === true || isInterim === true ? 2 : Number(isStandby === true);
}

/**
 * A primary fills the pod with the lowest drawback, and replaces a backup that has a higher one. A
 * producer prefers a standby on another host to a producer on its own. Any other primary first
 * looks for a pod that it can hand the queue to.
 */
export function drawbackOf(pod: Placed, primary: Placed): number {
  const isNear = Number(pod.host === primary.host);
  const countsHostFirst = tierOf(primary) === 0 && pod.isOfKubernetesJob !== true;
  return countsHostFirst ? 2 * isNear + tierOf(pod) : 2 * tierOf(pod) + isNear;
}
