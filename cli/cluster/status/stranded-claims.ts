/**
 * Finds the PersistentVolumeClaims left behind by removed replicas of a StatefulSet. A claim cannot
 * be inspected without its pod, so each of them may hold a stranded queue.
 */
import { type ApiObject, resourceType } from "../../../operator/kubernetes/index.ts";
import { annotations } from "../../../operator/manifests/index.ts";
import { type ReadStored, selects, type StoredDemand } from "../../../resources/index.ts";
import { type Problem, problem } from "../../inspect/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { ClusterError } from "../cluster-error.ts";
import { types, type Workload } from "../resources.ts";

const volumeClaims = resourceType({
  group: "",
  version: "v1",
  plural: "persistentvolumeclaims",
  kind: "PersistentVolumeClaim",
  namespaced: true,
});

/** The resources that the caller has already read. */
interface NamespaceObjects {
  readonly namespace: string;
  readonly demands: readonly ReadStored<StoredDemand>[];
  readonly pods: readonly ApiObject[];
}

/**
 * One problem for each such claim. None if the user may not list StatefulSets and claims.
 * @throws {ClusterError}
 */
export async function strandedClaims(
  access: Pick<ClusterAccess, "list">,
  { namespace, demands, pods }: NamespaceObjects,
): Promise<Problem[]> {
  const onDisk = demands.flatMap((read) =>
    read.ok && read.resource.spec.queue.durability === "Disk" ? [read.resource] : [],
  );
  if (onDisk.length === 0) return [];
  const [sets = [], claims = []] = await Promise.all([
    access.list(types.statefulSets, { namespace }).catch(unlessForbidden),
    access.list(volumeClaims, { namespace }).catch(unlessForbidden),
  ]);
  const podNames = new Set(pods.map(({ metadata }) => metadata.name));
  return sets.flatMap((set) => {
    const labels = set.spec?.template?.metadata?.labels ?? {};
    const selecting = onDisk.filter(({ spec }) => selects(spec.selector, labels));
    if (selecting.length === 0) return [];
    const names = selecting.map(({ metadata }) => metadata.name).join(", ");
    return claims.flatMap(({ metadata: { name: claim } }) => {
      const pod = removedReplicaOf(claim, set);
      if (pod === undefined || podNames.has(pod)) return [];
      const text =
        `A queue of the Demand ${names} may be stranded on the claim ${claim}, whose pod ${pod} ` +
        `was removed. Raise the replicas of the StatefulSet ${set.metadata.name} to continue ` +
        "it, or delete the claim if its work is done";
      return [problem("QUEUE_STRANDED", text)];
    });
  });
}

/** Returns the name of a queue claim's pod if the StatefulSet no longer has that replica. */
function removedReplicaOf(claim: string, { metadata, spec = {} }: Workload): string | undefined {
  const volume = spec.template?.metadata?.annotations?.[annotations.stateVolume];
  // Source: Kubernetes names such a claim TEMPLATE-SET-ORDINAL.
  const [, prefix, ordinal = ""] = /^(.*)-(\d+)$/.exec(claim) ?? [];
  if (volume === undefined || prefix !== `${volume}-${metadata.name}`) return undefined;
  const index = Number(ordinal) - (spec.ordinals?.start ?? 0);
  return index >= 0 && index < (spec.replicas ?? 1) ? undefined : `${metadata.name}-${ordinal}`;
}

function unlessForbidden(error: unknown): undefined {
  if (error instanceof ClusterError && error.code === "FORBIDDEN") return undefined;
  throw error;
}
