/**
 * Sidecar injection, relief pods, and the admission policies for both. The head of `injection.ts`
 * explains the design.
 *
 * Invariant: PURE. Each field of the sidecar and each refusal message is defined once. Imported by
 * `operator/controller`, `cli` and main.
 */
export type { AddOperation, Addition } from "./addition.ts";
export type { Form } from "./form.ts";
export { injectedPod, injectionAdditions, injectionPatch } from "./injected-pod.ts";
export { installation, installedPolicies } from "./installation.ts";
export { at, isObject, type Json, type JsonObject, listAt, textsAt } from "./json.ts";
export {
  hasSidecar,
  isMarkedInjected,
  lacksSidecar,
  optedIn,
  type SeenPod,
} from "./lacks-sidecar.ts";
export { misplacedIn } from "./misplaced.ts";
export { sidecarArgument, sidecarName, trustBundleVariable } from "./sidecar-program.ts";
export { type InjectionScope, leftAlone } from "./injection-scope.ts";
export { type PodPlace, podPlaces } from "./pod-places.ts";
export { injectionPolicy, sidecarPolicy } from "./injection-policy.ts";
export { markPolicies } from "./mark-policies.ts";
export { madePodLabels, namespaceLabels, podAnnotations } from "./marks.ts";
export { injectionParamKeeper, refusalParamKeeper } from "./param-keepers.ts";
export { admissionOf } from "./policies.ts";
export { refusalsOf } from "./refusals.ts";
export {
  operatorBudgetPolicy,
  operatorDeletionPolicy,
  operatorReliefPolicy,
} from "./relief-policies.ts";
export {
  reliefObjects,
  reliefPodNames,
  reliefSetName,
  type SharedMemory,
} from "./relief-set.ts";
export { installationForms, type InjectionSettings, settingForms } from "./settings.ts";
export { mutatingWebhook, type WebhookOptions, webhookPath } from "./webhook.ts";
