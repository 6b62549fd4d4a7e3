/** Additional RBAC rules for installations with a webhook or with discovery agents. */
import { ownObjects } from "./own-objects.ts";
import type { PolicyRule } from "./rules.ts";

/** Lets the operator write the `caBundle` with which the API server verifies the webhook. */
export const webhookRules: readonly PolicyRule[] = [
  {
    apiGroups: ["admissionregistration.k8s.io"],
    resources: ["mutatingwebhookconfigurations"],
    resourceNames: [ownObjects.webhookConfiguration],
    verbs: ["get", "patch"],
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
