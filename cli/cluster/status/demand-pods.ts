import { labels } from "../../../operator/manifests/index.ts";
import { selects, type StoredDemand } from "../../../resources/index.ts";
import type { Pod } from "../resources.ts";

/** Whether a pod of the Demand's namespace has the Demand. A dedicated pod has only its own. */
export function isPodOfDemand({ metadata, spec, status }: StoredDemand, pod: Pod): boolean {
  if (status?.term?.standbys?.some(({ uid }) => uid === pod.metadata.uid)) return true;
  const own = pod.metadata.labels ?? {};
  const dedicatedTo = own[labels.queue];
  return dedicatedTo === undefined ? selects(spec.selector, own) : dedicatedTo === metadata.name;
}
