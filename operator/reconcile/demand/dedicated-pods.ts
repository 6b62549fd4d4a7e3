/** The conditions of a Demand that describe its dedicated pods. */
import { dedicatedPodCount } from "../../../resources/index.ts";
import type { ConditionValue } from "../conditions.ts";

export interface ObservedDedicatedPods {
  readonly workload: { readonly kind: "Deployment" | "StatefulSet"; readonly name: string };
  /** The pods that are ready, and are not being deleted. */
  readonly ready: number;
  /** One of them trusts only a CA that has been replaced. */
  readonly hasOldCa?: boolean;
  /** Why the API server has not taken the workload. */
  readonly error: string | undefined;
}

/** `Degraded: True` if the pods are missing or cannot be changed, otherwise undefined. */
export function dedicatedPodsMissing(pods: ObservedDedicatedPods): ConditionValue | undefined {
  const { workload, ready, error } = pods;
  if (ready >= dedicatedPodCount && error === undefined) return undefined;
  const named = `${workload.kind} ${workload.name}`;
  const disks =
    workload.kind === "StatefulSet"
      ? " The queue may wait for the disk of a missing pod. If that disk is lost for good, delete its claim and the pod."
      : "";
  const next =
    error === undefined
      ? `If it stays like this, look at the events of the ${named} and of its pods.${disks}`
      : `The operator cannot write the ${named}: ${error}`;
  const message = `${String(ready)} of ${String(dedicatedPodCount)} dedicated pods are ready. ${next}`;
  return { status: "True", reason: "DedicatedPodsMissing", message };
}
