/** The RBAC rules that the operator has only if it serves the webhook. */
import { ownObjects } from "./own-objects.ts";
import type { PolicyRule } from "./rules.ts";

/** Lets the operator write the `caBundle` with which the API server verifies the webhooks. */
export const webhookRules: readonly PolicyRule[] = [
  {
    apiGroups: ["admissionregistration.k8s.io"],
    resources: ["mutatingwebhookconfigurations"],
    resourceNames: [ownObjects.webhookConfiguration],
    verbs: ["get", "patch"],
  },
  {
    apiGroups: ["admissionregistration.k8s.io"],
    resources: ["validatingwebhookconfigurations"],
    resourceNames: [ownObjects.evictionWebhook],
    verbs: ["get", "patch"],
  },
];

/** Added to `watchedRules`, to make ReplicaSets retry the pods that it refused. */
export const webhookWatchedRules: readonly PolicyRule[] = [
  { apiGroups: ["apps"], resources: ["replicasets"], verbs: ["list"] },
  // Only to clear one condition, which operatorReplicaSetPolicy enforces.
  { apiGroups: ["apps"], resources: ["replicasets/status"], verbs: ["patch"] },
];
