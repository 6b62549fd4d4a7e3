/**
 * The template that says what injection adds to a pod.
 *
 * A pod can get its sidecar in three ways, and all three must produce the same pod:
 * - A MutatingAdmissionPolicy, which the API server evaluates itself (Kubernetes 1.36 and later).
 * - The operator's webhook, for API servers without such policies.
 * - `spillway inject`, which rewrites manifests before they are applied.
 *
 * The first needs CEL and the other two run TypeScript. So the sidecar is described once, as data
 * (`template.ts`), with leaves that refer to the pod's annotations and to the settings in the
 * ConfigMap `spillway-injection`. `cel.ts` renders that data as one CEL expression that returns
 * JSON patches. `evaluate.ts` evaluates it for a given pod and returns additions, which the webhook
 * sends as a JSON Patch and `spillway inject` inserts into the YAML.
 *
 * Invariants:
 * - Injection only adds. A key or list member that the pod already has keeps its value, except that
 *   missing names are appended to the autoscaler's annotation.
 * - Injection is idempotent. The API server may run it again after other mutations, and may see a
 *   pod that `spillway inject` has already changed.
 * - A pod that cannot have a sidecar is refused with a reason. Each rule (`rules.ts`) has a check
 *   in CEL, a check in TypeScript, and one message.
 * - Injection fails closed. If the policy or the webhook is in use, a validating policy refuses a
 *   pod that opted in (`opt-in.ts`) and has no sidecar. Other pods do not depend on injection.
 *
 * `test/cluster/injection.test.ts` compares the three results on a real API server.
 */
import { defaultRedisPort, redisVariables } from "../../../resources/index.ts";
import { annotations, labels } from "../../manifests/index.ts";
import { annotation, map, setting, sum, text } from "./expression.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarContainer,
  sidecarUser,
  sidecarVolumes,
} from "./sidecar-container.ts";
import { type Fields, keyOf, type Template } from "./template.ts";

/** The maximum number of application containers that share a sidecar. */
export const maxContainers = 8;

const shmSize = annotation(annotations.shmSize, setting("shmSize"));

/** The default table takes 13 MB. A pod that chooses the size of its volume means to fill it. */
const usedShm = annotation(annotations.shmSize, text("16Mi"));

/** The sidecar's memory, including its shared-memory volume. */
export const sidecarMemory = {
  request: sum(setting("memoryRequest"), usedShm),
  minLimit: sum(setting("memoryRequest"), shmSize),
  limit: annotation(annotations.memoryLimit, sum(setting("memoryLimit"), shmSize)),
} as const;

/** A shared page is charged to the container that touches it first, which is mostly the sidecar. */
const resources: Fields = {
  requests: map({
    cpu: annotation(annotations.cpuRequest, setting("cpuRequest")),
    memory: sidecarMemory.request,
  }),
  limits: map({ memory: sidecarMemory.limit }),
};

const sharedMounts = [{ name: "spillway-shm", mountPath: "/dev/shm" }, sidecarMounts.run];

/** A native sidecar: it starts before the application and stops after it. */
const sidecar: Fields = {
  ...sidecarContainer,
  args: [...sidecarContainer.args, text("--grace-seconds=", { $: "grace-seconds" })],
  restartPolicy: "Always",
  volumeMounts: [
    ...sharedMounts,
    ...sidecarMounts.own,
    sidecarMounts.queues,
    sidecarMounts.postgres,
  ],
  // A rollout waits until the new pod has its configuration, and the operator lets it go on.
  readinessProbe: {
    httpGet: { path: "/readyz?configured", port: adminPort },
    periodSeconds: 5,
  },
  // Runs when the application gets SIGTERM. The sidecar gets its own after the application exits.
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

/** It is optional, so that a missing Secret stops only the Demands, which then say so. */
const postgresVolume: Fields = {
  name: "spillway-postgres",
  secret: { secretName: annotation(annotations.postgresSecret, text()), optional: true },
};

/**
 * Lists the local volumes that do not prevent the cluster autoscaler from evicting a pod.
 * Source: Cluster Autoscaler FAQ, "What types of pods can prevent CA from removing a node?"
 */
export const safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";

export function emptyDirNames(all: readonly Fields[]): string[] {
  return all.filter((volume) => "emptyDir" in volume).map((volume) => keyOf(volume, "name"));
}

/** Admission does not see SessionTiers, so every pod gets the Redis listener's default address. */
const variables = {
  SPILLWAY_SOCKET: `${sidecarMounts.run.mountPath}/app.sock`,
  ...redisVariables(`${sidecarMounts.run.mountPath}/redis.sock`, defaultRedisPort),
};

export const injection: Template = {
  pod: [
    { map: ["metadata", "labels"], entries: { [labels.injected]: "true" } },
    {
      map: ["metadata", "annotations"],
      entries: { "kubectl.kubernetes.io/default-container": { $: "first-container" } },
      merged: { [safeToEvict]: emptyDirNames(volumes) },
    },
    // Not fsGroup, which would change the group of the application's own volumes.
    { list: ["spec", "securityContext", "supplementalGroups"], members: [sidecarUser] },
    { list: ["spec", "volumes"], by: "name", members: volumes },
    {
      list: ["spec", "volumes"],
      by: "name",
      members: [postgresVolume],
      ifAnnotated: annotations.postgresSecret,
    },
    { list: ["spec", "initContainers"], by: "name", members: [sidecar], first: true },
  ],
  container: [
    { list: ["volumeMounts"], by: "mountPath", isPath: true, members: sharedMounts },
    {
      list: ["env"],
      by: "name",
      members: Object.entries(variables).map(([name, value]) => ({ name, value })),
    },
  ],
};
