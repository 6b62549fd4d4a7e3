/** The Deployment of a namespace's interim pods. sidecar/terms/interim-pods.ts explains them. */
import {
  apiVersion,
  quantityBytes,
  type ReliefPodOptions,
  systemPriorityPrefix,
} from "../../../resources/index.ts";
import { labels, type Manifest, ownObjects } from "../../manifests/index.ts";
import type { Json } from "../json.ts";
import { type InjectionSettings, sidecarSettings } from "../settings.ts";
import { sidecarMemory } from "../sidecar/native-sidecar.ts";
import { sidecarName } from "../sidecar/sidecar-container.ts";
import { podTemplate } from "./sidecar-pods.ts";

/** One crash must lose nothing. */
const replicas = 2;
/** An evicted pod waits for its successor. This is the cluster autoscaler's default maximum. */
const graceSeconds = 600;
/** On a busy node, this copies about 5 MB a second. */
const cpuRequest = "150m";
/** A DaemonSet's pod tolerates this, but a cordoned node is about to be drained. */
const cordonTaint = "node.kubernetes.io/unschedulable";

/** A mesh's proxy would intercept the copy of a queue, and nobody can configure these pods. */
const withoutMesh = {
  labels: { "sidecar.istio.io/inject": "false" },
  annotations: { "linkerd.io/inject": "disabled" },
};

type Scheduling = Pick<
  ReliefPodOptions,
  "priorityClassName" | "nodeSelector" | "tolerations" | "imagePullSecrets"
>;

interface Container {
  readonly name?: string;
  readonly resources?: Readonly<
    Partial<Record<"requests" | "limits", { readonly memory?: string }>>
  >;
}

/** The fields of a pod's spec that interim pods follow. */
export interface FollowedSpec extends Scheduling {
  readonly containers?: readonly Container[];
  readonly initContainers?: readonly Container[];
}

/** Where a pod may run, and the memory of its sidecar. */
export interface InterimOptions {
  readonly scheduling: Scheduling;
  /** The memory request, or 0 if it is not known. */
  readonly requestBytes: number;
  /** The memory limit, or 0 if it is not known. */
  readonly limitBytes: number;
}

/** A queue at the time when it first needed interim pods. */
export interface HeldQueue {
  /** Queues with the same value share one sidecar's memory. */
  readonly pod: string;
  readonly options: InterimOptions;
  /** An estimate of its memory. */
  readonly sizeBytes: number;
}

/** It leaves out what the operator's policy refuses. */
export function interimOptionsOf(spec: FollowedSpec = {}): InterimOptions {
  const { containers = [], initContainers = [], nodeSelector, imagePullSecrets } = spec;
  const { requests, limits } =
    [...initContainers, ...containers].find(({ name }) => name === sidecarName)?.resources ?? {};
  const { priorityClassName: priority } = spec;
  const priorityClassName = priority?.startsWith(systemPriorityPrefix) ? undefined : priority;
  const tolerations = spec.tolerations?.filter(({ key }) => key && key !== cordonTaint);
  return {
    scheduling: { priorityClassName, nodeSelector, tolerations, imagePullSecrets },
    requestBytes: quantityBytes(requests?.memory ?? "0") || 0,
    limitBytes: quantityBytes(limits?.memory ?? "0") || 0,
  };
}

/**
 * The limit is the sum of the primaries' limits. Each change replaces the pods, so the options
 * change only when that sum exceeds the limit that they have.
 */
export function nextInterimOptions(
  existing: InterimOptions | undefined,
  queues: readonly HeldQueue[],
  settings: InjectionSettings,
): InterimOptions {
  const defaults = sidecarMemory(sidecarSettings(settings));
  const limits = new Map(queues.map(({ pod, options }) => [pod, options.limitBytes]));
  const limitBytes = sumOf([...limits.values()].map((it) => it || quantityBytes(defaults.limit)));
  if (existing !== undefined && existing.limitBytes >= limitBytes) return existing;
  const ownBytes = quantityBytes(defaults.request) + sumOf(queues.map((it) => it.sizeBytes));
  return {
    scheduling: (existing ?? queues[0]?.options)?.scheduling ?? {},
    requestBytes: Math.min(limitBytes, Math.max(existing?.requestBytes ?? 0, ownBytes)),
    limitBytes,
  };
}

export interface InterimPods extends InterimOptions {
  readonly namespace: string;
  /** They own the Deployment, so it is deleted with the last of them. */
  readonly demands: readonly { readonly name: string; readonly uid: string }[];
}

export function interimDeployment(
  { namespace, demands, scheduling, requestBytes, limitBytes }: InterimPods,
  settings: InjectionSettings,
): Manifest & { readonly spec: Json } {
  const roleLabels = { [labels.interim]: "true" };
  // An object has at most one controller. Without one, the policy for users' templates applies.
  const ownerReferences = demands.map(({ name, uid }, index) => ({
    apiVersion,
    kind: "Demand",
    name,
    uid,
    controller: index === 0,
  }));
  const resources = {
    requests: { cpu: cpuRequest, memory: formatMebibytes(requestBytes) },
    limits: { memory: formatMebibytes(limitBytes) },
  };
  const role = { roleLabels, options: { ...withoutMesh, ...scheduling, resources }, graceSeconds };
  const template = podTemplate({ ...role, sessionMemory: "0", volumes: [], mounts: [] }, settings);
  const owned = { ownerReferences };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { namespace, name: ownObjects.interimDeployment, labels: roleLabels, ...owned },
    spec: { replicas, selector: { matchLabels: roleLabels }, template },
  };
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, it) => sum + it, 0);
}

function formatMebibytes(sizeBytes: number): string {
  return `${Math.ceil(sizeBytes / 2 ** 20)}Mi`;
}
