/**
 * The relief pods of a SessionTier: a StatefulSet of sidecars without an application. Each stores a
 * replica of the shared sessions that the ring assigns to it.
 */
import { annotations, labels, type Manifest } from "../manifests/index.ts";
import {
  apiVersion,
  millicores,
  quantityBytes,
  reliefCpuRequest,
  type ReliefPodOptions,
} from "../../resources/index.ts";
import { evaluateExpression, evaluateValue } from "./evaluate.ts";
import { map, setting, sum, text } from "./expression.ts";
import { emptyDirNames, safeToEvict } from "./injection.ts";
import { isObject, type Json, type JsonObject } from "./json.ts";
import type { InjectionSettings } from "./settings.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarContainer,
  sidecarUser,
  sidecarVolumes,
} from "./sidecar-container.ts";
import type { Expression, Fields } from "./template.ts";

/**
 * The memory limit of a pod, not counting its sessions. Under a limit of 512 MiB, Node lets its
 * heap grow to 259 MiB even if little of it is live.
 */
const processMemory = text("352Mi");

/** The fields of a tier from which object names are derived. */
export interface NamedTier {
  readonly name: string;
  readonly uid: string;
}

/** The longest name of a StatefulSet. Its pods carry the name plus a hash in a label. */
const maxSetNameLength = 52;

export function reliefSetName({ name, uid }: NamedTier): string {
  const fullName = `${name}-relief`;
  if (fullName.length <= maxSetNameLength) return fullName;
  const end = `-${uid.slice(0, 8)}-relief`;
  return `${name.slice(0, maxSetNameLength - end.length)}${end}`;
}

/** The names of the first `length` pods of a tier's StatefulSet. */
export function reliefPodNames(tier: NamedTier, length: number): readonly string[] {
  return Array.from({ length }, (_, index) => `${reliefSetName(tier)}-${String(index)}`);
}

/** The name of the optional Secret with the credentials for a tier's Valkey. */
function secretName(tier: string): string {
  return `${tier}-valkey`;
}

/**
 * The volume for the sessions, or for the Valkey credentials. A disk comes from a claim instead.
 */
function sessionVolumes({ memory, storage, isExternal }: ReliefStorage, tier: string): Fields[] {
  const { name } = sidecarMounts.sessions;
  if (isExternal) return [{ name, secret: { secretName: secretName(tier), optional: true } }];
  return storage === undefined ? [{ name, emptyDir: { medium: "Memory", sizeLimit: memory } }] : [];
}

/** Defaults adapt to the values that the tier sets, so that no request exceeds its limit. */
function resourcesOf(tier: SharedTier, settings: InjectionSettings): Fields {
  const { requests = {}, limits = {} } = tier.podOptions?.resources ?? {};
  const sessions = text(tier.isExternal ? "0" : tier.memory);
  const withSessions = (own: Expression): string =>
    String(evaluateExpression(sum(own, sessions), { pod: {}, settings }));
  const atMost = (amount: string, limit: string | undefined, read: (it: string) => number) =>
    limit !== undefined && read(limit) < read(amount) ? limit : amount;
  const cpu = requests.cpu ?? atMost(reliefCpuRequest, limits.cpu, millicores);
  const memory =
    requests.memory ?? atMost(withSessions(setting("memoryRequest")), limits.memory, quantityBytes);
  const defaultLimit = withSessions(processMemory);
  const memoryLimit =
    limits.memory ?? (quantityBytes(memory) > quantityBytes(defaultLimit) ? memory : defaultLimit);
  return {
    requests: map({ cpu, memory }),
    limits: map({ ...(limits.cpu !== undefined && { cpu: limits.cpu }), memory: memoryLimit }),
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
 * Prefers a node without another pod of the tier, and then such a zone. Topology spread constraints
 * cannot say this: the scheduler ignores a node that lacks any of their keys, so a rule for zones
 * switches the rule for nodes off where nodes have no zone. A required rule would leave pods
 * pending in clusters with fewer nodes than pods.
 */
function antiAffinity(labelSelector: Json): Json {
  const weights = { "kubernetes.io/hostname": 100, "topology.kubernetes.io/zone": 50 };
  const terms = Object.entries(weights).map(([topologyKey, weight]) => ({
    weight,
    podAffinityTerm: { topologyKey, labelSelector },
  }));
  return { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms } };
}

function podTemplate(tier: SharedTier, settings: InjectionSettings): Json {
  const reliefLabels = { [labels.relief]: tier.name };
  const volumes = [...sessionVolumes(tier, tier.name), ...sidecarVolumes];
  const pod: Fields = {
    automountServiceAccountToken: false,
    containers: [
      {
        ...sidecarContainer,
        volumeMounts: [
          sidecarMounts.run,
          ...sidecarMounts.own,
          tier.isExternal ? sidecarMounts.secrets : sidecarMounts.sessions,
        ],
        // A pod is ready once it has all its replicas, so a rollout replaces one pod at a time.
        readinessProbe: { httpGet: { path: "/readyz", port: adminPort }, periodSeconds: 2 },
        resources: resourcesOf(tier, settings),
      },
    ],
    volumes,
    // A new disk belongs to root.
    securityContext: { fsGroup: sidecarUser, fsGroupChangePolicy: "OnRootMismatch" },
  };
  // No multicast: the operator tells relief pods all their peers.
  const spec = evaluateValue(pod, { pod: {}, settings: { ...settings, multicast: "false" } });
  return {
    metadata: {
      labels: { ...reliefLabels, [labels.injected]: "true", [labels.inject]: "false" },
      // Includes the session volume: the budget blocks eviction until all other pods are in sync.
      annotations: { [safeToEvict]: emptyDirNames(volumes).join(",") },
    },
    spec: {
      ...(isObject(spec) ? spec : {}),
      ...schedulingOf(tier.podOptions),
      affinity: antiAffinity({ matchLabels: reliefLabels }),
    },
  };
}

/** Where a relief pod stores sessions. Sizes are byte quantities. */
export interface ReliefStorage {
  readonly memory: string;
  /** The size of the disk. Undefined if sessions are only in memory. */
  readonly storage: string | undefined;
  /** Whether an external Valkey stores the sessions. */
  readonly isExternal: boolean;
}

/** The number of relief pods, and the value of the annotation with the ring's membership. */
export interface ReliefPods {
  readonly pods: number;
  readonly ring: string;
}

/** A tier with relief pods. */
export interface SharedTier extends NamedTier, ReliefStorage, ReliefPods {
  readonly namespace: string;
  /** `spec.relief.pods` of the tier. */
  readonly podOptions?: ReliefPodOptions | undefined;
}

/** The StatefulSet, and the budget that prevents node drains from evicting two pods at once. */
export function reliefObjects(
  shared: SharedTier,
  settings: InjectionSettings,
): readonly [set: Manifest & { readonly spec: Json }, budget: Manifest] {
  const { namespace, name: tier, uid, storage, pods, ring } = shared;
  const reliefLabels = { [labels.relief]: tier };
  const selector = { matchLabels: reliefLabels };
  const owner = { apiVersion, kind: "SessionTier", name: tier, uid, controller: true };
  const metadata = {
    namespace,
    name: reliefSetName(shared),
    labels: reliefLabels,
    ownerReferences: [{ ...owner, blockOwnerDeletion: false }],
  };
  const template = podTemplate(shared, settings);
  return [
    {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { ...metadata, annotations: { [annotations.ring]: ring } },
      // No Service has this name. The pods find each other through the operator.
      spec: {
        replicas: pods,
        serviceName: metadata.name,
        selector,
        template,
        podManagementPolicy: "Parallel",
        ...(storage === undefined ? {} : volumeClaims(storage)),
      },
    },
    {
      apiVersion: "policy/v1",
      kind: "PodDisruptionBudget",
      metadata,
      spec: { maxUnavailable: 1, selector },
    },
  ];
}

/** A disk for each pod. It survives the pod's replacement, and is deleted with the tier. */
function volumeClaims(storage: string) {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } };
  return {
    volumeClaimTemplates: [{ metadata: { name: sidecarMounts.sessions.name }, spec }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Delete" },
  };
}
