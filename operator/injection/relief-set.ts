/**
 * The pods of a SessionTier that run a sidecar without an application. Relief pods are a
 * StatefulSet, and each stores a replica of the shared sessions that the ring assigns to it. Relay
 * pods are a Deployment, store nothing, and forward the channels of fronts to the relief pods.
 */
import { annotations, labels, type Manifest, zoneLabel } from "../manifests/index.ts";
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
function resourcesOf(role: PodRole, settings: InjectionSettings): Fields {
  const { requests = {}, limits = {} } = role.options?.resources ?? {};
  const sessions = text(role.sessionMemory);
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
 * Prefers a node without another pod of the role, and then such a zone. Topology spread constraints
 * cannot say this: the scheduler ignores a node that lacks any of their keys, so a rule for zones
 * switches the rule for nodes off where nodes have no zone. A required rule would leave pods
 * pending in clusters with fewer nodes than pods.
 */
function antiAffinity(labelSelector: Json): Json {
  const weights = { "kubernetes.io/hostname": 100, [zoneLabel]: 50 };
  const terms = Object.entries(weights).map(([topologyKey, weight]) => ({
    weight,
    podAffinityTerm: { topologyKey, labelSelector },
  }));
  return { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: terms } };
}

/** How the pods of one role differ from those of the other. */
interface PodRole {
  readonly roleLabels: Readonly<Record<string, string>>;
  readonly options: ReliefPodOptions | undefined;
  /** The memory for sessions, as a byte quantity. */
  readonly sessionMemory: string;
  readonly volumes: readonly Fields[];
  readonly mounts: readonly Fields[];
}

function podTemplate(role: PodRole, settings: InjectionSettings): Json {
  const volumes = [...role.volumes, ...sidecarVolumes];
  const pod: Fields = {
    automountServiceAccountToken: false,
    containers: [
      {
        ...sidecarContainer,
        volumeMounts: [sidecarMounts.run, ...sidecarMounts.own, ...role.mounts],
        // A relief pod is ready once it has all its replicas, so a rollout replaces one at a time.
        readinessProbe: { httpGet: { path: "/readyz", port: adminPort }, periodSeconds: 2 },
        resources: resourcesOf(role, settings),
      },
    ],
    volumes,
    // A new disk belongs to root.
    securityContext: { fsGroup: sidecarUser, fsGroupChangePolicy: "OnRootMismatch" },
  };
  // No multicast: the operator tells these pods all their peers.
  const spec = evaluateValue(pod, { pod: {}, settings: { ...settings, multicast: "false" } });
  return {
    metadata: {
      labels: { ...role.roleLabels, [labels.injected]: "true", [labels.inject]: "false" },
      // Includes the session volume: the budget blocks eviction until all other pods are in sync.
      annotations: { [safeToEvict]: emptyDirNames(volumes).join(",") },
    },
    spec: {
      ...(isObject(spec) ? spec : {}),
      ...schedulingOf(role.options),
      affinity: antiAffinity({ matchLabels: role.roleLabels }),
    },
  };
}

/** An owner reference. Kubernetes deletes an object when its owner is deleted. */
function ownedBy(type: Pick<Manifest, "apiVersion" | "kind">, { name, uid }: NamedTier) {
  return { ownerReferences: [{ ...type, name, uid, controller: true, blockOwnerDeletion: false }] };
}

const tierType = { apiVersion, kind: "SessionTier" } as const;

/** Prevents node drains from evicting two pods at once. It selects the pods with its own labels. */
function budget(metadata: Manifest["metadata"]): Manifest {
  const spec = { maxUnavailable: 1, selector: { matchLabels: metadata.labels } };
  return { apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata, spec };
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

/** A manifest whose spec a policy compares. */
export type ManifestWithSpec = Manifest & { readonly spec: Json };

/** The StatefulSet of the relief pods, and their PodDisruptionBudget. */
export function reliefObjects(
  tier: SharedTier,
  settings: InjectionSettings,
): readonly [set: ManifestWithSpec, budget: Manifest] {
  const { namespace, storage, isExternal, pods, ring } = tier;
  const roleLabels = { [labels.relief]: tier.name };
  const name = reliefSetName(tier);
  const metadata = { namespace, name, labels: roleLabels, ...ownedBy(tierType, tier) };
  const role: PodRole = {
    roleLabels,
    options: tier.podOptions,
    sessionMemory: isExternal ? "0" : tier.memory,
    volumes: sessionVolumes(tier, tier.name),
    mounts: [isExternal ? sidecarMounts.secrets : sidecarMounts.sessions],
  };
  return [
    {
      apiVersion: "apps/v1",
      kind: "StatefulSet",
      metadata: { ...metadata, annotations: { [annotations.ring]: ring } },
      // No Service has this name. The pods find each other through the operator.
      spec: {
        replicas: pods,
        serviceName: name,
        selector: { matchLabels: roleLabels },
        template: podTemplate(role, settings),
        podManagementPolicy: "Parallel",
        ...(storage === undefined ? {} : volumeClaims(storage)),
      },
    },
    budget(metadata),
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

/** A tier with relay pods. */
export interface RelayedTier extends Pick<SharedTier, "namespace" | "name" | "uid" | "podOptions"> {
  readonly replicas: number;
}

export function relayDeploymentName({ name }: Pick<NamedTier, "name">): string {
  return `${name}-relay`;
}

const deploymentType = { apiVersion: "apps/v1", kind: "Deployment" } as const;

function relayMetadata(tier: RelayedTier) {
  const { namespace, name } = tier;
  return { namespace, name: relayDeploymentName(tier), labels: { [labels.relay]: name } };
}

/** Relay pods follow `relief.pods`, except for its amounts of memory, which include sessions. */
export function relayDeployment(tier: RelayedTier, settings: InjectionSettings): ManifestWithSpec {
  const metadata = { ...relayMetadata(tier), ...ownedBy(tierType, tier) };
  const { requests, limits } = tier.podOptions?.resources ?? {};
  const resources = { requests: { cpu: requests?.cpu }, limits: { cpu: limits?.cpu } };
  const role: PodRole = {
    roleLabels: metadata.labels,
    options: { ...tier.podOptions, resources },
    sessionMemory: "0",
    volumes: [],
    mounts: [],
  };
  const selector = { matchLabels: metadata.labels };
  const spec = { replicas: tier.replicas, selector, template: podTemplate(role, settings) };
  return { ...deploymentType, metadata, spec };
}

/**
 * The PodDisruptionBudget and the NetworkPolicy of the relay pods. The Deployment owns them, so
 * deleting it removes everything. Policies add up, so this one admits no more than the policy that
 * docs/security-model.md recommends: an open metrics port would weaken a namespace that denies all.
 */
export function relayPolicies(
  tier: RelayedTier,
  deploymentUid: string,
  settings: InjectionSettings,
): readonly [budget: Manifest, networkPolicy: ManifestWithSpec] {
  const own = relayMetadata(tier);
  const metadata = { ...own, ...ownedBy(deploymentType, { name: own.name, uid: deploymentUid }) };
  const from = [{ podSelector: { matchLabels: { [labels.injected]: "true" } } }];
  const ports = [{ port: Number(settings["peerPort"]), protocol: "TCP" }];
  const spec = {
    podSelector: { matchLabels: own.labels },
    policyTypes: ["Ingress"],
    ingress: [{ from, ports }],
  };
  return [
    budget(metadata),
    { apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata, spec },
  ];
}
