/** Identifies a pod's workload and revision from its metadata. */

/** The value of `annotations.rollout` that ends the wait of a rollout. */
export const rolloutProceeds = "proceed";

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
export const dnsName = /^[a-z0-9][-a-z0-9.]{0,252}$/;

function controllerOf({ ownerReferences }: OwnedPod) {
  return ownerReferences?.find((it) => it.controller === true && dnsName.test(it.name));
}

/**
 * The workload whose rollouts replace a pod, such as `deployment/web`. A Kubernetes Job is none.
 * Other owners of ReplicaSets, such as Argo Rollouts, also name them `NAME-HASH` and label the pods
 * with that hash. Their kind is unknown here, so their workload is `replicaset/NAME`.
 */
export function workloadOf(pod: OwnedPod): string | undefined {
  const { kind, name = "" } = controllerOf(pod) ?? {};
  if (kind === "StatefulSet" || kind === "DaemonSet") return `${kind.toLowerCase()}/${name}`;
  if (kind !== "ReplicaSet") return undefined;
  const [label, hash] =
    Object.entries(pod.labels ?? {}).find(
      ([key, value]) => key.endsWith("hash") && name.endsWith(`-${value}`),
    ) ?? [];
  const owner = hash === undefined ? name : name.slice(0, -hash.length - 1);
  return `${label === "pod-template-hash" ? "deployment" : "replicaset"}/${owner}`;
}

/** The pods of a workload have the same revision if they were made from the same template. */
export function revisionOf(pod: OwnedPod): string | undefined {
  const owner = controllerOf(pod);
  return owner?.kind === "ReplicaSet" ? owner.name : pod.labels?.["controller-revision-hash"];
}
