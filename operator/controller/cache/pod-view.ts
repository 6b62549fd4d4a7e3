/** Converts a cached pod for the reconcile logic and for the control stream. */
import type { AssignedPod } from "../../control/index.ts";
import { deletionCosts, labels, podDeletionCost } from "../../manifests/index.ts";
import type { ObservedPod } from "../../reconcile/index.ts";
import { type CachedPod, hasRun, isReady, reliefTierOf } from "./cluster-objects.ts";

/** A pod as `operator/reconcile` sees it. */
export function observedPod({ metadata, status }: CachedPod): ObservedPod {
  const ran = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const phase = status?.phase ?? "Pending";
  return {
    uid: metadata.uid ?? "",
    name: metadata.name,
    labels: metadata.labels ?? {},
    deleted: metadata.deletionTimestamp !== undefined,
    terminated: phase === "Succeeded" || phase === "Failed",
    pending: phase === "Pending" && !ran.some(hasRun),
    createdAtMs: Date.parse(metadata.creationTimestamp ?? "") || 0,
    removedFirst: metadata.annotations?.[podDeletionCost] === deletionCosts.removedFirst,
  };
}

/** For a relay pod, the name of its SessionTier. Undefined for other pods. */
export function relayTierOf(pod: CachedPod): string | undefined {
  return reliefTierOf(pod) === undefined ? pod.metadata.labels?.[labels.relay] : undefined;
}

/** For a relief pod or a relay pod, the name of the SessionTier that it serves. */
export function servedTierOf(pod: CachedPod): string | undefined {
  return reliefTierOf(pod) ?? relayTierOf(pod);
}

export function isInterimPod({ metadata }: CachedPod): boolean {
  return metadata.labels?.[labels.interim] !== undefined;
}

/** A pod as the control stream sees it. Only relief pods have roles. */
export function assignedPod(pod: CachedPod): AssignedPod {
  const { metadata, status } = pod;
  return {
    uid: metadata.uid ?? "",
    namespace: metadata.namespace ?? "",
    name: metadata.name,
    ips: (status?.podIPs ?? []).flatMap(({ ip }) => ip ?? []),
    ...(observedPod(pod).terminated && { hasEnded: true }),
    roles: [],
  };
}

/** Whether a change of a pod can affect a reconcile. */
export function podDiffers(before: CachedPod | undefined, after: CachedPod): boolean {
  if (before === undefined) return true;
  const relevant = (pod: CachedPod): string =>
    JSON.stringify([
      observedPod(pod),
      assignedPod(pod),
      pod.isOnLostNode,
      pod.cpuMillicores,
      // The readiness of other pods is read only on demand.
      servedTierOf(pod) !== undefined && isReady(pod),
    ]);
  return relevant(before) !== relevant(after);
}
