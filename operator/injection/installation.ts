/** Everything besides the CRDs that must exist in a cluster before the operator starts. */
import {
  deputyPolicy,
  type Manifest,
  operatorAccess,
  operatorConfigMapPolicy,
  type AccessOptions,
  type OperatorIdentity,
  operatorPodPolicy,
  operatorTierPolicy,
  operatorReplicaSetPolicy,
  operatorScalePolicy,
  operatorSecretPolicy,
  type InjectionMode,
} from "../manifests/index.ts";
import {
  operatorBudgetPolicy,
  operatorDeletionPolicy,
  operatorInterimPolicy,
  operatorRelayPolicy,
  operatorReliefPolicy,
} from "./policies/relief-policies.ts";
import { sidecarPolicy } from "./policies/sidecar-policy.ts";
import { metadataPolicies } from "./policies/metadata-policies.ts";
import type { InjectionScope } from "./injection-scope.ts";
import { noopPolicy } from "./policies/noop-policy.ts";
import { evictionWebhook, mutatingWebhook } from "./webhook.ts";

/** The admission policies of every installation, each followed by its binding. */
export function installedPolicies(operator: OperatorIdentity): Manifest[] {
  return [
    ...deputyPolicy(),
    ...operatorPodPolicy(operator),
    ...operatorTierPolicy(operator),
    ...operatorConfigMapPolicy(operator),
    ...operatorSecretPolicy(operator),
    ...operatorScalePolicy(operator),
    ...operatorReplicaSetPolicy(operator),
    ...operatorReliefPolicy(operator),
    ...operatorRelayPolicy(operator),
    ...operatorInterimPolicy(operator),
    ...operatorBudgetPolicy(operator),
    ...operatorDeletionPolicy(operator),
  ];
}

/**
 * The manifests in the order in which they are applied.
 * @param operator Its namespace must already exist.
 */
export function installation(operator: OperatorIdentity, options?: AccessOptions): Manifest[] {
  return [...operatorAccess(operator, options), ...installedPolicies(operator)];
}

/**
 * The admission objects for an injection mode. In the mode `none`, only `spillway inject` adds
 * sidecars. A pod without one is then not refused, even if it has the opt-in label.
 */
export function admissionManifests(mode: InjectionMode, scope: InjectionScope): Manifest[] {
  return [
    ...metadataPolicies(scope),
    ...(mode === "webhook"
      ? [...sidecarPolicy(scope), mutatingWebhook(scope), evictionWebhook(scope)]
      : []),
    ...noopPolicy(scope.operatorNamespace),
  ];
}
