import { apiGroup } from "../../resources/index.ts";

/**
 * The names of the objects that the operator maintains or reads. They are in its own namespace
 * unless noted.
 */
export const ownObjects = {
  /** The Lease for leader election. */
  lease: "spillway-operator",
  /** The Secret with the CA's key. */
  caSecret: "spillway-authority",
  /** The ConfigMap that injection reads, with the key `trustBundle`. */
  injection: "spillway-injection",
  /** The Service through which the API server reaches the injection webhook. */
  webhookService: "spillway-webhook",
  /** The DaemonSet and ServiceAccount of the discovery agent, in the agent's namespace. */
  discoveryAgent: "spillway-discovery-agent",
  /** The ConfigMap with the key `trustBundle`, in the agent's namespace. */
  discoveryTrust: "spillway-trust-bundle",
  /** The MutatingWebhookConfiguration, which is cluster-scoped. */
  webhookConfiguration: `inject.${apiGroup}`,
  /** The ValidatingWebhookConfiguration that makes evictions wait, which is cluster-scoped. */
  evictionWebhook: `evictions.${apiGroup}`,
  /** The Deployment of interim pods, in the namespace of their Demands. */
  interimDeployment: "spillway-interim",
} as const;

/** The condition of a ReplicaSet that cannot create its pods. */
export const replicaFailure = {
  type: "ReplicaFailure",
  /** Its message has this if it names one of our webhooks, because the API server quotes names. */
  ourWebhook: `.${ownObjects.webhookConfiguration}"`,
} as const;

/** Whether the webhook adds sidecars. `spillway inject` works in both modes. */
export const injectionModes = ["webhook", "none"] as const;

export type InjectionMode = (typeof injectionModes)[number];
