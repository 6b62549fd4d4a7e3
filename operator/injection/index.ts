/**
 * Sidecar injection, the operator's workloads, and the admission policies for them. The head of
 * `injected-pod.ts` explains the design.
 *
 * Invariant: PURE. Each field of the sidecar and each refusal message is defined once. Imported by
 * `operator/controller`, `cli` and main.
 */
export type { AddOperation, Addition } from "./sidecar/addition.ts";
export type { Format } from "./format.ts";
export { injectedPod, injectionAdditions, injectionPatch } from "./sidecar/injected-pod.ts";
export { installation, installedPolicies, admissionManifests } from "./installation.ts";
export { type ObservedReplicaSet, RefusedReplicaSets } from "./refused-replica-sets.ts";
export { at, isObject, type Json, type JsonObject, listAt, stringsAt } from "./json.ts";
export {
  hasSidecar,
  hasInjectedLabel,
  lacksSidecar,
  optedIn,
  type ObservedPod,
} from "./rules/lacks-sidecar.ts";
export { misplacedIn } from "./rules/misplaced.ts";
export { sidecarArgument, sidecarName, trustBundleVariable } from "./sidecar/sidecar-container.ts";
export { type InjectionScope, excludedNamespaces } from "./injection-scope.ts";
export { type PodLocation, podLocations } from "./rules/pod-locations.ts";
export { sidecarPolicy } from "./policies/sidecar-policy.ts";
export { metadataPolicies } from "./policies/metadata-policies.ts";
export { controlledPodLabels, namespaceLabels, podAnnotations } from "./metadata-keys.ts";
export { noopPolicy } from "./policies/noop-policy.ts";
export { refusalsOf } from "./rules/refusals.ts";
export {
  operatorBudgetPolicy,
  operatorDeletionPolicy,
  operatorInterimPolicy,
  operatorRelayPolicy,
  operatorReliefPolicy,
} from "./policies/relief-policies.ts";
export {
  relayDeployment,
  relayDeploymentName,
  relayPolicies,
  reliefObjects,
  reliefPodNames,
  reliefSetName,
  type ReliefStorage,
} from "./workloads/relief-set.ts";
export {
  type FollowedSpec,
  type HeldQueue,
  interimDeployment,
  type InterimOptions,
  interimOptionsOf,
  nextInterimOptions,
} from "./workloads/interim-deployment.ts";
export { installationFormats, type InjectionSettings, settingFormats } from "./settings.ts";
export { evictionWebhook, mutatingWebhook, type WebhookOptions, webhookPath } from "./webhook.ts";
