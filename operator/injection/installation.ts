/** Everything besides the CRDs that must exist in a cluster before the operator starts. */
import {
  deputyPolicy,
  type Manifest,
  operatorAccess,
  operatorConfigMapPolicy,
  type AccessOptions,
  type OperatorIdentity,
  operatorPodPolicy,
  operatorScalePolicy,
  operatorSecretPolicy,
} from "../manifests/index.ts";
import {
  operatorBudgetPolicy,
  operatorDeletionPolicy,
  operatorReliefPolicy,
} from "./relief-policies.ts";

/** The admission policies of every installation, each followed by its binding. */
export function installedPolicies(operator: OperatorIdentity): Manifest[] {
  return [
    ...deputyPolicy(),
    ...operatorPodPolicy(operator),
    ...operatorConfigMapPolicy(operator),
    ...operatorSecretPolicy(operator),
    ...operatorScalePolicy(operator),
    ...operatorReliefPolicy(operator),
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
