/** A group of kinds that have their pod, or pod template, at the same path. */
export interface PodLocation {
  /** The name of the policy for these kinds. */
  readonly name: string;
  /** The path from the object to the pod's `metadata` and `spec`. */
  readonly path: readonly string[];
  readonly kinds: readonly {
    readonly group: string;
    readonly kind: string;
    readonly resource: string;
  }[];
}

/** All kinds that are validated. */
export const podLocations: readonly PodLocation[] = [
  { name: "pods", path: [], kinds: [{ group: "", kind: "Pod", resource: "pods" }] },
  {
    name: "pod-templates",
    path: ["spec", "template"],
    kinds: [
      { group: "apps", kind: "Deployment", resource: "deployments" },
      { group: "apps", kind: "StatefulSet", resource: "statefulsets" },
      { group: "apps", kind: "DaemonSet", resource: "daemonsets" },
      { group: "apps", kind: "ReplicaSet", resource: "replicasets" },
      { group: "batch", kind: "Job", resource: "jobs" },
    ],
  },
  {
    name: "cron-jobs",
    path: ["spec", "jobTemplate", "spec", "template"],
    kinds: [{ group: "batch", kind: "CronJob", resource: "cronjobs" }],
  },
];
