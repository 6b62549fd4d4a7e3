/**
 * Who keeps the sessions of a SessionTier that its pods share: a StatefulSet of sidecars without an
 * application, each with a copy of all sessions that fall to it.
 */
import { annotations, labels, type Manifest } from "../manifests/index.ts";
import {
  apiVersion,
  millicores,
  quantityBytes,
  reliefCpuRequest,
  type ReliefPodOptions,
} from "../../resources/index.ts";
import { expressionOf, jsonOf } from "./evaluate.ts";
import { map, setting, sum, text } from "./expression.ts";
import { emptyDirNames, safeToEvict } from "./injection.ts";
import { isObject, type Json, type JsonObject } from "./json.ts";
import type { InjectionSettings } from "./settings.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarProgram,
  sidecarUser,
  sidecarVolumes,
} from "./sidecar-program.ts";
import type { Expression, Fields } from "./template.ts";

/**
 * What a pod may take besides the room for sessions. Node lets its heap grow to 259 MiB where there
 * are 512 in all, however little of it is in use.
 */
const ownMemory = text("352Mi");

/** A tier, as far as names follow from it. */
export interface NamedTier {
  readonly name: string;
  readonly uid: string;
}

/** Longest name of a StatefulSet: its pods bear it in a label, with a hash. */
const maxSetName = 52;

/** Name of the StatefulSet of a tier. */
export function reliefSetName({ name, uid }: NamedTier): string {
  const whole = `${name}-relief`;
  if (whole.length <= maxSetName) return whole;
  const end = `-${uid.slice(0, 8)}-relief`;
  return `${name.slice(0, maxSetName - end.length)}${end}`;
}

/** Names of its first pods. */
export function reliefPodNames(tier: NamedTier, length: number): readonly string[] {
  return Array.from({ length }, (_, index) => `${reliefSetName(tier)}-${String(index)}`);
}

/** Name of the Secret with what a tier's Valkey wants to see; there need not be one. */
function secretName(tier: string): string {
  return `${tier}-valkey`;
}

/** Where a pod has its sessions, or what lets it in where they are. A claim gives a disk itself. */
function volumesOfSessions({ memory, storage, isElsewhere }: SharedMemory, tier: string): Fields[] {
  const { name } = sidecarMounts.kept;
  if (isElsewhere) return [{ name, secret: { secretName: secretName(tier), optional: true } }];
  return storage === undefined ? [{ name, emptyDir: { medium: "Memory", sizeLimit: memory } }] : [];
}

/** A default gives way to a value that the tier has, so that no request is above its limit. */
function resourcesOf(tier: SharedTier, settings: InjectionSettings): Fields {
  const { requests = {}, limits = {} } = tier.podOptions?.resources ?? {};
  const sessions = text(tier.isElsewhere ? "0" : tier.memory);
  const withSessions = (own: Expression): string =>
    String(expressionOf(sum(own, sessions), { pod: {}, settings }));
  const atMost = (amount: string, limit: string | undefined, read: (it: string) => number) =>
    limit !== undefined && read(limit) < read(amount) ? limit : amount;
  const cpu = requests.cpu ?? atMost(reliefCpuRequest, limits.cpu, millicores);
  const memory =
    requests.memory ?? atMost(withSessions(setting("memoryRequest")), limits.memory, quantityBytes);
  const usualLimit = withSessions(ownMemory);
  const memoryLimit =
    limits.memory ?? (quantityBytes(memory) > quantityBytes(usualLimit) ? memory : usualLimit);
  return {
    requests: map({ cpu, memory }),
    limits: map({ ...(limits.cpu !== undefined && { cpu: limits.cpu }), memory: memoryLimit }),
  };
}

/** Only what the tier has, so that the operator does not take over fields that others wrote. */
function schedulingOf(options: ReliefPodOptions = {}): JsonObject {
  const { priorityClassName, nodeSelector, tolerations, imagePullSecrets } = options;
  // Server-side apply refuses a list that has a name twice.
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
  const marks = { [labels.relief]: tier.name };
  const volumes = [...volumesOfSessions(tier, tier.name), ...sidecarVolumes];
  const pod: Fields = {
    automountServiceAccountToken: false,
    containers: [
      {
        ...sidecarProgram,
        volumeMounts: [
          sidecarMounts.run,
          ...sidecarMounts.own,
          tier.isElsewhere ? sidecarMounts.secrets : sidecarMounts.kept,
        ],
        // Ready = it has all that it is to have: so a rollout replaces one after the other.
        readinessProbe: { httpGet: { path: "/readyz", port: adminPort }, periodSeconds: 2 },
        resources: resourcesOf(tier, settings),
      },
    ],
    volumes,
    // Disks are the system's user's at first.
    securityContext: { fsGroup: sidecarUser, fsGroupChangePolicy: "OnRootMismatch" },
  };
  // The operator names everybody that they have to do with.
  const spec = jsonOf(pod, { pod: {}, settings: { ...settings, multicast: "false" } });
  return {
    metadata: {
      labels: { ...marks, [labels.injected]: "true", [labels.inject]: "false" },
      // Also the sessions: the budget allows no eviction until every other pod has its replicas.
      annotations: { [safeToEvict]: emptyDirNames(volumes).join(",") },
    },
    spec: {
      ...(isObject(spec) ? spec : {}),
      ...schedulingOf(tier.podOptions),
      affinity: antiAffinity({ matchLabels: marks }),
    },
  };
}

/** Room for the sessions of a pod, amounts of bytes. */
export interface SharedMemory {
  readonly memory: string;
  /** On a disk; undefined: they are in memory alone. */
  readonly storage: string | undefined;
  /** A server that somebody else runs keeps them. */
  readonly isElsewhere: boolean;
}

/** How many pods there are, and which of them keep sessions, as an annotation has it. */
export interface ReliefPods {
  readonly pods: number;
  readonly ring: string;
}

/** A tier that gets them. */
export interface SharedTier extends NamedTier, SharedMemory, ReliefPods {
  readonly namespace: string;
  /** `spec.relief.pods` of the tier. */
  readonly podOptions?: ReliefPodOptions | undefined;
}

/** The StatefulSet, and the budget that keeps drains of nodes from taking two pods at once. */
export function reliefObjects(
  shared: SharedTier,
  settings: InjectionSettings,
): readonly [set: Manifest & { readonly spec: Json }, budget: Manifest] {
  const { namespace, name: tier, uid, storage, pods, ring } = shared;
  const marks = { [labels.relief]: tier };
  const selector = { matchLabels: marks };
  const owner = { apiVersion, kind: "SessionTier", name: tier, uid, controller: true };
  const metadata = {
    ...{ namespace, name: reliefSetName(shared), labels: marks },
    ownerReferences: [{ ...owner, blockOwnerDeletion: false }],
  };
  const template = podTemplate(shared, settings);
  return [
    {
      ...{ apiVersion: "apps/v1", kind: "StatefulSet" },
      metadata: { ...metadata, annotations: { [annotations.ring]: ring } },
      // They find each other by the operator: no Service has this name.
      spec: {
        ...{ replicas: pods, serviceName: metadata.name, selector, template },
        podManagementPolicy: "Parallel",
        ...(storage === undefined ? {} : claimed(storage)),
      },
    },
    {
      ...{ apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata },
      spec: { maxUnavailable: 1, selector },
    },
  ];
}

/** A disk for each pod, which it keeps when it is made anew; they go with the tier. */
function claimed(storage: string) {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } };
  return {
    volumeClaimTemplates: [{ metadata: { name: sidecarMounts.kept.name }, spec }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Delete" },
  };
}
