/** Converts a cached pod for the reconcile logic and for the control stream. */
import type { AssignedPod } from "../control/index.ts";
import { podDeletionCost, removedFirst } from "../manifests/index.ts";
import type { ObservedPod } from "../reconcile/index.ts";
import { selects } from "../../resources/index.ts";
import type { KeptSpec } from "./cached-resource.ts";
import { type CachedPod, hasRun, isReady, tierKeptBy } from "./cluster-objects.ts";

/** A pod as `operator/reconcile` sees it. */
export function observedPod({ metadata, status }: CachedPod): ObservedPod {
  const ran = [...(status?.initContainerStatuses ?? []), ...(status?.containerStatuses ?? [])];
  const phase = status?.phase ?? "Pending";
  return {
    uid: metadata.uid ?? "",
    name: metadata.name,
    labels: metadata.labels ?? {},
    deleted: metadata.deletionTimestamp !== undefined,
    ended: phase === "Succeeded" || phase === "Failed",
    pending: phase === "Pending" && !ran.some(hasRun),
    createdAtMs: Date.parse(metadata.creationTimestamp ?? "") || 0,
    removedFirst: metadata.annotations?.[podDeletionCost] === removedFirst,
  };
}

/** The fields of a resource that decide which pods it selects. */
export interface Selecting {
  readonly metadata: { readonly name: string };
  readonly kept?: Pick<KeptSpec<unknown>, "facts">;
}

/** Whether a resource selects a pod of its namespace. A relief pod is selected only by its tier. */
export function doesSelect({ metadata, kept }: Selecting, pod: CachedPod): boolean {
  if (kept?.facts === undefined || pod.hasTooManyLabels === true) return false;
  const tier = tierKeptBy(pod);
  if (tier !== undefined) return kept.facts.relief !== undefined && metadata.name === tier;
  return selects(kept.facts.selector, pod.metadata.labels ?? {});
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
  const seen = (pod: CachedPod): string =>
    JSON.stringify([
      ...[observedPod(pod), assignedPod(pod)],
      // The readiness of other pods is read only on demand.
      tierKeptBy(pod) !== undefined && isReady(pod),
    ]);
  return seen(before) !== seen(after);
}
