/** Says which queues interim pods hold, and what those cost. No I/O. */
import { labels } from "../../../operator/manifests/index.ts";
import { millicores, quantityBytes, type StoredDemand } from "../../../resources/index.ts";
import { hasFinished, type Pod } from "../resources.ts";

export function isInterimPod({ metadata }: Pod): boolean {
  return metadata.labels?.[labels.interim] !== undefined;
}

/** @returns sentences, or undefined if the namespace has no interim pod. */
export function describeInterimPods(
  pods: readonly Pod[],
  demands: readonly Pick<StoredDemand, "metadata" | "status">[],
): string | undefined {
  const interim = pods.filter(
    (it) => isInterimPod(it) && !hasFinished(it) && it.status?.phase !== "Failed",
  );
  if (interim.length === 0) return undefined;
  const uids = new Set(interim.map(({ metadata }) => metadata.uid));
  const held = demands
    .filter(({ status }) => {
      const { primary, backup, closed } = status?.term ?? {};
      return !closed && [primary, backup].some((it) => it && uids.has(it.uid));
    })
    .map(({ metadata }) => metadata.name);
  const requests = interim.flatMap(({ spec }) => spec?.containers?.[0]?.resources?.requests ?? []);
  const cpu = requests.reduce((sum, it) => sum + millicores(it.cpu ?? "0"), 0);
  const bytes = requests.reduce((sum, it) => sum + quantityBytes(it.memory ?? "0"), 0);
  const role =
    held.length === 0
      ? "Interim pods hold no queue at the moment."
      : `Interim pods hold the ${held.length === 1 ? "queue" : "queues"} of ${held.join(", ")} until a pod of the application is back.`;
  return `${role} They request ${cpu}m of CPU and ${Math.ceil(bytes / 2 ** 20)} MiB of memory in all.`;
}
