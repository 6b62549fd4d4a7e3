/** Determines which pods a resource selects. */
import { selects, type StoredTerm } from "../../../resources/index.ts";
import type { CachedSpec } from "./cached-resource.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { isInterimPod, servedTierOf } from "./pod-view.ts";

/** The fields of a resource that decide which pods it selects. */
export interface Selecting {
  readonly metadata: { readonly name: string };
  readonly cachedSpec?: Pick<CachedSpec<unknown>, "summary">;
  readonly term?: Pick<StoredTerm, "primary" | "backup" | "standbys"> | undefined;
}

/**
 * Whether a resource selects a pod of its namespace. A relief pod or a relay pod is selected only
 * by its tier. A relay pod stays selected when `relay` is removed, so that it can drain. Nothing
 * selects an interim pod.
 */
export function doesSelect({ metadata, cachedSpec }: Selecting, pod: CachedPod): boolean {
  if (cachedSpec?.summary === undefined || pod.hasTooManyLabels === true) return false;
  if (isInterimPod(pod)) return false;
  const tier = servedTierOf(pod);
  if (tier !== undefined) return cachedSpec.summary.relief !== undefined && metadata.name === tier;
  return selects(cachedSpec.summary.selector, pod.metadata.labels ?? {});
}

/** The uids of the pods that get a Demand even if it does not select them (standbys.ts). */
export function replicaUidsOf(term: Selecting["term"]): string[] {
  const replicaPods = [...(term?.standbys ?? []), term?.primary, term?.backup];
  return [...new Set(replicaPods.flatMap((it) => it?.uid ?? []))].sort();
}

/** Whether a Demand does not select a pod of its namespace, but has it as a standby. */
export function isStandbyOf(demand: Selecting, pod: CachedPod): boolean {
  const { uid } = pod.metadata;
  const { standbys, primary, backup } = demand.term ?? {};
  const isMember = uid !== undefined && (primary?.uid === uid || backup?.uid === uid);
  const mayHaveReplica = isMember || standbys?.some((it) => it.uid === uid) === true;
  return mayHaveReplica && !doesSelect(demand, pod);
}

/** Whether a pod's sidecar gets a valid resource of its namespace. */
export function isGivenTo(resource: Selecting, pod: CachedPod): boolean {
  if (resource.cachedSpec?.summary === undefined) return false;
  return doesSelect(resource, pod) || isStandbyOf(resource, pod);
}
