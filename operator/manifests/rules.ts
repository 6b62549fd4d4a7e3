/**
 * What the operator may do: each verb that it uses and no other. No wildcard; Secrets in its own
 * namespace only, and there by name.
 */
import { apiGroup, resourcePlurals } from "../../resources/index.ts";
import { ownObjects } from "./own-objects.ts";

/** A rule of RBAC. */
export interface PolicyRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  readonly resourceNames?: readonly string[];
}

/** What it needs in every namespace that it watches. */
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
  // patch: the annotation pod-deletion-cost and nothing else; operatorPodPolicy sees to it.
  // delete: relief pods that are terminating already; operatorDeletionPolicy sees to it.
  { apiGroups: [""], resources: ["pods"], verbs: ["list", "watch", "patch", "delete"] },
  // Contracts. Watched by label, read by name where the label is missing.
  { apiGroups: [""], resources: ["configmaps"], verbs: ["get", "list", "watch"] },
  {
    apiGroups: ["apps"],
    resources: ["deployments/scale", "statefulsets/scale"],
    verbs: ["get", "patch"],
  },
  // Pods that keep sessions: operatorReliefPolicy sees to it that it makes no others.
  { apiGroups: ["apps"], resources: ["statefulsets"], verbs: ["list", "watch", "create", "patch"] },
  { apiGroups: ["policy"], resources: ["poddisruptionbudgets"], verbs: ["create", "patch"] },
  { apiGroups: ["events.k8s.io"], resources: ["events"], verbs: ["create", "patch"] },
];

/** What belongs to the cluster and to no namespace. */
export const clusterRules: readonly PolicyRule[] = [
  { apiGroups: ["authentication.k8s.io"], resources: ["tokenreviews"], verbs: ["create"] },
];

/**
 * Besides `watchedRules` where it watches every namespace: which ones opted in. Nothing else tells;
 * those that did not are not read.
 */
export const everyNamespaceRules: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["namespaces"], verbs: ["list"] },
];

/** The same in each of a few namespaces: whether it opted in. A Role holds for its own only. */
export const oneNamespaceRules: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["namespaces"], verbs: ["get"] },
];

/** What it needs in its own namespace. RBAC cannot bind `create` to a name. */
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
    resourceNames: [ownObjects.authority],
    verbs: ["get", "update"],
  },
  {
    apiGroups: [""],
    resources: ["configmaps"],
    resourceNames: [ownObjects.injection],
    // Followed, and applied: the first one creates it, under this name.
    verbs: ["get", "list", "watch", "create", "patch"],
  },
];
