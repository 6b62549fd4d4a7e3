import type { CachedAny } from "./cached-resource.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { isGivenTo } from "./selection.ts";
import type { SidecarState } from "../ports.ts";

/** A pod and the state of its sidecar. */
export interface PodState {
  readonly cached: CachedPod;
  readonly state: SidecarState | undefined;
}

export function byUid<Cached extends CachedAny>(
  all: readonly Cached[],
): ReadonlyMap<string, Cached> {
  return new Map(all.map((it) => [it.metadata.uid, it]));
}

/** The resources that a pod is given, and that appear in its sidecar's report. */
export function reportedOf<Cached extends CachedAny>(
  resources: ReadonlyMap<string, Cached>,
  reports: readonly { readonly resource?: { readonly uid: string } }[] = [],
  pod: CachedPod,
): Cached[] {
  const reported = reports.flatMap(({ resource }) => resources.get(resource?.uid ?? "") ?? []);
  return [...new Set(reported)].filter((it) => isGivenTo(it, pod));
}
