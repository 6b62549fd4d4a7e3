/** The pods of a Demand, as the authority of its queue sees them. */
import type { DemandPod } from "../../../sidecar/terms/queue-term.ts";
import type { Worker } from "../../../sidecar/terms/standbys.ts";
import type { StoredTerm } from "../../../resources/index.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import type { Sidecars } from "../ports.ts";
import type { CachedDemand } from "../cache/cached-resource.ts";
import type { CachedPod } from "../cache/cluster-objects.ts";
import { isInterimPod, observedPod } from "../cache/pod-view.ts";
import { doesSelect, replicaUidsOf } from "../cache/selection.ts";
import type { PodState } from "../cache/reported.ts";

/** Whether a selected pod has yet to start, and could then take the queue over. */
export function isPendingPod(pod: CachedPod): boolean {
  const { pending, deleted } = observedPod(pod);
  return pending && !deleted;
}

/**
 * A sidecar that has not attached to this leader has the incarnation 0. It is then taken neither
 * for a member of a term nor for a later start of one.
 * @returns undefined if the pod has terminated, or if nothing in it has ever run.
 */
export function demandPodOf({ cached, state }: PodState, isMember: boolean): DemandPod | undefined {
  const { uid, deleted, terminated, pending, createdAtMs } = observedPod(cached);
  // The kubelet may report a pod as pending for some time after its sidecar has started.
  if (terminated || (pending && !isMember && state?.incarnation === undefined)) return undefined;
  return {
    nodeId: uid,
    incarnation: Number(state?.incarnation ?? 0),
    state: deleted || state?.report?.draining === true ? "stopping" : "running",
    isEligible: true,
    ...(cached.isOfKubernetesJob && { isOfKubernetesJob: true }),
    startedAtMs: createdAtMs,
    host: cached.spec?.nodeName ?? state?.kubeNode ?? "",
  };
}

/** Whether a pod that the Demand does not select may be named its standby. */
export function mayStandBy(demand: CachedDemand, pod: CachedPod, cluster: ClusterCache): boolean {
  return demand.cachedSpec?.summary?.hasStandbys === true && worksFor(demand, pod, cluster);
}

function worksFor(demand: CachedDemand, pod: CachedPod, cluster: ClusterCache): boolean {
  const route = demand.cachedSpec?.summary?.route ?? "";
  return cluster.capabilitiesOf(route).some((it) => doesSelect(it, pod));
}

/**
 * The Demand's standbys, its members that it no longer selects, and the workers and interim pods
 * that could stand by.
 * @param term the stored term, which the cached Demand may not have yet.
 */
export function workersOf(
  demand: CachedDemand,
  term: StoredTerm | undefined,
  { cluster, sidecars }: { cluster: ClusterCache; sidecars: Pick<Sidecars, "stateOf"> },
): Worker[] {
  const { hasStandbys, route = "" } = demand.cachedSpec?.summary ?? {};
  const standbys = replicaUidsOf(term).flatMap((uid) => {
    const cached = cluster.podOf(uid);
    const isOwn = cached?.metadata.namespace === demand.metadata.namespace;
    return isOwn ? [{ cached, state: sidecars.stateOf(uid) }] : [];
  });
  const isStandby = (pod: CachedPod): boolean => standbys.some(({ cached }) => cached === pod);
  const interim = cluster.pods
    .byIndex("interimIn", demand.metadata.namespace)
    .map((cached) => ({ cached, state: sidecars.stateOf(cached.metadata.uid ?? "") }));
  const others = [...(hasStandbys ? cluster.workersOf(route) : []), ...interim].filter(
    (it) => !isStandby(it.cached),
  );
  return [...standbys, ...others].flatMap((it) => {
    const pod = doesSelect(demand, it.cached) ? undefined : demandPodOf(it, true);
    if (pod === undefined) return [];
    const isEligible = !isStandby(it.cached) || mayStandBy(demand, it.cached, cluster);
    const mustLeave = !isEligible && worksFor(demand, it.cached, cluster);
    const role = isInterimPod(it.cached) && { isInterim: true };
    return [{ ...pod, ...role, isEligible, mustLeave, isConnected: it.state?.attached === true }];
  });
}
