import { labels as ownLabels } from "./labels.ts";

/** The fields of a pod's metadata that identify its controller. */
export interface OwnedPod {
  readonly name: string;
  readonly namespace?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly ownerReferences?: readonly {
    readonly kind: string;
    readonly name: string;
    readonly controller?: boolean;
  }[];
}

/**
 * The API server accepts any string as an owner's name, and users paste our command into a shell.
 */
const dnsName = /^[a-z0-9][-a-z0-9.]{0,252}$/;

/** The workload whose rollouts replace a pod, such as `deployment/web`. A Job is none. */
export function workloadOf({ labels = {}, ownerReferences }: OwnedPod): string | undefined {
  const owner = ownerReferences?.find((it) => it.controller === true && dnsName.test(it.name));
  const hash = labels["pod-template-hash"] ?? "";
  if (owner?.kind === "ReplicaSet" && hash !== "" && owner.name.endsWith(`-${hash}`)) {
    return `deployment/${owner.name.slice(0, -hash.length - 1)}`;
  }
  const isSet = owner?.kind === "StatefulSet" || owner?.kind === "DaemonSet";
  return isSet ? `${owner.kind.toLowerCase()}/${owner.name}` : undefined;
}

/** The command that restarts a pod's workload, or a hint if there is no such command. */
export function restartCommand(pod: OwnedPod): string {
  const [{ name, namespace = "" }, workload] = [pod, workloadOf(pod)];
  if (workload === undefined) return `create pod ${namespace}/${name} again`;
  return `kubectl rollout restart ${workload} -n ${namespace}`;
}

/**
 * The command for a pod that its successors cannot talk to. A new relief pod or dedicated pod is
 * ready only when it has reached the others, so these must end together.
 */
export function replaceCommand(pod: OwnedPod): string {
  const { namespace = "", labels = {}, ownerReferences = [] } = pod;
  const label = [ownLabels.relief, ownLabels.queue].find((it) => dnsName.test(labels[it] ?? ""));
  if (label === undefined) return restartCommand(pod);
  // The operator creates a Deployment again. A StatefulSet would take its disks along.
  const kind = ownerReferences.some((it) => it.kind === "ReplicaSet") ? "deployment" : "pod";
  return `kubectl delete ${kind} -n ${namespace} -l ${label}=${labels[label] ?? ""}`;
}
