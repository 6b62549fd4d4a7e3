/**
 * Finds relief pods that share a node although another node could run one of them. The scheduler
 * only prefers to spread them, and never moves a pod: after a drain, or when a node is added, they
 * stay together until the operator moves one. With `watchNamespaces` the operator cannot move them.
 * Pods on three or more nodes are left out, because the ring keeps the replicas of a session apart
 * there.
 */
import {
  admits,
  labels,
  schedulable,
  type SchedulableNode,
} from "../../../operator/manifests/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { isForbidden } from "../cluster-error.ts";
import { isRunning, type Pod, types } from "../resources.ts";

/** Relief pods of one tier on one node. */
interface SharedNode {
  readonly node: string;
  /** Two or more, sorted by name. */
  readonly together: readonly Pod[];
  /** All scheduled pods of their tier. */
  readonly all: readonly Pod[];
}

/**
 * Lists the nodes only if some relief pods share one.
 * @returns a message for each node that is shared without need.
 */
export async function needlesslySharedNodes(
  access: Pick<ClusterAccess, "list">,
  pods: readonly Pod[],
): Promise<string[]> {
  const shared = sharedNodes(pods);
  if (shared.length === 0) return [];
  const nodes = await access.list(types.nodes, {}).catch((error: unknown) => {
    if (isForbidden(error)) return undefined;
    throw error;
  });
  const candidates = nodes?.flatMap(schedulable) ?? pods.flatMap(candidateOfPod);
  return shared.flatMap((it) => messageOf(it, candidates) ?? []);
}

function sharedNodes(pods: readonly Pod[]): SharedNode[] {
  const scheduled = pods
    .filter((pod) => tierOf(pod) !== undefined && pod.spec?.nodeName !== undefined)
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .toSorted((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1));
  const tiers = Map.groupBy(scheduled, (pod) => [pod.metadata.namespace, tierOf(pod)].join("/"));
  const crowded = [...tiers.values()].filter(
    (all) => new Set(all.map(({ spec }) => spec?.nodeName)).size < 3,
  );
  return crowded.flatMap((all) =>
    [...Map.groupBy(all, ({ spec }) => spec?.nodeName ?? "")]
      .filter(([, together]) => together.length > 1)
      .map(([node, together]) => ({ node, together, all })),
  );
}

function tierOf({ metadata }: Pod): string | undefined {
  return metadata.labels?.[labels.relief];
}

/**
 * For a user who may not list nodes. A ready pod proves that its node has the labels that it
 * selects, and at worst the taints that it tolerates.
 */
function candidateOfPod(pod: Pod): SchedulableNode[] {
  const { nodeName, nodeSelector = {}, tolerations = [] } = pod.spec ?? {};
  if (nodeName === undefined || !isRunning(pod)) return [];
  const metadata = { name: nodeName, labels: nodeSelector };
  return schedulable({ metadata, spec: { taints: tolerations }, status: pod.status ?? {} });
}

function messageOf(
  { node, together, all }: SharedNode,
  candidates: readonly SchedulableNode[],
): string | undefined {
  const moved = together.at(-1);
  if (moved === undefined) return undefined;
  const used = new Set(all.map(({ spec }) => spec?.nodeName));
  const free = candidates.find((it) => !used.has(it.name) && admits(it, moved.spec));
  if (free === undefined) return undefined;
  const { name, namespace = "" } = moved.metadata;
  return (
    `${together.length} of the ${all.length} relief pods of the SessionTier ${tierOf(moved) ?? ""} ` +
    `share the node ${node}, although ${free.name} has none. They would all fail with that node. ` +
    "An operator that watches all namespaces tries to move one when all are in sync. To do it " +
    `yourself while all are ready: kubectl delete pod -n ${namespace} ${name}. If it comes back ` +
    `to ${node}, then ${free.name} lacks CPU or memory, or cannot attach its disk.`
  );
}
