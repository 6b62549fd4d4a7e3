import { selects, type StoredDemand } from "../../../resources/index.ts";
import type { Pod } from "../resources.ts";
import { isInterimPod } from "./interim-pods.ts";

/** Whether a pod of the Demand's namespace has the Demand. */
export function isPodOfDemand({ spec, status }: StoredDemand, pod: Pod): boolean {
  if (status?.term?.standbys?.some(({ uid }) => uid === pod.metadata.uid)) return true;
  return !isInterimPod(pod) && selects(spec.selector, pod.metadata.labels ?? {});
}
