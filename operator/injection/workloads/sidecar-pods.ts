/**
 * The common parts of the operator's workloads. Their pods run a sidecar without an application:
 * the relief pods and relay pods of a SessionTier, and the dedicated pods of a Demand.
 */
import { annotations, labels, type Manifest, zoneLabel } from "../../manifests/index.ts";
import {
  millicores,
  quantityBytes,
  reliefCpuRequest,
  type ReliefPodOptions,
} from "../../../resources/index.ts";
import { evaluateExpression, evaluateValue } from "../template/evaluate.ts";
import { map, setting, sum, text } from "../template/expression.ts";
import { emptyDirNames, safeToEvict } from "../template/injection.ts";
import { isObject, type Json, type JsonObject } from "../json.ts";
import type { InjectionSettings } from "../settings.ts";
import {
  adminPort,
  sidecarMounts,
  sidecarContainer,
  sidecarUser,
  sidecarVolumes,
} from "../template/sidecar-container.ts";
import type { Expression, Fields } from "../template/template.ts";

/**
 * The memory limit of a pod, not counting its data. Under a limit of 512 MiB, Node lets its
 * heap grow to 259 MiB even if little of it is live.
 */
const processMemory = text("352Mi");

/** The fields of a resource from which object names are derived. */
export interface NamedOwner {
  readonly name: string;
  readonly uid: string;
}

/** A manifest whose spec a policy compares. */
export type ManifestWithSpec = Manifest & { readonly spec: Json };

/** The longest name of a StatefulSet. Its pods carry the name plus a hash in a label. */
const maxSetNameLength = 52;

export function workloadName({ name, uid }: NamedOwner, role: string): string {
  const fullName = `${name}-${role}`;
  if (fullName.length <= maxSetNameLength) return fullName;
  const end = `-${uid.slice(0, 8)}-${role}`;
  return `${name.slice(0, maxSetNameLength - end.length)}${end}`;
}

/** Defaults adapt to the values that the owner sets, so that no request exceeds its limit. */
function resourcesOf(role: PodRole, settings: InjectionSettings): Fields {
  const { requests = {}, limits = {} } = role.options?.resources ?? {};
  const withData = (...own: Expression[]): string =>
    String(evaluateExpression(sum(...own, text(role.dataMemory)), { pod: {}, settings }));
  const atMost = (amount: string, limit: string | undefined, read: (it: string) => number) =>
    limit !== undefined && read(limit) < read(amount) ? limit : amount;
  const cpu = requests.cpu ?? atMost(reliefCpuRequest, limits.cpu, millicores);
  const memory =
    requests.memory ?? atMost(withData(setting("memoryRequest")), limits.memory, quantityBytes);
  const defaultLimit = withData(processMemory, text(role.spareMemory ?? "0"));
  const memoryLimit =
    limits.memory ?? (quantityBytes(memory) > quantityBytes(defaultLimit) ? memory : defaultLimit);
  return {
    requests: map({ cpu, memory }),
    limits: map({ ...(limits.cpu !== undefined && { cpu: limits.cpu }), memory: memoryLimit }),
  };
}

/** Only the fields that the owner sets, so that the operator does not take over those of others. */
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
  /** The memory for sessions or jobs, as a byte quantity. */
  readonly dataMemory: string;
  /** The additional memory that the default limit allows beyond `dataMemory`. */
  readonly spareMemory?: string;
  /** The volume that stores queues beyond the pod's life. */
  readonly queueVolume?: string | undefined;
  /** The query of the readiness probe. */
  readonly readyQuery?: string;
  readonly volumes: readonly Fields[];
  readonly mounts: readonly Fields[];
}

export function podTemplate(role: PodRole, settings: InjectionSettings): Json {
  const volumes = [...role.volumes, ...sidecarVolumes];
  const pod: Fields = {
    automountServiceAccountToken: false,
    containers: [
      {
        ...sidecarContainer,
        volumeMounts: [
          sidecarMounts.run,
          ...sidecarMounts.own,
          sidecarMounts.queues,
          ...role.mounts,
        ],
        // A relief pod is ready once it has all its replicas, so a rollout replaces one at a time.
        readinessProbe: {
          httpGet: { path: `/readyz${role.readyQuery ?? ""}`, port: adminPort },
          periodSeconds: 2,
        },
        resources: resourcesOf(role, settings),
      },
    ],
    volumes,
    // A new disk belongs to root.
    securityContext: { fsGroup: sidecarUser, fsGroupChangePolicy: "OnRootMismatch" },
  };
  const asked: JsonObject =
    role.queueVolume === undefined ? {} : { [annotations.stateVolume]: role.queueVolume };
  // No multicast: the operator tells these pods all their peers.
  const spec = evaluateValue(pod, {
    pod: { metadata: { annotations: asked } },
    settings: { ...settings, multicast: "false" },
  });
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
      ...(isObject(spec) ? spec : {}),
      ...schedulingOf(role.options),
      affinity: antiAffinity({ matchLabels: role.roleLabels }),
    },
  };
}

/**
 * The fields that say how the pods of a StatefulSet are started and replaced. The partition is the
 * default, but server-side apply removes only what it has set, and `OnDelete` allows none.
 */
export function podManagement(isRolloutHeld = false): JsonObject {
  const rolling = { type: "RollingUpdate", rollingUpdate: { partition: 0 } };
  const updateStrategy = isRolloutHeld ? { type: "OnDelete" } : rolling;
  return { podManagementPolicy: "Parallel", updateStrategy };
}

/** An owner reference. Kubernetes deletes an object when its owner is deleted. */
export function ownedBy(type: Pick<Manifest, "apiVersion" | "kind">, { name, uid }: NamedOwner) {
  return { ownerReferences: [{ ...type, name, uid, controller: true, blockOwnerDeletion: false }] };
}

/** Prevents node drains from evicting two pods at once. It selects the pods with its own labels. */
export function budget(metadata: Manifest["metadata"]): Manifest {
  const spec = { maxUnavailable: 1, selector: { matchLabels: metadata.labels } };
  return { apiVersion: "policy/v1", kind: "PodDisruptionBudget", metadata, spec };
}

/** A disk for each pod. It survives the pod's replacement, and is deleted with the owner. */
export function volumeClaims(name: string, storage: string) {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } } };
  return {
    volumeClaimTemplates: [{ metadata: { name }, spec }],
    persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Delete" },
  };
}
