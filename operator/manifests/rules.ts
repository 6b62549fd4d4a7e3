/**
 * The operator's RBAC rules: exactly the verbs that it uses, without wildcards. It can read Secrets
 * only in its own namespace, and only by name.
 */
import { apiGroup, resourcePlurals } from "../../resources/index.ts";
import { ownObjects } from "./own-objects.ts";

export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  readonly resourceNames?: readonly string[];
}

/** The rules for each watched namespace. */
export const watchedRules: readonly PolicyRule[] = [
  {
    apiGroups: [apiGroup],
    resources: resourcePlurals,
    verbs: ["list", "watch"],
  },
  {
    apiGroups: [apiGroup],
    resources: resourcePlurals.map((plural) => `${plural}/status`),
    verbs: ["patch"],
  },
  // Only to add `relief: {}`, which operatorTierPolicy enforces.
  { apiGroups: [apiGroup], resources: ["sessiontiers"], verbs: ["patch"] },
  // patch: only the annotation pod-deletion-cost, which operatorPodPolicy enforces. delete: only
  // terminating relief pods, which operatorDeletionPolicy enforces.
  { apiGroups: [""], resources: ["pods"], verbs: ["list", "watch", "patch", "delete"] },
  // Contracts. They are watched by label, or read by name if the label is missing.
  { apiGroups: [""], resources: ["configmaps"], verbs: ["get", "list", "watch"] },
  {
    apiGroups: ["apps"],
    resources: ["deployments/scale", "statefulsets/scale"],
    verbs: ["get", "patch"],
  },
  // Only for relief pods, which operatorReliefPolicy enforces.
  { apiGroups: ["apps"], resources: ["statefulsets"], verbs: ["list", "watch", "create", "patch"] },
  // Only for relay pods and interim pods, which operatorRelayPolicy, operatorInterimPolicy and
  // operatorDeletionPolicy enforce.
  {
    apiGroups: ["apps"],
    resources: ["deployments"],
    verbs: ["list", "watch", "create", "patch", "delete"],
  },
  { apiGroups: ["policy"], resources: ["poddisruptionbudgets"], verbs: ["create", "patch"] },
  { apiGroups: ["networking.k8s.io"], resources: ["networkpolicies"], verbs: ["create", "patch"] },
  { apiGroups: ["events.k8s.io"], resources: ["events"], verbs: ["create", "patch"] },
];

/** The rules for cluster-scoped resources. */
export const clusterRules: readonly PolicyRule[] = [
  { apiGroups: ["authentication.k8s.io"], resources: ["tokenreviews"], verbs: ["create"] },
];

/**
 * Added to `watchedRules` if the operator watches all namespaces. A list is its only way to learn
 * which namespaces opted in, and whether a node is free for a relief pod.
 */
export const everyNamespaceRules: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["namespaces", "nodes"], verbs: ["list"] },
  // Only for relief pods, which operatorDeletionPolicy enforces.
  { apiGroups: [""], resources: ["pods/eviction"], verbs: ["create"] },
];

/** Lets the operator read whether a watched namespace opted in. A Role covers only its own. */
export const oneNamespaceRules: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["namespaces"], verbs: ["get"] },
];

/** The rules for the operator's own namespace. RBAC cannot restrict `create` to a name. */
export const ownRules: readonly PolicyRule[] = [
  { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["create"] },
  {
    apiGroups: ["coordination.k8s.io"],
    resources: ["leases"],
    resourceNames: [ownObjects.lease],
    verbs: ["get", "update"],
  },
  { apiGroups: [""], resources: ["secrets"], verbs: ["create"] },
  {
    apiGroups: [""],
    resources: ["secrets"],
    resourceNames: [ownObjects.caSecret],
    verbs: ["get", "update"],
  },
  {
    apiGroups: [""],
    resources: ["configmaps"],
    resourceNames: [ownObjects.injection],
    // Watched and applied. The first server-side apply creates it under this name.
    verbs: ["get", "list", "watch", "create", "patch"],
  },
];

/** Lets the operator write the trust bundle in the namespace of the discovery agents. */
export const discoveryAgentRules: readonly PolicyRule[] = [
  {
    apiGroups: [""],
    resources: ["configmaps"],
    resourceNames: [ownObjects.discoveryTrust],
    // The first server-side apply creates the ConfigMap under this name.
    verbs: ["get", "create", "patch"],
  },
];

/** Lets the operator find the agents' pods if it does not watch all namespaces. */
export const discoveryAgentWatchRules: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["pods"], verbs: ["list", "watch"] },
];
