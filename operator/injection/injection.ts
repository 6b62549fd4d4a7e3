/**
 * What injection makes of a pod. The policy of the API server, the webhook and `spillway inject`
 * are renderings of it.
 */
import { annotations, labels } from "../manifests/index.ts";
import { annotation, map, setting, sum, text } from "./expression.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarProgram,
  sidecarUser,
  sidecarVolumes,
} from "./sidecar-program.ts";
import { type Fields, keyOf, type Template } from "./template.ts";

/** Containers of an application that share a sidecar, at most. */
export const maxContainers = 8;

const shmSize = annotation(annotations.shmSize, setting("shmSize"));

/** Memory of the sidecar with its volume. */
export const sidecarMemory = {
  request: sum(setting("memoryRequest"), shmSize),
  limit: annotation(annotations.memoryLimit, sum(setting("memoryLimit"), shmSize)),
} as const;

/** Pages of the shared memory are charged to whoever touches them first: mostly the sidecar. */
const resources: Fields = {
  requests: map({
    cpu: annotation(annotations.cpuRequest, setting("cpuRequest")),
    memory: sidecarMemory.request,
  }),
  limits: map({ memory: sidecarMemory.limit }),
};

const sharedMounts = [{ name: "spillway-shm", mountPath: "/dev/shm" }, sidecarMounts.run];

/** A native sidecar: it starts before the application and ends after it. */
const sidecar: Fields = {
  ...sidecarProgram,
  restartPolicy: "Always",
  volumeMounts: [...sharedMounts, ...sidecarMounts.own, sidecarMounts.queues],
  // A rollout waits for the new pod's first configuration, instead of replacing one that works.
  readinessProbe: {
    httpGet: { path: "/readyz?configured", port: adminPort },
    periodSeconds: 5,
  },
  // Runs together with the application's SIGTERM; the sidecar's own comes after its end.
  lifecycle: {
    preStop: {
      exec: {
        command: ["node", "/app/sidecar/pre-stop.js", text("--ops-port=", setting("opsPort"))],
      },
    },
  },
  resources,
};

const volumes: readonly Fields[] = [
  { name: "spillway-shm", emptyDir: { medium: "Memory", sizeLimit: shmSize } },
  ...sidecarVolumes,
];

/**
 * Names the local volumes in spite of which the cluster autoscaler may evict a pod.
 * Source: Cluster Autoscaler FAQ, "What types of pods can prevent CA from removing a node?"
 */
export const safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

/** Names of the `emptyDir` volumes among these. */
export function emptyDirNames(all: readonly Fields[]): string[] {
  return all.filter((volume) => "emptyDir" in volume).map((volume) => keyOf(volume, "name"));
}

/** See the head of the file. */
export const injection: Template = {
  pod: [
    { map: ["metadata", "labels"], entries: { [labels.injected]: "true" } },
    {
      map: ["metadata", "annotations"],
      entries: { "kubectl.kubernetes.io/default-container": { $: "first-container" } },
      merged: { [safeToEvict]: emptyDirNames(volumes) },
    },
    // Not fsGroup, which gives the application's own volumes to the group.
    { list: ["spec", "securityContext", "supplementalGroups"], members: [sidecarUser] },
    { list: ["spec", "volumes"], by: "name", members: volumes },
    { list: ["spec", "initContainers"], by: "name", members: [sidecar], first: true },
  ],
  container: [
    { list: ["volumeMounts"], by: "mountPath", isPath: true, members: sharedMounts },
    {
      list: ["env"],
      by: "name",
      members: [{ name: "SPILLWAY_SOCKET", value: `${sidecarMounts.run.mountPath}/app.sock` }],
    },
  ],
};
