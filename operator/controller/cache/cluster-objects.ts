/**
 * Pods and ConfigMaps in the informer caches. They are reduced to the fields that are read, so that
 * the operator's memory does not depend on what others write into them.
 */
import {
  annotations as ownAnnotations,
  isOnLostNode,
  labels as ownLabels,
  podDeletionCost,
  revisionOf,
  rolloutProceeds,
  workloadOf,
} from "../../manifests/index.ts";
import { type ApiObject, type ResourceType, resourceType } from "../../kubernetes/index.ts";
import { type InjectedTrust, injectedTrust } from "../trust/injected-trust.ts";
import { cpuMillicoresOf, type CpuRequests } from "./cpu-request.ts";
import { slimMetadata } from "./slim-metadata.ts";

export interface CachedPod extends ApiObject {
  /** Undefined if its sidecar was injected without a trust bundle. */
  readonly trust?: InjectedTrust;
  /** Its labels were dropped, so it is unknown which resources select it. */
  readonly hasTooManyLabels?: true;
  /** A Kubernetes Job owns it, so it is about to end. */
  readonly isOfKubernetesJob?: true;
  /** The kind and the name of the workload whose rollouts replace it, if there is one. */
  readonly workload?: string;
  /** Identifies its template among those of its workload. */
  readonly revision?: string | undefined;
  /** A person has annotated it, so that no pod of its revision waits for a queue. */
  readonly releasesRevision?: true;
  /** Its Kubernetes node has stopped reporting. */
  readonly isOnLostNode?: true;
  /** The CPU request of the whole pod. Absent if it has none. */
  readonly cpuMillicores?: number;
  readonly spec?: CpuRequests &
    NonNullable<Parameters<typeof injectedTrust>[0]["spec"]> & {
      readonly nodeName?: string;
      readonly terminationGracePeriodSeconds?: number;
    };
  readonly status?: {
    readonly phase?: string;
    /** Only `Ready` is retained, and only if it is true. */
    readonly conditions?: readonly { readonly type?: string; readonly status?: string }[];
    readonly podIPs?: readonly { readonly ip?: string }[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

interface ContainerStatus {
  readonly restartCount?: number;
  readonly state?: { readonly running?: unknown; readonly terminated?: unknown };
}

export const pods: ResourceType<CachedPod> = resourceType<CachedPod>({
  group: "",
  version: "v1",
  plural: "pods",
  kind: "Pod",
  namespaced: true,
});

export const namespaces: ResourceType = resourceType({
  group: "",
  version: "v1",
  plural: "namespaces",
  kind: "Namespace",
  namespaced: false,
});

/** The size limit of a pod's labels. */
const maxLabelBytes = 16 * 1_024;
/** The overhead of a label besides its strings. */
const labelBytes = 64;

function exceedsLabelLimit(labels: Readonly<Record<string, string>>): boolean {
  let sizeBytes = 0;
  for (const [key, value] of Object.entries(labels)) {
    sizeBytes += labelBytes + key.length + value.length;
  }
  return sizeBytes > maxLabelBytes;
}

/** Reduces a pod to the fields that are read. */
export function slimPod(pod: CachedPod): CachedPod {
  const { metadata, spec: { nodeName, terminationGracePeriodSeconds } = {}, status } = pod;
  const { labels = {} } = metadata;
  const hasTooManyLabels = exceedsLabelLimit(labels);
  const cost = metadata.annotations?.[podDeletionCost];
  const annotations: Readonly<Record<string, string>> =
    cost === undefined ? {} : { [podDeletionCost]: cost };
  const slim = {
    ...slimMetadata(metadata),
    ...(hasTooManyLabels ? {} : { labels }),
    annotations,
  };
  const cpuMillicores = cpuMillicoresOf(pod.spec);
  const trust = injectedTrust(pod);
  const isOfKubernetesJob = metadata.ownerReferences?.some(({ kind }) => kind === "Job") === true;
  const workload = workloadOf(metadata);
  const releasesRevision = metadata.annotations?.[ownAnnotations.rollout] === rolloutProceeds;
  const cached = {
    metadata: slim,
    ...(trust === undefined ? {} : { trust }),
    ...(hasTooManyLabels ? { hasTooManyLabels } : {}),
    ...(isOfKubernetesJob ? { isOfKubernetesJob } : {}),
    ...(workload !== undefined && { workload, revision: revisionOf(metadata) }),
    ...(releasesRevision && { releasesRevision }),
    ...(isOnLostNode(pod) && { isOnLostNode: true as const }),
    ...(cpuMillicores > 0 && { cpuMillicores }),
    ...(nodeName !== undefined && { spec: { nodeName, terminationGracePeriodSeconds } }),
  };
  if (status === undefined) return cached;
  const ran = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])].some(
    hasRun,
  );
  return {
    ...cached,
    status: {
      ...(status.phase === undefined ? {} : { phase: status.phase }),
      ...(isReady(pod) ? { conditions: ready } : {}),
      podIPs: (status.podIPs ?? []).map(({ ip }) => (ip === undefined ? {} : { ip })),
      containerStatuses: ran ? ranOnce : [],
    },
  };
}

/** For a relief pod, the name of its SessionTier. Undefined for other pods. */
export function reliefTierOf({ metadata }: CachedPod): string | undefined {
  return metadata.labels?.[ownLabels.relief];
}

const ready = [{ type: "Ready", status: "True" }] as const;

/** Whether the pod's `Ready` condition is true. */
export function isReady({ status }: CachedPod): boolean {
  return (status?.conditions ?? []).some((it) => it.type === "Ready" && it.status === "True");
}

const ranOnce: readonly ContainerStatus[] = [{ restartCount: 0, state: { running: {} } }];

/** Whether a container is running or has run. */
export function hasRun({ restartCount = 0, state }: ContainerStatus): boolean {
  return restartCount > 0 || state?.running !== undefined || state?.terminated !== undefined;
}

/** A ConfigMap with descriptor sets. */
export interface ContractMap extends ApiObject {
  /** In base64. */
  readonly binaryData?: Readonly<Record<string, string>>;
  /** `kubectl create configmap --from-file` puts a set here if its bytes happen to be text. */
  readonly data?: Readonly<Record<string, string>>;
}

export const contractMaps: ResourceType<ContractMap> = resourceType<ContractMap>({
  group: "",
  version: "v1",
  plural: "configmaps",
  kind: "ConfigMap",
  namespaced: true,
});

/** Retains only the metadata. The content is fetched when a resource refers to it. */
export function slimContractMap({ metadata }: ContractMap): ContractMap {
  return { metadata: slimMetadata(metadata) };
}
