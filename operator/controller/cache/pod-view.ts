/** Converts a cached pod for the reconcile logic and for the control stream. */
import type { AssignedPod } from "../../control/index.ts";
import { labels, podDeletionCost, removedFirst } from "../../manifests/index.ts";
import type { ObservedPod } from "../../reconcile/index.ts";
import { selects, type StoredTerm } from "../../../resources/index.ts";
import type { CachedSpec } from "./cached-resource.ts";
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
    removedFirst: metadata.annotations?.[podDeletionCost] === removedFirst,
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

/** For a dedicated pod, the name of its Demand. Admission refuses the label in users' workloads. */
export function dedicatedDemandOf(pod: CachedPod): string | undefined {
  return pod.metadata.labels?.[labels.queue];
}

/** The fields of a resource that decide which pods it selects. */
export interface Selecting {
  readonly metadata: { readonly name: string };
  readonly cachedSpec?: Pick<CachedSpec<unknown>, "summary">;
  readonly term?: Pick<StoredTerm, "standbys"> | undefined;
}

/**
 * Whether a resource selects a pod of its namespace. A relief pod or a relay pod is selected only
 * by its tier, and a dedicated pod only by its Demand. A relay pod stays selected when `relay` is
 * removed, so that it can drain.
 */
export function doesSelect({ metadata, cachedSpec }: Selecting, pod: CachedPod): boolean {
  if (cachedSpec?.summary === undefined || pod.hasTooManyLabels === true) return false;
  const tier = servedTierOf(pod);
  if (tier !== undefined) return cachedSpec.summary.relief !== undefined && metadata.name === tier;
  const demand = dedicatedDemandOf(pod);
  if (demand !== undefined)
    return cachedSpec.summary.dedicated !== undefined && metadata.name === demand;
  return selects(cachedSpec.summary.selector, pod.metadata.labels ?? {});
}

/** Whether a Demand does not select a pod of its namespace, but has it as a standby. */
export function isStandbyOf(demand: Selecting, pod: CachedPod): boolean {
  const isStored = demand.term?.standbys?.some(({ uid }) => uid === pod.metadata.uid) === true;
  return isStored && !doesSelect(demand, pod);
}

/** Whether a pod's sidecar gets a valid resource of its namespace. */
export function isGivenTo(resource: Selecting, pod: CachedPod): boolean {
  if (resource.cachedSpec?.summary === undefined) return false;
  return doesSelect(resource, pod) || isStandbyOf(resource, pod);
}

/** A pod as the control stream sees it. Only relief pods have roles. */
export function assignedPod({ metadata, status }: CachedPod): AssignedPod {
  return {
    uid: metadata.uid ?? "",
    namespace: metadata.namespace ?? "",
    name: metadata.name,
    ips: (status?.podIPs ?? []).flatMap(({ ip }) => ip ?? []),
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
      // The readiness of other pods is read only on demand.
      (servedTierOf(pod) ?? dedicatedDemandOf(pod)) !== undefined && isReady(pod),
    ]);
  return relevant(before) !== relevant(after);
}
