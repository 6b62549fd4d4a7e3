/** The Kubernetes kinds that the command reads, with only the fields that it uses. */
import {
  type ApiObject,
  type Event,
  leases,
  resourceType,
} from "../../operator/kubernetes/index.ts";
import type { NodeFields, Taint } from "../../operator/manifests/index.ts";
import { apiGroup, type Condition, type Selector } from "../../resources/index.ts";
import type { InstalledBinding, InstalledPolicy } from "./check/policy-checks.ts";

/** An event in the core group, which the role `view` may read. */
export interface DatedEvent extends Pick<Event, "metadata" | "eventTime" | "series"> {
  /** The controllers of Kubernetes write this time, and not `eventTime`. */
  readonly lastTimestamp?: string | null;
  readonly involvedObject?: { readonly kind?: string; readonly uid?: string };
  readonly message?: string;
}

/** Source: Kubernetes API, `core/v1` Pod. */
export interface Pod extends ApiObject {
  readonly spec?: {
    readonly nodeName?: string;
    readonly restartPolicy?: string;
    readonly nodeSelector?: Readonly<Record<string, string>>;
    readonly tolerations?: readonly (Taint & { readonly operator?: string })[];
    readonly containers?: readonly {
      readonly name?: string;
      readonly resources?: {
        readonly requests?: { readonly cpu?: string; readonly memory?: string };
      };
    }[];
    readonly initContainers?: readonly {
      readonly name?: string;
      readonly restartPolicy?: string;
      readonly args?: readonly string[];
      readonly ports?: readonly { readonly name?: string; readonly containerPort: number }[];
    }[];
  };
  readonly status?: {
    readonly phase?: string;
    readonly conditions?: readonly {
      readonly type: string;
      readonly status: string;
      readonly reason?: string;
    }[];
    readonly initContainerStatuses?: readonly ContainerStatus[];
    readonly containerStatuses?: readonly ContainerStatus[];
  };
}

export type KubernetesNode = ApiObject & NodeFields;

export interface ContainerStatus {
  readonly name: string;
  readonly image?: string;
  readonly ready?: boolean;
  readonly restartCount?: number;
  readonly state?: {
    readonly waiting?: { readonly reason?: string };
    readonly terminated?: { readonly exitCode?: number };
  };
  readonly lastState?: { readonly terminated?: { readonly exitCode?: number } };
}

/** A Deployment or a StatefulSet. */
export interface Workload extends ApiObject {
  readonly spec?: {
    readonly replicas?: number;
    readonly selector?: Selector;
    readonly strategy?: {
      readonly type?: string;
      readonly rollingUpdate?: { readonly maxSurge?: number | string };
    };
    readonly template?: { readonly metadata?: Pick<Pod["metadata"], "labels" | "annotations"> };
  };
}

/** A PodDisruptionBudget. Without a selector it has no pods, and with an empty one all. */
export interface Budget extends ApiObject {
  readonly spec?: { readonly selector?: Selector };
}

export interface ConfigMap extends ApiObject {
  readonly data?: Readonly<Record<string, string>>;
}

/** A Demand, Capability or SessionTier. */
export interface OwnResource extends ApiObject {
  readonly metadata: ApiObject["metadata"] & {
    readonly managedFields?: readonly { readonly operation?: string; readonly fieldsV1?: object }[];
  };
  /** Only a Demand or a Capability has these fields. */
  readonly spec?: {
    readonly selector?: Selector;
    readonly contract?: Readonly<Partial<Record<"json" | "sqs" | "request" | "response", string>>>;
    readonly store?: string;
    readonly queue?: { readonly standbys?: boolean };
    readonly scale?: {
      readonly targetRef?: { readonly kind: string; readonly name: string };
      readonly minReplicas?: number;
    };
  };
  readonly status?: { readonly conditions?: readonly Condition[] };
}

/** A CustomResourceDefinition. */
export interface InstalledDefinition extends ApiObject {
  readonly spec?: {
    readonly versions?: readonly {
      readonly name: string;
      readonly served: boolean;
      readonly schema?: { readonly openAPIV3Schema?: unknown };
    }[];
  };
  readonly status?: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** A MutatingWebhookConfiguration. */
export interface InstalledWebhook extends ApiObject {
  readonly webhooks?: readonly {
    readonly clientConfig?: { readonly caBundle?: string };
  }[];
}

const admission = {
  group: "admissionregistration.k8s.io",
  version: "v1",
  namespaced: false,
} as const;
const core = { group: "", version: "v1" } as const;
const apps = { group: "apps", version: "v1", namespaced: true } as const;
const own = { group: apiGroup, version: "v1alpha1", namespaced: true } as const;

export const types = {
  pods: resourceType<Pod>({ ...core, plural: "pods", kind: "Pod", namespaced: true }),
  events: resourceType<DatedEvent>({ ...core, plural: "events", kind: "Event", namespaced: true }),
  nodes: resourceType<KubernetesNode>({
    ...core,
    plural: "nodes",
    kind: "Node",
    namespaced: false,
  }),
  namespaces: resourceType({ ...core, plural: "namespaces", kind: "Namespace", namespaced: false }),
  configMaps: resourceType<ConfigMap>({
    ...core,
    plural: "configmaps",
    kind: "ConfigMap",
    namespaced: true,
  }),
  deployments: resourceType<Workload>({ ...apps, plural: "deployments", kind: "Deployment" }),
  statefulSets: resourceType<Workload>({ ...apps, plural: "statefulsets", kind: "StatefulSet" }),
  budgets: resourceType<Budget>({
    group: "policy",
    version: "v1",
    plural: "poddisruptionbudgets",
    kind: "PodDisruptionBudget",
    namespaced: true,
  }),
  definitions: resourceType<InstalledDefinition>({
    group: "apiextensions.k8s.io",
    version: "v1",
    plural: "customresourcedefinitions",
    kind: "CustomResourceDefinition",
    namespaced: false,
  }),
  policies: resourceType<InstalledPolicy>({
    ...admission,
    plural: "validatingadmissionpolicies",
    kind: "ValidatingAdmissionPolicy",
  }),
  policyBindings: resourceType<InstalledBinding>({
    ...admission,
    plural: "validatingadmissionpolicybindings",
    kind: "ValidatingAdmissionPolicyBinding",
  }),
  webhooks: resourceType<InstalledWebhook>({
    ...admission,
    plural: "mutatingwebhookconfigurations",
    kind: "MutatingWebhookConfiguration",
  }),
  demands: resourceType<OwnResource>({ ...own, plural: "demands", kind: "Demand" }),
  capabilities: resourceType<OwnResource>({ ...own, plural: "capabilities", kind: "Capability" }),
  tiers: resourceType<OwnResource>({ ...own, plural: "sessiontiers", kind: "SessionTier" }),
  leases,
} as const;

/** Whether a pod is running and not terminating. */
export function isRunning({ metadata, status }: Pod): boolean {
  return status?.phase === "Running" && metadata.deletionTimestamp === undefined;
}

/** Whether the programs of a pod have finished without an error. Its sidecar may still run. */
export function hasFinished({ spec, status }: Pod): boolean {
  if (status?.phase === "Succeeded") return true;
  const containers = status?.containerStatuses ?? [];
  if ((spec?.restartPolicy ?? "Always") === "Always" || containers.length === 0) return false;
  return containers.every(({ state }) => state?.terminated?.exitCode === 0);
}
