/**
 * Finds relief pods that share a node although another node could run one of them. The scheduler
 * only prefers to spread them, and never moves a pod: after a drain, or when a node is added, they
 * stay together. The operator may not read nodes, so the command works this out.
 */
import { labels } from "../../../operator/manifests/index.ts";
import { selects } from "../../../resources/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { ClusterError } from "../cluster-error.ts";
import { isRunning, type KubernetesNode, type Pod, type Taint, types } from "../resources.ts";

/** A node that accepts pods. */
interface Candidate {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
}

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
    if (error instanceof ClusterError && error.code === "FORBIDDEN") return undefined;
    throw error;
  });
  const candidates = nodes?.flatMap(candidateOfNode) ?? pods.flatMap(candidateOfPod);
  return shared.flatMap((it) => messageOf(it, candidates) ?? []);
}

function sharedNodes(pods: readonly Pod[]): SharedNode[] {
  const scheduled = pods
    .filter((pod) => tierOf(pod) !== undefined && pod.spec?.nodeName !== undefined)
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .toSorted((left, right) => (left.metadata.name < right.metadata.name ? -1 : 1));
  const tiers = Map.groupBy(scheduled, (pod) => [pod.metadata.namespace, tierOf(pod)].join("/"));
  return [...tiers.values()].flatMap((all) =>
    [...Map.groupBy(all, ({ spec }) => spec?.nodeName ?? "")]
      .filter(([, together]) => together.length > 1)
      .map(([node, together]) => ({ node, together, all })),
  );
}

function tierOf({ metadata }: Pod): string | undefined {
  return metadata.labels?.[labels.relief];
}

function candidateOfNode({ metadata, spec, status }: KubernetesNode): Candidate[] {
  if (spec?.unschedulable === true || !isReady(status)) return [];
  return [{ name: metadata.name, labels: metadata.labels ?? {}, taints: spec?.taints ?? [] }];
}

/**
 * For a user who may not list nodes. A ready pod proves that its node has the labels that it
 * selects, and at worst the taints that it tolerates.
 */
function candidateOfPod(pod: Pod): Candidate[] {
  const { nodeName, nodeSelector = {}, tolerations = [] } = pod.spec ?? {};
  if (nodeName === undefined || !isRunning(pod) || !isReady(pod.status)) return [];
  return [{ name: nodeName, labels: nodeSelector, taints: tolerations }];
}

function isReady(status: KubernetesNode["status"]): boolean {
  return (status?.conditions ?? []).some((it) => it.type === "Ready" && it.status === "True");
}

/** Source: Kubernetes, "Taints and Tolerations". */
function admits(node: Candidate, { spec }: Pod): boolean {
  const isTolerated = (taint: Taint): boolean =>
    taint.effect === "PreferNoSchedule" ||
    (spec?.tolerations ?? []).some(
      ({ key, operator, value = "", effect }) =>
        (key === undefined || key === taint.key) &&
        (effect === undefined || effect === taint.effect) &&
        (operator === "Exists" || value === (taint.value ?? "")),
    );
  return (
    selects({ matchLabels: spec?.nodeSelector ?? {} }, node.labels) &&
    node.taints.every(isTolerated)
  );
}

function messageOf(
  { node, together, all }: SharedNode,
  candidates: readonly Candidate[],
): string | undefined {
  const moved = together.at(-1);
  if (moved === undefined) return undefined;
  const used = new Set(all.map(({ spec }) => spec?.nodeName));
  const free = candidates.find((it) => !used.has(it.name) && admits(it, moved));
  if (free === undefined) return undefined;
  const { name, namespace = "" } = moved.metadata;
  return (
    `${together.length} of the ${all.length} relief pods of the SessionTier ${tierOf(moved) ?? ""} ` +
    `share the node ${node}, although ${free.name} has none. They would all fail with that node. ` +
    `While all are ready, move one: kubectl delete pod -n ${namespace} ${name}. If it comes back ` +
    `to ${node}, then ${free.name} lacks CPU or memory, or cannot attach its disk.`
  );
}
