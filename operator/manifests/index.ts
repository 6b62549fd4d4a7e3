/**
 * The objects of an installation besides the CRDs, as values: labels, names, roles and policies.
 * The chart and the cluster tests both render them, so nothing is written twice.
 *
 * Invariant: PURE, with no access to an API server. Imported by `operator/controller`, `cli` and
 * main.
 */
export {
  annotations,
  deletionCosts,
  fieldManagers,
  labels,
  namespaceFull,
  podDeletionCost,
  reconcilePaused,
  zoneLabel,
} from "./labels.ts";
export type { Manifest, OperatorIdentity } from "./manifest.ts";
export {
  operatorConfigMapPolicy,
  operatorReplicaSetPolicy,
  operatorScalePolicy,
  operatorSecretPolicy,
  unscaledNamespaces,
} from "./operator-restrictions.ts";
export { enforcedPolicy, isOperator } from "./validating-policy.ts";
export { deputyPolicy, operatorPodPolicy, operatorTierPolicy } from "./policies.ts";
export { type InjectionMode, injectionModes, ownObjects, replicaFailure } from "./own-objects.ts";
export { operatorAccess, type AccessOptions } from "./roles.ts";
export { replaceCommand, restartCommand } from "./restart-command.ts";
export { revisionOf, rolloutProceeds, workloadOf } from "./rollouts.ts";
export {
  admits,
  isOnLostNode,
  type NodeFields,
  schedulable,
  type SchedulableNode,
  type Taint,
} from "./node-fit.ts";
export {
  discoveryAgentRules,
  discoveryAgentWatchRules,
  clusterRules,
  everyNamespaceRules,
  oneNamespaceRules,
  ownRules,
  type PolicyRule,
  watchedRules,
} from "./rules.ts";
export { webhookRules, webhookWatchedRules } from "./webhook-rules.ts";
