/**
 * The pod template that relief pods, relay pods and interim pods share. They run a sidecar without
 * an application.
 */
import { labels, zoneLabel } from "../../manifests/index.ts";
import {
  millicores,
  quantityBytes,
  reliefCpuRequest,
  type ReliefPodOptions,
} from "../../../resources/index.ts";
import { sumOfBytes } from "../format.ts";
import type { Json, JsonObject } from "../json.ts";
import { type InjectionSettings, type SidecarSettings, sidecarSettings } from "../settings.ts";
import { emptyDirNames, safeToEvict } from "../sidecar/safe-to-evict.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarContainer,
  sidecarUser,
  sidecarVolumes,
  type Volume,
} from "../sidecar/sidecar-container.ts";

/**
 * The memory limit of a pod, not counting its sessions. Under a limit of 512 MiB, Node lets its
 * heap grow to 259 MiB even if little of it is live.
 */
const processMemory = "352Mi";

/** Defaults adapt to the values that the tier sets, so that no request exceeds its limit. */
function resourcesOf(role: PodRole, settings: SidecarSettings): JsonObject {
  const { requests = {}, limits = {} } = role.options?.resources ?? {};
  const withSessions = (own: string): string => sumOfBytes(own, role.sessionMemory);
  const atMost = (amount: string, limit: string | undefined, read: (it: string) => number) =>
    limit !== undefined && read(limit) < read(amount) ? limit : amount;
  const cpu = requests.cpu ?? atMost(reliefCpuRequest, limits.cpu, millicores);
  const memory =
    requests.memory ?? atMost(withSessions(settings.memoryRequest), limits.memory, quantityBytes);
  const defaultLimit = withSessions(processMemory);
  const memoryLimit =
    limits.memory ?? (quantityBytes(memory) > quantityBytes(defaultLimit) ? memory : defaultLimit);
  return {
    requests: { cpu, memory },
    limits: { ...(limits.cpu !== undefined && { cpu: limits.cpu }), memory: memoryLimit },
  };
}

/** Only the fields that the tier sets, so that the operator does not take over those of others. */
function schedulingOf(options: ReliefPodOptions = {}): JsonObject {
  const { priorityClassName, nodeSelector, tolerations, imagePullSecrets } = options;
  // Server-side apply refuses a list with duplicate names.
  const secrets = [...new Set(imagePullSecrets?.map(({ name }) => name))];
  return {
    ...(priorityClassName !== undefined && { priorityClassName }),
    ...(nodeSelector !== undefined && { nodeSelector }),
    ...(tolerations !== undefined && {
      tolerations: tolerations.map(({ key, operator, value, effect, tolerationSeconds }) => ({
        key,
        operator,
        ...(value !== undefined && { value }),
        ...(effect !== undefined && { effect }),
        ...(tolerationSeconds !== undefined && { tolerationSeconds }),
      })),
    }),
    ...(secrets.length > 0 && { imagePullSecrets: secrets.map((name) => ({ name })) }),
  };
}

/**
 * Prefers a node without another pod of the role, and then such a zone. Topology spread constraints
 * cannot say this: the scheduler ignores a node that lacks any of their keys, so a rule for zones
 * switches the rule for nodes off where nodes have no zone. A required rule would leave pods
 * pending in clusters with fewer nodes than pods.
 *
 * The pods of a Deployment's own revision count twice. Otherwise a rollout on two nodes may put the
 * last new pod beside the first one, because the other node still has an old pod. Kubernetes 1.30
 * ignores `matchLabelKeys`.
 */
function antiAffinity(labelSelector: Json): Json {
  const ofNode = { topologyKey: "kubernetes.io/hostname", labelSelector };
  const terms = [
    { weight: 100, podAffinityTerm: ofNode },
    { weight: 100, podAffinityTerm: { ...ofNode, matchLabelKeys: ["pod-template-hash"] } },
    { weight: 50, podAffinityTerm: { topologyKey: zoneLabel, labelSelector } },
  ];
  return { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms } };
}

/** How the pods of one role differ from those of the others. */
export interface PodRole {
  readonly roleLabels: Readonly<Record<string, string>>;
  readonly options: ReliefPodOptions | undefined;
  /** The memory for sessions, as a byte quantity. */
  readonly sessionMemory: string;
  readonly volumes: readonly Volume[];
  readonly mounts: readonly JsonObject[];
  /** @default that of Kubernetes */
  readonly graceSeconds?: number;
}

export function podTemplate(role: PodRole, installation: InjectionSettings): Json {
  // These pods need no multicast, because the operator tells them all their peers.
  const settings = sidecarSettings({ ...installation, multicast: "false" });
  const volumes = [...role.volumes, ...sidecarVolumes];
  const { graceSeconds } = role;
  const { args, ...sidecar } = sidecarContainer(settings);
  const container = {
    ...sidecar,
    args: graceSeconds === undefined ? args : [...args, `--grace-seconds=${graceSeconds}`],
    volumeMounts: [sidecarMounts.run, ...sidecarMounts.own, ...role.mounts],
    // A relief pod is ready once it has all its replicas, so a rollout replaces one at a time.
    readinessProbe: { httpGet: { path: "/readyz", port: adminPort }, periodSeconds: 2 },
    resources: resourcesOf(role, settings),
  };
  return {
    metadata: {
      labels: {
        ...role.options?.labels,
        ...role.roleLabels,
        [labels.injected]: "true",
        [labels.inject]: "false",
      },
      // Includes the session volume: the budget blocks eviction until all other pods are in sync.
      annotations: {
        ...role.options?.annotations,
        [safeToEvict]: emptyDirNames(volumes).join(","),
      },
    },
    spec: {
      automountServiceAccountToken: false,
      // Process 1 ignores a SIGTERM that comes before its handler, and would use all of that time.
      ...(graceSeconds !== undefined && {
        terminationGracePeriodSeconds: graceSeconds,
        shareProcessNamespace: true,
      }),
      containers: [container],
      volumes,
      // A new disk belongs to root.
      securityContext: { fsGroup: sidecarUser, fsGroupChangePolicy: "OnRootMismatch" },
      ...schedulingOf(role.options),
      affinity: antiAffinity({ matchLabels: role.roleLabels }),
    },
  };
}
